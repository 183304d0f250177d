"""Unit tests of `gong.harness.simulation`."""
