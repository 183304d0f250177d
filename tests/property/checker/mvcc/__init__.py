"""Property tests of `gong.checker.mvcc`."""
