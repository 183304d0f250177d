"""Unit tests of `gong.node.wire`."""
