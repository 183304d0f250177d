"""Unit tests of `gong.harness.first_test`."""
