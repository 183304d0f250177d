"""Unit tests of `gong.checker.guarantees`."""
