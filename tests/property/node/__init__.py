"""Property tests of `gong.node`."""
