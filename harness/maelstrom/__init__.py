"""Test nodes that speak Maelstrom's protocol. A run of replicas imports nothing of this package.

`protocol` talks to the nodes. `exercise` runs `gong maelstrom test`, and `episodes` plans its faults.
"""
