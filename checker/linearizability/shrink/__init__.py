"""Shrinking a violation to a core of a few operations. Start with `cut_down`.

`deletions` proves which operations may be removed without making a correct history incorrect.
"""
