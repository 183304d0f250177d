"""Unit tests of `gong.harness.stats`."""
