"""The links of a run in virtual time, which the supervisor carries.

The supervisor knows which node has bound each port, so servers use each other's own addresses, as
they do in namespaces. It relays their TCP connections, and applies the faults to those and to UDP;
see `harness/virtual/native/network/links.hpp`. This process sees no traffic, unless it follows calls
(see `calls.capture`). It then relays only the connections that it must decrypt.
"""

import socket
import struct
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from enum import IntEnum
from functools import partial
from math import inf
from random import Random
from ssl import SSLContext
from typing import Final, NamedTuple

import trio

from gong.harness.cluster.calls.capture import Capture
from gong.harness.cluster.calls.tracking import Calls
from gong.harness.cluster.network.addressed import AddressedProxies
from gong.harness.cluster.network.direct import LOOPBACK
from gong.harness.cluster.network.hub import Hub
from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.network.relay import Follow
from gong.harness.cluster.network.relay_fast_path import Mover
from gong.harness.cluster.network.sizes import SizeCounts, Sizes
from gong.harness.cluster.network.threads import on_trio
from gong.harness.cluster.network.traffic import Tap

_LEVEL: Final = int.from_bytes(b"gong")
"""The level of the socket options through which the supervisor takes orders."""
_Order = IntEnum(
    "_Order",
    "OPEN CLOSE ALIAS WATCH CUT SLOW BREAK HEAL NAME MOVE PUBLISH DECRYPT FLUSH PASS HAND_OVER "
    "CREATE_HUB OWN SHARE_LOCALHOST SILENCE END_SILENCE PROBE_HALF_OPEN LIST_HALF_OPEN WATCH_SIZES",
    start=0,
)
_Request = IntEnum("_Request", "HITS SIZES", start=0)
_Notice = IntEnum(
    "_Notice",
    "CONNECTED DELAYED BYPASSED UNANSWERED LISTENING CAPTURED HANDED_OVER REFUSED HALF_OPEN",
    start=0,
)
_NOTICE_HEAD: Final = struct.Struct("3i")
_NOTICE_BYTES_MAX: Final = 100 * 1024
"""A batch of the capture has less than 32 KiB before its last chunk, which has up to 64 KiB."""
_CATCH_UP_MAX: Final = 300
"""This exceeds the supervisor's backlog of batches. Busy links may add further ones forever."""
_COUNTED: Final = (Ability.CUT, Ability.SLOW, Ability.BREAK)
_HITS: Final = struct.Struct("3Q")
_SIZE_COUNT: Final = struct.Struct("4i")
_SIZE_COUNTS_BYTES: Final = 64 * _SIZE_COUNT.size
_HALF_OPEN_END: Final = struct.Struct("2q")
READ_TIMEOUTS_S: Final = 330.0
"""This outlasts the usual read timeouts and heartbeats of client libraries, which reach 300 s."""


class HalfOpenEnd(NamedTuple):
    """A node's socket whose connection has died without its knowledge."""

    node: int
    peer: int
    is_caller: bool
    """Whether the node has opened the connection."""
    left_s: float
    """The time until TCP ends it, unless the node sends something first. It may be infinite."""


class _Taps(list[Tap]):
    """A list that reports its changes, so that slow links wake this process only for a tap."""

    def __init__(self, on_change: Callable[[], None]) -> None:
        self._on_change = on_change

    def append(self, tap: Tap) -> None:
        super().append(tap)
        self._on_change()

    def remove(self, tap: Tap) -> None:
        super().remove(tap)
        self._on_change()


class RoutedProxies(AddressedProxies):
    """A `Network` whose proxy is the supervisor."""

    def __init__(self, nodes: int, random: Random, nursery: trio.Nursery, mover: Mover) -> None:
        super().__init__(nodes, random, nursery, mover)
        self.taps = _Taps(self._send_interests)
        self.sizes = Sizes(self._fetch_sizes, self._send_awaited_size)
        self._aliases: dict[tuple[int, int], socket.socket] = {}
        """For each node and port, a socket that reserves the port which the clients use."""
        self._capture: Capture | None = None
        self._waiting = 0
        self._hits: dict[Ability, int] = {}
        self._half_open: list[HalfOpenEnd] | None = None
        """The ends that the supervisor has listed last. It is None until a link has been silenced."""
        self._is_open = True
        self._channel, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET | socket.SOCK_NONBLOCK)
        with theirs:
            self._order(_Order.OPEN, theirs.fileno())
        nursery.start_soon(self._serve)

    def hits_of(self, ability: Ability) -> int:
        """Return the part of `hits` that one kind of fault has caused."""
        if self._is_open and ability in _COUNTED:
            self._fetch_hits()
        return super().hits_of(ability) + self._hits.get(ability, 0)

    def inside(self, node: int) -> tuple[str, ...]:
        """Return the prefix that tells the supervisor to which node a process belongs."""
        return ("env", f"GONG_ROUTES={self._channel.fileno()}:{node}", *super().inside(node))

    def way(self, source: int, target: int, port: int) -> str:
        """Return the port's own address for a node.

        The clients get another port, because this process also checks the servers' health directly.
        """
        if source != CLIENTS or not self._is_open:
            return self._way_through_hub(source, target, port) or f"{LOOPBACK}:{port}"
        if (target, port) not in self._aliases:
            alias = socket.socket()
            alias.bind((LOOPBACK, 0))
            if self._aliases.setdefault((target, port), alias) is alias:
                self._order(_Order.ALIAS, alias.getsockname()[1], target, port)
            else:  # another thread has asked for the same port
                alias.close()
        return f"{LOOPBACK}:{self._aliases[target, port].getsockname()[1]}"

    def create_hub(self, hub: Hub) -> None:
        """Let the supervisor create the namespaces. It ends the run if it cannot."""
        self.hub = hub
        self._channel.setsockopt(_LEVEL, _Order.CREATE_HUB, hub.order.encode())
        for address, end in hub.plan.owners.items():
            self._order(_Order.OWN, int.from_bytes(socket.inet_aton(address)), end)

    def share_localhost(self, node: int) -> None:
        """Let a container reach the ports of gong's localhost as those of its own."""
        self._order(_Order.SHARE_LOCALHOST, node)

    def name_host(self, source: int, host: int, target: int) -> None:
        """Lead the connections of `source` to the address 127.0.1.`host` to a node."""
        self._order(_Order.NAME, source, host, target)

    def move_port(self, node: int, fixed: int, real: int) -> None:
        """Use the real port when the node binds the fixed one, and when its callers ask for that."""
        self._order(_Order.MOVE, node, fixed, real)

    def publish_port(self, port: int, host: int, fixed: int) -> None:
        """Lead a port of localhost to a fixed port of a host, unless a process listens on it."""
        self._order(_Order.PUBLISH, port, host, fixed)

    def decrypt(self, node: int, context: SSLContext) -> None:
        """End the TLS of calls to a node that also accepts plain text, with gong's certificate."""
        super().decrypt(node, context)
        self._order(_Order.DECRYPT, node)

    def cut(self, source: int, target: int) -> None:
        """Hold back the streams from `source`, and drop its datagrams."""
        super().cut(source, target)
        self._order(_Order.CUT, source, target)

    def slow(self, source: int, target: int, *, delay_s: float, jitter_s: float = 0.0) -> None:
        """Delay each chunk of a stream, and each datagram."""
        super().slow(source, target, delay_s=delay_s, jitter_s=jitter_s)
        self._order(_Order.SLOW, source, target, round(delay_s * 1e9), round(jitter_s * 1e9))

    def break_connections(self, source: int, target: int) -> None:
        """Send RST to both ends."""
        super().break_connections(source, target)
        if source != target:
            self._order(_Order.BREAK, source, target)

    def silence(self, first: int, second: int) -> int:
        """Make the connections between two nodes half-open, and return their number.

        Neither end learns of that, and all that they send is lost. New connections succeed. `heal`
        does not undo this, and the connections that this process relays are spared.
        """
        self._half_open = []
        before = self.hits_of(Ability.BREAK)
        self._order(_Order.SILENCE, first, second)
        self.bypasses.note_fault(first, second)
        return self.hits_of(Ability.BREAK) - before

    def end_silence(self, first: int, second: int) -> None:
        """Answer data and keepalive probes on these half-open connections with a reset."""
        self._order(_Order.END_SILENCE, first, second)

    def probe_half_open(self) -> None:
        """Let the ends of half-open connections send their next keepalive probe now, if any."""
        self._order(_Order.PROBE_HALF_OPEN)

    def half_open_ends(self) -> list[HalfOpenEnd]:
        """Return the ends of half-open connections that their nodes have not closed."""
        if self._half_open is None:
            return []
        self._half_open = []
        self._order(_Order.LIST_HALF_OPEN)
        self._catch_up()
        return self._half_open

    def half_open_calls_to(self, node: int) -> list[HalfOpenEnd]:
        """Return those of the `half_open_ends` whose nodes have opened the connection to this one."""
        return [end for end in self.half_open_ends() if end.is_caller and end.peer == node]

    def heal(self) -> None:
        """Restore all links, and deliver the data that was held back."""
        super().heal()
        self._order(_Order.HEAL)

    def follow_calls(self, calls: Calls) -> None:
        """Capture the connections that are opened from now on."""
        super().follow_calls(calls)
        self._capture = Capture(
            calls,
            self._nursery,
            let_pass=partial(self._order, _Order.PASS),
            hand_over=partial(self._order, _Order.HAND_OVER),
        )
        calls.catch_up = partial(on_trio, self._trio, self._catch_up)
        self._send_interests()

    def stop_following_calls(self) -> None:
        """End the capture, so that polls cost this process nothing."""
        super().stop_following_calls()
        self._catch_up()

    async def wait_connection(self) -> None:
        """Wait until a connection is opened over any link."""
        self._waiting += 1
        self._send_interests()
        try:
            await super().wait_connection()
        finally:
            self._waiting -= 1
            self._send_interests()

    def _send_interests(self) -> None:
        capture = (self.calls.needed_bytes, len(self.calls.holders)) if self.calls else ()
        self._order(_Order.WATCH, len(self.taps), self._waiting, *capture)

    def _send_awaited_size(self) -> None:
        self._order(_Order.WATCH_SIZES, self.sizes.awaited_bytes)

    def _catch_up(self) -> None:
        self._send_interests()
        for _ in range(_CATCH_UP_MAX if self._is_open else 0):
            self._order(_Order.FLUSH)
            if not self._take_notice():
                break

    def _order(self, order: _Order, *numbers: int) -> None:
        if self._is_open:
            self._channel.setsockopt(_LEVEL, order, struct.pack("4q", *(*numbers, 0, 0, 0, 0)[:4]))

    def _fetch_hits(self) -> None:
        counts = _HITS.unpack(self._channel.getsockopt(_LEVEL, _Request.HITS, _HITS.size))
        self._hits = dict(zip(_COUNTED, counts, strict=True))

    def _fetch_sizes(self) -> SizeCounts:
        counts: SizeCounts = Counter()
        while self._is_open:
            batch = self._channel.getsockopt(_LEVEL, _Request.SIZES, _SIZE_COUNTS_BYTES)
            for source, target, size, count in _SIZE_COUNT.iter_unpack(batch):
                if not count:
                    return counts
                counts[source, target, size] += count
        return counts

    async def _serve(self) -> None:
        """Act on the supervisor's notices until this is cancelled, and then close the network."""
        try:
            while True:
                await trio.lowlevel.wait_readable(self._channel)
                self._take_notice()
        finally:
            if self.calls is not None:
                self._catch_up()  # an interrupted run has yet to store its calls
            self._fetch_hits()
            self._order(_Order.CLOSE)
            self._is_open = False
            for each in (self._channel, *self._aliases.values()):
                each.close()

    def _take_notice(self) -> bool:
        """Act on the next notice, and return whether there was one."""
        try:
            notice, sockets, _, _ = socket.recv_fds(self._channel, _NOTICE_BYTES_MAX, 2)
        except BlockingIOError:
            return False
        kind, source, target = _NOTICE_HEAD.unpack_from(notice)
        body = notice[_NOTICE_HEAD.size :]
        if kind == _Notice.CAPTURED:
            assert self._capture is not None
            self._capture.read(body)
        elif kind == _Notice.DELAYED:
            self._announce(source, target, int(body))
        elif kind == _Notice.BYPASSED:
            self.bypasses.note(source, target, body.decode(errors="replace"))
        elif kind == _Notice.UNANSWERED:
            self.unanswered.append((source, target, int(body)))
        elif kind == _Notice.LISTENING:
            is_private = bool(target)
            (self.listening_privately if is_private else self.listening).append((source, int(body)))
        elif kind == _Notice.REFUSED:
            self.refused.append((source, target, body.decode()))
        elif kind == _Notice.HALF_OPEN:
            assert self._half_open is not None
            left_ns, side = _HALF_OPEN_END.unpack(body)
            left_s = inf if left_ns < 0 else left_ns / 1e9
            self._half_open.append(HalfOpenEnd(source, target, side == 0, left_s))
        elif kind == _Notice.HANDED_OVER:
            assert self._capture is not None
            end = partial(self._capture.end, int(body))
            self._nursery.start_soon(self._take_over, (source, target), sockets, end)
        elif sockets:
            follow = partial(self._follow, (source, target))
            context = self._decrypted[target]
            self._nursery.start_soon(self._take_over, (source, target), sockets, follow, context)
        else:
            self._note_connection((source, target))
        return True

    async def _take_over(
        self,
        link: tuple[int, int],
        sockets: list[int],
        follow: Follow,
        context: SSLContext | None = None,
    ) -> None:
        with ExitStack() as closing:
            caller, callee = (closing.enter_context(socket.socket(fileno=each)) for each in sockets)
            for end in caller, callee:
                end.setblocking(False)
                end.set_inheritable(False)
            await self._relay(link, caller, callee, follow, context)
