"""Property tests of `gong.checker.guarantees`."""
