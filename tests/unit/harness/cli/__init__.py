"""Unit tests of `gong.harness.cli`."""
