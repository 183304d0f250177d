"""Unit tests of `gong.harness.timeline`."""
