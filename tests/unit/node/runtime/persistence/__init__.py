"""Unit tests of `gong.node.runtime.persistence`."""
