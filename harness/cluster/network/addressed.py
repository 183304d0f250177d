"""The base class of the networks in which an application can use its own addresses."""

import socket
from abc import ABC, abstractmethod
from contextlib import nullcontext
from random import Random
from ssl import SSLContext

import trio

from gong.harness.cluster.calls.decryption import decrypted
from gong.harness.cluster.network.direct import LOOPBACK
from gong.harness.cluster.network.hub import Hub
from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.network.relay import Follow, RelayedConnection
from gong.harness.cluster.network.relay_fast_path import Mover


class AddressedProxies(Proxies, ABC):
    """Proxies that exist in the private network namespace of a run, and may have containers."""

    def __init__(self, nodes: int, random: Random, nursery: trio.Nursery, mover: Mover) -> None:
        super().__init__(nodes, random, nursery, mover)
        self.hub: Hub | None = None
        self.unanswered: list[tuple[int, int, int]] = []
        """Each caller, host and port of a connection that led nowhere. The host 0 is localhost."""
        self.refused: list[tuple[int, int, str]] = []
        """The same behind the hub: each caller, callee or `ANY_NODE`, and `host:port`."""
        self.listening: list[tuple[int, int]] = []
        """Each node and real port on which it has listened. The lists need named hosts."""
        self.listening_privately: list[tuple[int, int]] = []
        """The same for a container's own localhost."""
        self._decrypted: dict[int, SSLContext] = {}
        self._relayed: dict[RelayedConnection, tuple[int, int]] = {}

    @abstractmethod
    def create_hub(self, hub: Hub) -> None:
        """Create the namespaces of the containers, and relay their traffic. Raises CannotIsolate."""

    @abstractmethod
    def name_host(self, source: int, host: int, target: int) -> None:
        """Lead the connections of `source` to the numbered host to a node."""

    @abstractmethod
    def move_port(self, node: int, fixed: int, real: int) -> None:
        """Use the real port when the callers of a node that is no container ask for the fixed one."""

    @abstractmethod
    def publish_port(self, port: int, host: int, fixed: int) -> None:
        """Lead a port of localhost to a fixed port of a host, unless a process listens on it."""

    def decrypt(self, node: int, context: SSLContext) -> None:
        """End the TLS of calls to a node that also accepts plain text, with gong's certificate."""
        self._decrypted[node] = context

    def host(self, node: int) -> str:
        """Return a container's own address, or the loopback address."""
        return self.hub.plan.host(node) if self.hub else LOOPBACK

    def inside(self, node: int) -> tuple[str, ...]:
        """Return the prefix that enters the network namespace of a container."""
        return self.hub.inside(node) if self.hub else ()

    def break_connections(self, source: int, target: int) -> None:
        """Send RST to both ends of the connections that this process relays."""
        super().break_connections(source, target)
        for connection, link in self._relayed.items():
            if {*link} == {source, target}:
                connection.break_off()

    async def _relay(
        self,
        link: tuple[int, int],
        caller: socket.socket,
        callee: socket.socket,
        follow: Follow,
        context: SSLContext | None,
    ) -> None:
        """Relay a connection over a link, and end the caller's TLS if there is a context."""
        async with decrypted(caller, context) if context else nullcontext(caller) as plain:
            forward, backward = self._links[link], self._links[link[::-1]]
            connection = RelayedConnection(self._mover, plain, callee, forward, backward)
            self._relayed[connection] = link
            try:
                await connection.run(follow)
            finally:
                del self._relayed[connection]

    def _way_through_hub(self, source: int, target: int, port: int) -> str | None:
        """Return the result of `way` for two nodes, if either is a container.

        The clients always get a port of localhost, as under Compose: servers check that name.
        """
        plan = self.hub.plan if self.hub and source != CLIENTS else None
        if plan is None or plan.containers.keys().isdisjoint((source, target)):
            return None
        return plan.way(source, target, port)
