"""Unit tests of `gong.harness.concurrency`."""
