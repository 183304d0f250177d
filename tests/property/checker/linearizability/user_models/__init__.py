"""Property tests of `gong.checker.linearizability.user_models`."""
