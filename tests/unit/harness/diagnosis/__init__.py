"""Unit tests of `gong.harness.diagnosis`."""
