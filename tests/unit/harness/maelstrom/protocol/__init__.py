"""Unit tests of `gong.harness.maelstrom.protocol`."""
