"""The order of each key's operations and the states between them, for a person to look at.

No verdict depends on this package. Start with `orders`. It uses `prefixes` and `longest` for a key
with a violation, and `replay` for the states.
"""
