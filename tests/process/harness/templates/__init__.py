"""Process tests of `gong.harness.templates`."""
