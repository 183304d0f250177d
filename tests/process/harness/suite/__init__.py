"""Process tests of `gong.harness.suite`."""
