"""Property tests of `gong.checker.sequential`."""
