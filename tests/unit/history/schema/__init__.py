"""Unit tests of `gong.history.schema`."""
