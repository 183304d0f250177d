"""Unit tests of `gong.checker.doubting`."""
