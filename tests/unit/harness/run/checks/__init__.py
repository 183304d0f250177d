"""Unit tests of `gong.harness.run.checks`."""
