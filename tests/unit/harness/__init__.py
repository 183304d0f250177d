"""Unit tests of `gong.harness`."""
