"""Unit tests of `gong.history.files`."""
