"""Engines for counters. Start with `equal_steps`."""
