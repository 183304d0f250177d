"""Unit tests of `gong.checker.verifier`."""
