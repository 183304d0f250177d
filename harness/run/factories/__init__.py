"""The `SystemFactory` of an adapter, and the steps with which every factory completes its options.

Start with `adapter`. `gong.harness.loading` chooses the factory that a run's options ask for.
"""
