"""Shared code for the tests of `gong.harness`."""
