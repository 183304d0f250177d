"""Unit tests of `gong.node.runtime.bootstrap`."""
