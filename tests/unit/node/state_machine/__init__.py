"""Unit tests of `gong.node.state_machine`."""
