"""Process tests of `gong.harness.run`."""
