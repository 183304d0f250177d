"""Engines for sets. Start with `by_element`."""
