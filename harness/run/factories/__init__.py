"""The `SystemFactory` of an adapter, and the choice of the factory that a run's options ask for.

Start with `adapter`. `assembly` chooses the classes that suit a system.
"""
