"""Unit tests of `gong.checker.mvcc`."""
