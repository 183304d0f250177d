"""Unit tests of `gong.node.tuning`."""
