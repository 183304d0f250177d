"""Test an adapter against a real cluster: `gong run --conformance`. Start with `rules`."""
