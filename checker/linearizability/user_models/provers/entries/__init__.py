"""Check an ordinary class entry by entry, by watching which entries each call touches.

`search` is the entry point. `layouts` chooses how to split the object, `calls` remembers what each call does, and
`sweep` finds what each entry can hold, or a violation. `outlook` and `order` turn a sweep into an order,
and `explanation` describes a violation.
"""
