"""Unit tests of `gong.checker`."""
