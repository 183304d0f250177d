"""Unit tests of `gong.node.core`."""
