"""Check histories of transactions against isolation levels.

Start with `survey`, which decides the levels from what an analysis finds. `reference` is the
analysis in Python, and `native` is a faster one in C++. `docs/internals/transactions.md` says what
they decide.
"""
