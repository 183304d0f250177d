"""Unit tests of `gong.history.recording`."""
