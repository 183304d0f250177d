"""Unit tests of `gong.harness.virtual`."""
