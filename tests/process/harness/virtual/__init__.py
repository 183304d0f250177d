"""Process tests of `gong.harness.virtual`."""
