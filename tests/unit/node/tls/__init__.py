"""Unit tests of `gong.node.tls`."""
