"""Unit tests of `gong.clients.commands`."""
