"""Process tests of `gong.harness.cluster`."""
