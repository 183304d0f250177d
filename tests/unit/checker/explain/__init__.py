"""Unit tests of `gong.checker.explain`."""
