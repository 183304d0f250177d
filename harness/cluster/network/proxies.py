"""A network of TCP proxies on loopback, which needs no privileges.

Each route from a node, or from the clients, to a port of a node has its own proxy port, so the
proxy knows the source of a connection. Servers must therefore be configurable with the address of
each peer, from `Node.way_to`. A connection made directly to a server's port on `127.0.0.1` bypasses
the proxies.

A proxy listens only while its server does. Otherwise every health check would succeed, and a client
could not distinguish a refused connection from a lost response.
"""

import select
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from itertools import product
from random import Random

import trio

from gong.harness.cluster.calls.tracking import Calls, Connection, Conversation
from gong.harness.cluster.network.bypasses import Bypasses
from gong.harness.cluster.network.direct import LOOPBACK, OnLoopback
from gong.harness.cluster.network.interface import CLIENTS, Ability, CannotIsolate
from gong.harness.cluster.network.listeners import is_open
from gong.harness.cluster.network.relay import Link, Port
from gong.harness.cluster.network.relay_fast_path import Mover, open_mover
from gong.harness.cluster.network.sizes import Sizes
from gong.harness.cluster.network.threads import on_trio
from gong.harness.cluster.network.traffic import Tap
from gong.harness.streams import stream


class Proxies(OnLoopback):
    """A `Network` of TCP proxies. Created by `open_proxies`."""

    abilities = frozenset({Ability.CUT, Ability.SLOW, Ability.BREAK})
    """The faults that apply to byte streams."""

    def __init__(self, nodes: int, random: Random, nursery: trio.Nursery, mover: Mover) -> None:
        ends = range(CLIENTS, nodes + 1)
        self._links = {
            (source, target): Link(stream(random.random(), "link", source, target))
            for source, target in product(ends, ends)
            if source != target
        }
        self.taps: list[Tap] = []
        self.sizes = Sizes()
        for (source, target), link in self._links.items():
            if CLIENTS not in {source, target}:
                link.on_delayed = partial(self._note_delayed, source, target)
        self._ports: dict[tuple[int, int, int], tuple[str, Port]] = {}
        self.calls: Calls | None = None
        self.bypasses = Bypasses()
        self._has_connected = trio.Event()
        self.connected: set[tuple[int, int]] = set()
        """Each pair of an end that has opened a connection, and the node that has accepted it."""
        self._nursery = nursery
        self._mover = mover
        self._trio = trio.lowlevel.current_trio_token()

    @property
    def hits(self) -> int:
        """The number of times that data was held up or a connection was reset."""
        return sum(map(self.hits_of, Ability))

    def hits_of(self, ability: Ability) -> int:
        """Return the part of `hits` that one kind of fault has caused."""
        return sum(link.affected[ability] for link in self._links.values())

    @property
    def hinders_clients(self) -> bool:
        """Whether a link between the clients and a node is cut or slow."""
        return any(CLIENTS in ends and not link.is_sound for ends, link in self._links.items())

    def way(self, source: int, target: int, port: int) -> str:
        """Return the address of this route's proxy. A node connects to itself directly."""
        if source == target:
            return f"{LOOPBACK}:{port}"
        return on_trio(self._trio, self._way, source, target, port)

    def route_at(self, address: str) -> tuple[int, int, int] | None:
        """Return the arguments for which `way` has returned the address, if any."""
        return next((route for route, (own, _) in self._ports.items() if own == address), None)

    async def open_route(self, source: int, target: int, port: int) -> int:
        """Return the port of the route's proxy, once that has looked whether its target listens."""
        address = self._way(source, target, port)
        await self._ports[source, target, port][1].has_looked.wait()
        return int(address.rpartition(":")[2])

    def cut(self, source: int, target: int) -> None:
        """Hold back what `source` sends, including on connections that `target` opened."""
        self._links[source, target].cut()
        self.bypasses.note_fault(source, target)

    def slow(self, source: int, target: int, *, delay_s: float, jitter_s: float = 0.0) -> None:
        """Delay each chunk of data that the proxy reads."""
        link = self._links[source, target]
        link.delay_s, link.jitter_s = delay_s, jitter_s
        self.bypasses.note_fault(source, target)

    def break_connections(self, source: int, target: int) -> None:
        """Send RST to both ends."""
        for (initiator, acceptor, _), (_, port) in list(self._ports.items()):
            if {initiator, acceptor} == {source, target}:
                port.break_connections()

    def heal(self) -> None:
        """Restore all links, and deliver the data that was held back."""
        for link in self._links.values():
            link.heal()

    def follow_calls(self, calls: Calls) -> None:
        """Show `calls` the connections that are opened from now on."""
        self.calls = calls

    def stop_following_calls(self) -> None:
        """Relay connections in the cheapest way again, because no further fault aims at a call."""
        self.calls = None

    async def wait_connection(self) -> None:
        """Wait until a connection is opened over any link."""
        await self._has_connected.wait()

    def _note_connection(self, link: tuple[int, int]) -> None:
        self.connected.add(link)
        self._has_connected.set()
        self._has_connected = trio.Event()

    def _note_delayed(self, source: int, target: int, size: int) -> None:
        self.sizes.count(source, target, size)
        self._announce(source, target, size)

    def _announce(self, source: int, target: int, size: int) -> None:
        self.sizes.announce(source, target, size)
        for tap in self.taps:
            tap(source, target, "")

    def _way(self, source: int, target: int, port: int) -> str:
        if (source, target, port) not in self._ports:
            self._ports[source, target, port] = self._open(source, target, port)
        return self._ports[source, target, port][0]

    def _open(self, source: int, target: int, port: int) -> tuple[str, Port]:
        listener = _bound_socket()
        carrying = Port(
            self._mover,
            listener,
            (self.host(target), port),
            forward=self._links[source, target],
            backward=self._links[target, source],
            is_target_open=partial(self._is_open_at, target, port),
            follow=partial(self._follow, (source, target)),
        )
        self._nursery.start_soon(carrying.serve)
        return f"{LOOPBACK}:{listener.getsockname()[1]}", carrying

    def _is_open_at(self, node: int, port: int) -> bool:
        return is_open(self.host(node), port)

    def _follow(self, link: tuple[int, int], connection: Connection) -> Conversation | None:
        self._note_connection(link)
        return None if self.calls is None else Conversation(self.calls, link, connection)


def _bound_socket() -> socket.socket:
    """Return a socket that is bound to an explicit free port.

    The kernel would release a port that it had chosen itself whenever the socket stops listening.
    """
    while True:
        with socket.socket() as finder:
            finder.bind((LOOPBACK, 0))
            free = finder.getsockname()
        found = socket.socket()
        try:
            found.bind(free)
        except OSError:  # another process took the port first
            found.close()
        else:
            return found


@asynccontextmanager
async def open_proxies(
    nodes: int, random: Random, kind: type[Proxies] = Proxies
) -> AsyncIterator[Proxies]:
    """Open a proxy network, or raise CannotIsolate if epoll is unavailable.

    Leaving the block closes every connection.
    """
    if not hasattr(select, "epoll"):
        raise CannotIsolate("network proxies need epoll, which only Linux has")
    async with open_mover() as mover, trio.open_nursery() as nursery:
        yield kind(nodes, random, nursery, mover)
        nursery.cancel_scope.cancel()
