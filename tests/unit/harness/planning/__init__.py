"""Unit tests of `gong.harness.planning`."""
