"""Causal consistency of registers and key-value stores, in the variant called causal convergence.

`sessions` finds the causal order of a history, `decide` passes it to the checker of transactions, and
`explain` says which session guarantee a violation breaks.
"""
