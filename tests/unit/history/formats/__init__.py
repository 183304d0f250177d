"""Unit tests of `gong.history.formats`."""
