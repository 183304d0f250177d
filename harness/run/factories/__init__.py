"""The `SystemFactory` of an adapter and of a stack: the options and the faults that each allows.

Start with `adapter`. `assembly` chooses the classes that suit a system.
"""
