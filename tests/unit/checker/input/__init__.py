"""Unit tests of `gong.checker.input`."""
