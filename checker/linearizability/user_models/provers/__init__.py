"""Searches that yield a violation, with the steps by which the verifier confirms it.

`few_states` proves declarations for the exhaustive search instead, and `entries` may also yield an order.
"""
