"""Process tests of `gong.harness.conformance`."""
