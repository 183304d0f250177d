"""Process tests of `gong.harness.cli`."""
