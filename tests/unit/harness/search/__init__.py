"""Unit tests of `gong.harness.search`."""
