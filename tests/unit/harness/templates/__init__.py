"""Unit tests of `gong.harness.templates`."""
