"""Unit tests of `gong.harness.shrink`."""
