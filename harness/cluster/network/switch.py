"""The switch between namespaces, which decides whether, when and how often a packet arrives.

    take(source, packet, now) ──▶ link of source and target ──▶ deliver(target, packet)
                                     └─ held until it is due ─▶ deliver_due(now)

The switch does no I/O. Packets are raw IPv4, as a TUN device reads and writes them. What happens to
the n-th packet of a link depends only on the seed and that link. Other protocols and packets for
unknown addresses are dropped.
"""

import struct
from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count
from math import inf
from random import Random
from typing import Final

from gong.harness.cluster.network.interface import Ability

CLIENTS_OCTET: Final = 254
"""The last octet of the clients' address. The last octet of a node's address is its number."""
NODES_MAX: Final = 250
COUNTERS: Final = struct.Struct(f"={len(Ability)}Q")
"""The layout of `Switch.affected` in shared memory."""

_TCP: Final = 6
_FIN: Final = 0x01
_SYN: Final = 0x02
_RST: Final = 0x04
_ACK: Final = 0x10
_FLOWS_MAX: Final = 16_384
_HELD_MAX: Final = 50_000
"""The limit on delayed packets. Further packets are dropped, as in a router."""
_OVERTAKEN_S: Final = (0.001, 0.01)
"""The range of delays for a reordered packet, so that later packets overtake it."""

Flow = bytes
"""The addresses and ports of one direction of a TCP connection, as they appear in its packets."""


class Line:
    """The fault state of one direction between two ends."""

    __slots__ = (
        "delay_s",
        "duplicate",
        "is_cut",
        "is_sound",
        "jitter_s",
        "last_due",
        "lose",
        "random",
        "reorder",
    )

    def __init__(self, random: Random) -> None:
        self.random = random
        self.last_due = 0.0
        self.heal()

    def heal(self) -> None:
        """Remove all faults. Packets that are already delayed keep their delivery times."""
        self.is_cut = False
        self.delay_s = self.jitter_s = 0.0
        self.lose = self.duplicate = self.reorder = 0.0
        self.is_sound = True


class Switch:
    """Routes packets between numbered ends: 0 for the clients, and 1 to n for the nodes."""

    def __init__(self, nodes: int, seed: int, deliver: Callable[[int, bytes], None]) -> None:
        self.affected = dict.fromkeys(Ability, 0)
        """The number of packets that each kind of fault has affected."""
        self._deliver = deliver
        octets = {end: end or CLIENTS_OCTET for end in range(nodes + 1)}
        self._lines = {
            (source, target): Line(Random(f"{seed} {source} {target}"))
            for source in octets
            for target in octets
            if source != target
        }
        self._ways = {
            (source, octets[target]): (target, line)
            for (source, target), line in self._lines.items()
        }
        self._held: list[tuple[float, int, int, bytes]] = []
        self._numbers = count()
        self._flows: dict[Flow, tuple[int, int, bytes]] = {}
        """The source, target and last packet of each direction of each connection."""
        self._finished: dict[Flow, None] = {}
        """The directions whose sender has sent FIN."""
        self._broken: dict[Flow, None] = {}

    @property
    def hits(self) -> int:
        """The number of packets that faults have affected."""
        return sum(self.affected.values())

    def take(self, source: int, packet: bytes, now: float) -> None:
        """Process a packet that `source` has sent."""
        way = self._ways.get((source, packet[19])) if packet[0] == 0x45 else None
        if way is None:
            return
        target, line = way
        if packet[9] == _TCP:
            flow = packet[12:24]
            if self._broken and flow in self._broken and not self._begins(packet, flow):
                self.affected[Ability.BREAK] += 1
                self._reset(source, target, packet, now)
                return
            self._flows[flow] = (source, target, packet)
            if len(self._flows) > _FLOWS_MAX:
                del self._flows[next(iter(self._flows))]
            if packet[33] & (_FIN | _SYN):
                self._note_end(flow, is_end=not packet[33] & _SYN)
        if line.is_sound:
            self._deliver(target, packet)
        else:
            self._pass(line, target, packet, now)

    def deliver_due(self, now: float) -> float:
        """Deliver the delayed packets that are due, and return when the next one is due."""
        while self._held and self._held[0][0] <= now:
            _, _, target, packet = heappop(self._held)
            self._deliver(target, packet)
        return self._held[0][0] if self._held else inf

    def cut(self, source: int, target: int) -> None:
        """Drop all packets on the link."""
        line = self._lines[source, target]
        line.is_cut, line.is_sound = True, False

    def slow(self, source: int, target: int, delay_s: float, jitter_s: float) -> None:
        """Delay the link's packets, preserving their order."""
        line = self._lines[source, target]
        line.delay_s, line.jitter_s, line.is_sound = delay_s, jitter_s, False

    def disturb(
        self, source: int, target: int, lose: float, duplicate: float, reorder: float
    ) -> None:
        """Drop, duplicate and reorder the given shares of the link's packets."""
        line = self._lines[source, target]
        line.lose, line.duplicate, line.reorder, line.is_sound = lose, duplicate, reorder, False

    def break_connections(self, source: int, target: int, now: float) -> None:
        """Send RST to both ends of each open connection, and again whenever they send on it."""
        ends = {source, target}
        for flow in [each for each in self._flows if not self._has_ended(each)]:
            sender, receiver, packet = self._flows[flow]
            if {sender, receiver} == ends:
                self.affected[Ability.BREAK] += 1
                del self._flows[flow]
                self._broken[flow] = None
                self._reset(sender, receiver, packet, now)
        while len(self._broken) > _FLOWS_MAX:
            del self._broken[next(iter(self._broken))]

    def heal(self) -> None:
        """Remove all link faults. Connections that were reset stay broken.

        For each connection over a cut link, the last dropped packet is delivered now, as if it had
        been delayed. Otherwise TCP's exponential backoff would prolong a cut by several seconds.
        """
        late = [
            (target, packet)
            for source, target, packet in self._flows.values()
            if self._lines[source, target].is_cut
        ]
        for line in self._lines.values():
            line.heal()
        for target, packet in late:
            self._deliver(target, packet)

    def _pass(self, line: Line, target: int, packet: bytes, now: float) -> None:
        """Forward a packet over a link that has a fault."""
        random = line.random
        if line.is_cut or (line.lose and random.random() < line.lose):
            self.affected[Ability.CUT if line.is_cut else Ability.LOSE] += 1
            return
        copies = 1
        if line.duplicate and random.random() < line.duplicate:
            self.affected[Ability.DUPLICATE] += 1
            copies = 2
        due = now
        if line.delay_s or line.jitter_s:
            self.affected[Ability.SLOW] += 1
            due = max(line.last_due, now + line.delay_s + random.uniform(0, line.jitter_s))
            line.last_due = due
        if line.reorder and random.random() < line.reorder:
            self.affected[Ability.REORDER] += 1
            due += random.uniform(*_OVERTAKEN_S)
        for _ in range(copies):
            if due <= now:
                self._deliver(target, packet)
            elif len(self._held) < _HELD_MAX:
                heappush(self._held, (due, next(self._numbers), target, packet))

    def _note_end(self, flow: Flow, *, is_end: bool) -> None:
        """Record that a direction has ended, or that a new connection reuses its ports."""
        self._finished.pop(flow, None)
        if is_end:
            self._finished[flow] = None
            if len(self._finished) > _FLOWS_MAX:
                del self._finished[next(iter(self._finished))]

    def _has_ended(self, flow: Flow) -> bool:
        """Return whether the connection is already closed, so that a fault cannot affect it."""
        back = _reverse(flow)
        if flow in self._finished and back in self._finished:
            return True
        both = (self._flows.get(each) for each in (flow, back))
        return any(known is not None and known[2][33] & _RST for known in both)

    def _begins(self, packet: bytes, flow: Flow) -> bool:
        """Return whether a new connection reuses a broken one's ports, and if so forget the old."""
        if packet[33] & (_SYN | _ACK) != _SYN:
            return False
        self._broken.pop(flow, None)
        self._broken.pop(_reverse(flow), None)
        return True

    def _reset(self, sender: int, receiver: int, packet: bytes, now: float) -> None:
        """Send RST to the sender of `packet`, subject to the faults on the link back to it."""
        line = self._lines[receiver, sender]
        if packet[33] & _RST or not packet[33] & _ACK:
            return
        reset = reset_of(packet)
        if line.is_sound:
            self._deliver(sender, reset)
        else:
            self._pass(line, sender, reset, now)


def reset_of(packet: bytes) -> bytes:
    """Build an RST that the packet's sender accepts: it has the next expected sequence number."""
    return _reply(packet, int.from_bytes(packet[28:32]), 0, _RST)


def refusal_of(syn: bytes) -> bytes:
    """Build the RST with which a closed port answers a SYN."""
    return _reply(syn, 0, (int.from_bytes(syn[24:28]) + 1) % 2**32, _RST | _ACK)


def _reply(packet: bytes, sequence: int, acknowledged: int, flags: int) -> bytes:
    flow = _reverse(packet[12:24])
    segment = flow[8:12] + struct.pack(">IIBBHHH", sequence, acknowledged, 5 << 4, flags, 0, 0, 0)
    checksum = _checksum(flow[:8] + struct.pack(">HH", _TCP, len(segment)) + segment)
    segment = segment[:16] + struct.pack(">H", checksum) + segment[18:]
    head = struct.pack(">BBHHHBBH", 0x45, 0, 20 + len(segment), 0, 0, 64, _TCP, 0) + flow[:8]
    return head[:10] + struct.pack(">H", _checksum(head)) + head[12:] + segment


def _reverse(flow: Flow) -> Flow:
    return flow[4:8] + flow[:4] + flow[10:12] + flow[8:10]


def _checksum(data: bytes) -> int:
    """Return the Internet checksum (RFC 1071) of `data`, which must have an even length."""
    total = sum(struct.unpack(f">{len(data) // 2}H", data))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF
