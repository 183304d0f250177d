"""Process tests of `gong.harness.faults`."""
