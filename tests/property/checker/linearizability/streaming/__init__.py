"""Property tests of `gong.checker.linearizability.streaming`."""
