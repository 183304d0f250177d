"""Property tests of `gong.checker`."""
