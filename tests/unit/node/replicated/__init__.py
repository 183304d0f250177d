"""Unit tests of `gong.node.replicated`."""
