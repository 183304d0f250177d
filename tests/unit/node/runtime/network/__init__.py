"""Unit tests of `gong.node.runtime.network`."""
