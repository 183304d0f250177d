"""Unit tests of `gong.harness.testing`."""
