"""Process tests of `gong.harness.antithesis`."""
