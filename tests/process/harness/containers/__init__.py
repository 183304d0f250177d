"""Process tests of `gong.harness.containers`."""
