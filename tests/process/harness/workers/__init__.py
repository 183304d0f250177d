"""Process tests of `gong.harness.workers`."""
