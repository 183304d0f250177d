"""Unit tests of `gong.harness.store.bench`."""
