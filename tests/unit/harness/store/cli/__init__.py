"""Unit tests of `gong.harness.store.cli`."""
