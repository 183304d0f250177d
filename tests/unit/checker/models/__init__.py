"""Unit tests of `gong.checker.models`."""
