"""Unit tests of `gong.checker.sequential`."""
