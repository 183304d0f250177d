"""Process tests of gong's own store: the group `store`."""
