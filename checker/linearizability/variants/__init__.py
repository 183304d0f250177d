"""Check a history whose results have several interpretations against each variant of its model.

Start with `counter_sums` for counters or `silent_adds` for sets. `silent_set` is the engine for one
variant of the set.
"""
