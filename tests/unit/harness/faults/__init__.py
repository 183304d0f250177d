"""Unit tests of `gong.harness.faults`."""
