"""Strategies, which propose steps: before a run as its plan, or while they watch the system."""
