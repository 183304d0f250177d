"""Decide whether a history is linearizable, and reduce a violation to a few operations.

Start with `search.wing_gong`, the search of Wing and Gong, which works for every model. The other engines
are faster for some models: `columnar` runs those in C++, and `per_key` those in `specialized`. `engine` and
`key_engine` define their interfaces, and `plan` chooses among them. `witness` replays an order, and `shrink`
minimizes a violation. `streaming` checks a history while it is being recorded.
"""
