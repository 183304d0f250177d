"""Unit tests of `gong.harness.report`."""
