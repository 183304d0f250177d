"""Process tests of `gong.harness.testing`."""
