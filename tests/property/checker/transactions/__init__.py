"""Property tests of `gong.checker.transactions`."""
