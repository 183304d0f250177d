"""Unit tests of `gong.harness.cluster.network`."""
