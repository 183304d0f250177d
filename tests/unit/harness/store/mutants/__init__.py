"""Unit tests of `gong.harness.store.mutants`."""
