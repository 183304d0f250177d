"""Costly whole runs in virtual time: the group `virtual`.

The tests of the supervisor itself are in `process/harness/virtual`.
"""
