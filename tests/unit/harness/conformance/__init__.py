"""Unit tests of `gong.harness.files`."""
