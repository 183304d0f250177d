"""Unit tests of `gong.harness.store.simulation`."""
