"""Unit tests of `gong.harness.formatting`."""
