"""Property tests of `gong.history`."""
