"""Engines for queues, stacks and priority queues.

Start with `lifetimes`, which defines the terms that the other modules use.
"""
