"""Engines for registers and key-value stores. Start with `register`."""
