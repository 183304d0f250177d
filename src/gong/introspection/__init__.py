"""Examine a user's objects and code, for the recorder, the checker, the replicas and the harness.

`parts` takes objects apart, and `ownership` decides which code is the user's. Each caller decides for itself
how far to follow the parts, because its cost has its own bound.
"""
