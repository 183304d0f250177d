"""Unit tests of `gong.checker.follow_up`."""
