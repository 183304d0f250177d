"""Perform and record the steps of a plan."""
