"""The adapter for one Redis or Valkey server with an append-only file.

With the default `appendfsync everysec`, a power cut loses the writes of the last second. With
`--setting appendfsync=always` it loses none.
"""

import re
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import ClassVar

from gong.harness.adapters import Node, redis_sentinel
from gong.harness.adapters.connection import Connection, Declined, Unreachable
from gong.harness.adapters.settings import Configurable


class System(Configurable):
    """A server without replicas."""

    nodes = 1
    definite = (Unreachable, Declined)
    interruptible = True
    settings: Mapping[str, str] | None = {"appendonly": "yes", "save": "", "protected-mode": "no"}
    recommended: ClassVar[Mapping[str, object]] = {"clients": 10, "faults": ("kill",)}
    varied_settings: ClassVar[Mapping[str, Sequence[object]]] = redis_sentinel.AOF_SETTINGS
    varied_maintenance: ClassVar[Sequence[str]] = ("rewrite_log",)

    def command(self, node: Node) -> Sequence[str]:
        """Start the server with the settings as arguments."""
        settings = {"port": str(node.port()), "bind": node.host, **(self.settings or {})}
        words = [word for name, value in settings.items() for word in _arguments(name, value)]
        return [redis_sentinel.find_server() or "redis-server", *words]

    def client(self, node: Node) -> redis_sentinel.Commands:
        """Return a client of the first node."""
        return redis_sentinel.Commands(Connection(node.all[0].address()), node.all[0])

    def is_healthy(self, node: Node) -> bool:
        """Return whether the server has loaded its data."""
        return self._ask(node, "PING") == "PONG"

    def rewrite_log(self, node: Node) -> None:
        """Have the server compact its append-only file."""
        self._ask(node, "BGREWRITEAOF")

    def _ask(self, node: Node, command: str) -> object:
        with closing(Connection(node.address())) as connection:
            if password := (self.settings or {}).get("requirepass"):
                redis_sentinel.ask(connection, "AUTH", password)
            return redis_sentinel.ask(connection, command)

    def missing(self) -> str:
        """Say how to install the server if neither Redis nor Valkey is found."""
        return redis_sentinel.System().missing()


def _arguments(name: str, value: str) -> list[str]:
    """Return the arguments for a setting. Before Redis 7, each `save` takes exactly two numbers."""
    if name == "save" and (pairs := re.findall(r"(\d+) +(\d+)", value)):
        return [word for pair in pairs for word in ("--save", *pair)]
    return [f"--{name}", value]
