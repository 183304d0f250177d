"""The asynchronous part of a replica: the tasks around a core, its disk and its connections.

Start with `replica`, which builds the tree of tasks, and then `driver`, which owns the core.
`wiring` shows how the parts are connected.
"""
