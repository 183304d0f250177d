"""Engines for lists and strings that grow by appends. Start with `appends`."""
