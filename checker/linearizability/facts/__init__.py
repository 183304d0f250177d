"""Check a history with the server's own order and a deadline for unknown outcomes.

Start with `search`, which needs nothing but a model's `step`. `objects` runs it for each object, and
`explanation` words a violation. `gong.checker.stamps` has the rules for stamps.
"""
