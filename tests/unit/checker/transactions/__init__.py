"""Unit tests of `gong.checker.transactions`."""
