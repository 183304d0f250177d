"""Unit tests of `gong.harness.adapters`."""
