"""Generators of histories, and brute-force oracles, for the tests of the checker."""
