"""Property tests of `gong.checker.models`."""
