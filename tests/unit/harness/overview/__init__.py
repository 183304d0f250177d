"""Unit tests of `gong.harness.overview`."""
