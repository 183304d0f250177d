"""Unit tests of `gong.harness.antithesis`."""
