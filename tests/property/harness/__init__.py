"""Property tests of `gong.harness`."""
