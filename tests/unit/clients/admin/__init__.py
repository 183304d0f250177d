"""Unit tests of `gong.clients.admin`."""
