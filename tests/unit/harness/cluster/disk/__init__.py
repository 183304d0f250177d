"""Unit tests of `gong.harness.cluster.disk`."""
