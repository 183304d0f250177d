"""Process tests of `gong.harness.adapters`."""
