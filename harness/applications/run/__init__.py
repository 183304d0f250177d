"""What the run of an application's stack adds to that of any adapter.

Start with `factory`, which chooses the options, the `phases` and the `checks`.
"""
