"""Unit tests of `gong.harness.suite`."""
