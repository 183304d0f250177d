"""Unit tests of `gong.checker.linearizability`."""
