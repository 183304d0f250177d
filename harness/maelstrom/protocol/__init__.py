"""Test nodes that speak Maelstrom's protocol: JSON lines on standard input and output.

`network` relays the messages, `services` answers those that are sent to Maelstrom's services, and
`adapter` connects both to `gong run`. `workloads` has the workloads of `gong maelstrom test`,
which `gong.harness.maelstrom` runs.
"""

from gong.harness.maelstrom.protocol.adapter import (
    Client as Client,
    NotAsked as NotAsked,
    System as System,
    Unexpected as Unexpected,
)
