"""Tests of `gong.node.replicated.watch`."""
