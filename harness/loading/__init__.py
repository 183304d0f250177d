"""Turn the names in a job into a test and a system, whichever package implements that system.

This lies above `run` and the packages that build on it. Start with `jobs`.
"""
