"""The network between hosts: a model of TCP under faults.

    send ──delay, loss, late──▶ link open? ──yes──▶ arrives, in order
                                    │no: cut, or the other host has no power
                                    └─▶ waits; the sender eventually times out

The bytes of a connection are never reordered, duplicated or corrupted. TCP retransmits a lost
packet, so it arrives late. Sometimes the connection breaks instead, either before or just after the
data arrives, and the sender cannot tell which. A host that receives data for a connection that it
no longer has responds with a reset. A restarted host therefore ends the connections of its previous
incarnation, but a peer finds out only when it sends something.
"""

import errno
import os
from collections.abc import Callable
from functools import partial
from typing import Final
from zlib import crc32

from gong.harness.simulation.programs.addresses import Address, collide, is_own
from gong.harness.simulation.programs.hosts import Host, Life, SimulatedWorld
from gong.harness.simulation.programs.links import Link
from gong.harness.simulation.programs.rates import MS, SECOND
from gong.harness.simulation.programs.streams import (
    END,
    RETRANSMIT,
    SimulatedListener,
    SimulatedSocket,
    SimulatedStream,
)

_BREAKS: Final = 125_000
"""The share of losses and duplicates that break the connection, in parts per million. The value is
a guess, and much higher than on real networks.
"""
_TIMEOUT: Final = (500 * MS, 6 * SECOND)
"""The range of times after which an unacknowledged sender gives up. Linux takes 15 minutes unless
TCP_USER_TIMEOUT is set, but here it has to happen within a run of a few seconds.
"""
_RECOVERY: Final = 500 * MS
"""The longest time from healing a cut until TCP retransmits."""


_Then = Callable[[SimulatedStream, bytes, int], None]
"""The action to run when a message is due to arrive."""


class Network:
    """All links, listeners and names."""

    def __init__(self, world: SimulatedWorld) -> None:
        self.messages = 0
        """The number of segments sent."""
        self._world = world
        self._links: dict[tuple[str, str], Link] = {}
        self._listeners: dict[tuple[str, int], list[SimulatedListener]] = {}
        self._ports: dict[str, int] = {}
        self._waiting: dict[Link, dict[SimulatedStream, None]] = {}
        """For each link, the streams whose messages are waiting for it to reopen."""

    # Faults.

    def cut(self, source: Host, target: Host, name: str, kind: str) -> None:
        """Block traffic from `source` to `target` until `mend(name)`."""
        self.link(source, target).cuts[name] = kind

    def mend(self, name: str) -> None:
        """Remove all cuts with this name."""
        for link in self._links.values():
            if name in link.cuts:
                del link.cuts[name]
                if not link.cuts:
                    self._retry(link)

    def heal(self) -> None:
        """Remove all cuts."""
        for link in self._links.values():
            if link.cuts:
                link.cuts.clear()
                self._retry(link)

    def flush(self, host: Host) -> None:
        """Deliver the messages that were waiting for `host` to get its power back."""
        for link in self._links.values():
            if link.target is host and not link.cuts:
                self._retry(link)

    def forget_connections(self, host: Host) -> None:
        """Silently drop all further traffic on the host's existing connections to other hosts."""
        for link in self._links.values():
            if host in (link.source, link.target) and link.source is not link.target:
                link.forgotten = link.connections

    # Called by streams.

    def send(self, stream: SimulatedStream, data: bytes) -> None:
        """Send a segment, or the end-of-stream marker, from `stream` to its peer."""
        world, link = self._world, stream.link
        self.messages += 1
        message = self.messages
        stream.note_sent()
        delay, then = self._fate(stream)
        arrival = world.agenda.now + delay
        stream.last_arrival = max(stream.last_arrival, arrival)
        text = f"{stream.number} {len(data)} {crc32(data):08x}"
        link.source.note(
            "send",
            text,
            message=message,
            peer=link.target.name,
            detail=lambda: world.describe(data),
        )
        world.agenda.at(stream.last_arrival, partial(then, stream, data, message), is_own=True)

    def send_reset(self, stream: SimulatedStream) -> None:
        """Send `stream` a reset, because its peer is gone. A cut link drops the reset."""
        back = stream.peer.link
        delay = self.delay(back)
        self._world.agenda.after(delay, partial(self._reset, back, stream), is_own=True)

    def link(self, source: Host, target: Host) -> Link:
        """Return the link from one host to another."""
        link = self._links.get((source.name, target.name))
        if link is None:
            draws = self._world.stream("link", source.name, target.name)
            link = self._links[source.name, target.name] = Link(source, target, draws)
        return link

    def delay(self, link: Link) -> int:
        """Draw the latency of a small packet on a healthy link."""
        rates = self._world.rates
        stream = link.draws()
        if link.source is link.target:
            return rates.delay_min // 4
        return rates.delay_min + stream.exponential(rates.delay_mean)

    def obstacle(self, link: Link) -> str | None:
        """Return the reason why the link is blocked, or None if it is open."""
        if link.cuts:
            return next(iter(link.cuts.values()))
        return None if link.target.has_power else "no power"

    def connect(
        self, life: Life, address: Address, port: int, listener: SimulatedListener
    ) -> tuple[SimulatedStream, SimulatedStream]:
        """Create a connection, and return the client's end and the server's end."""
        there, back = (
            self.link(life.host, listener.life.host),
            self.link(listener.life.host, life.host),
        )
        there.connections += 1
        number = there.connections
        own = address.place if is_own(address) else life.name, self.free_port(life.host)
        other = address.place, port
        near = SimulatedStream(self, life, number, there, SimulatedSocket(own, other))
        far = SimulatedStream(self, listener.life, number, back, SimulatedSocket(other, own))
        near.peer, far.peer = far, near
        near.opened_on = far.opened_on = there
        return near, far

    def listeners(self, host: Host, port: int) -> list[SimulatedListener]:
        """Return the host's listeners on `port`, for all addresses."""
        return self._listeners.get((host.name, port), [])

    def listen(self, life: Life, addresses: tuple[Address, ...], port: int) -> SimulatedListener:
        """Create a listener on `port`, or on a free port if `port` is 0."""
        port = port or self.free_port(life.host)
        others = self._listeners.setdefault((life.name, port), [])
        if any(collide(addresses, other.addresses) for other in others):
            raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))
        listener = SimulatedListener(self, life, addresses, port)
        others.append(listener)
        return listener

    def forget(self, listener: SimulatedListener, port: int) -> None:
        """Remove a listener."""
        others = self.listeners(listener.life.host, port)
        if listener in others:
            others.remove(listener)

    def free_port(self, host: Host) -> int:
        """Return a port that the host has not been assigned before."""
        port = self._ports[host.name] = self._ports.get(host.name, 49151) + 1
        return port

    # Messages in flight.

    def _fate(self, stream: SimulatedStream) -> tuple[int, _Then]:
        """Draw a message's delay and what happens when it is due."""
        world, link = self._world, stream.link
        rates = world.rates
        if link.source is link.target:
            link.draws()
            return rates.delay_min // 4, self._arrive
        draws = link.draws()
        delay = rates.delay_min + draws.exponential(rates.delay_mean)
        if draws.chance(rates.late):
            world.effects["late"] += 1
            delay = draws.below(rates.late_max)
        if draws.chance(rates.loss):
            world.effects["loss"] += 1
            delay += RETRANSMIT << draws.below(3)
            if draws.chance(_BREAKS):
                world.effects["reset"] += 1
                return delay, self._break
        if draws.chance(rates.duplicate) and draws.chance(_BREAKS):
            return delay, self._arrive_and_break
        return delay, self._arrive

    def _is_forgotten(self, stream: SimulatedStream) -> bool:
        return stream.number <= stream.opened_on.forgotten

    def _arrive(self, stream: SimulatedStream, data: bytes, message: int) -> None:
        if stream.stalled:
            stream.stalled.append((data, message))
            return
        obstacle = self.obstacle(stream.link)
        if obstacle is None:
            self._deliver(stream, data, message)
            return
        self._world.effects[obstacle] += 1
        stream.link.target.note("stall", obstacle, message=message, peer=stream.link.source.name)
        stream.stalled.append((data, message))
        self._waiting.setdefault(stream.link, {})[stream] = None
        timeout = stream.link.draws().between(*_TIMEOUT)
        self._world.agenda.after(timeout, partial(self._give_up, stream), is_own=True)

    def _deliver(self, stream: SimulatedStream, data: bytes, message: int) -> None:
        target = stream.peer
        if self._is_forgotten(stream):
            # The sender does not time out either, because that takes longer than a run.
            self._world.effects["forget-connections"] += 1
            stream.link.target.note("lose", message=message, peer=stream.link.source.name)
            return
        stream.note_acknowledged()
        if target.is_deaf:
            stream.link.target.note("lose", message=message, peer=stream.link.source.name)
            if not stream.is_deaf:
                self.send_reset(stream)
            return
        stream.link.target.note(
            "deliver", str(stream.number), message=message, peer=stream.link.source.name
        )
        target.on_arrival(data)

    def _retry(self, link: Link) -> None:
        """Schedule another delivery of the waiting messages, because the link may be open now."""
        for stream in list(self._waiting.get(link, ())):
            delay = link.draws().below(_RECOVERY)
            self._world.agenda.after(delay, partial(self._resume, stream), is_own=True)

    def _resume(self, stream: SimulatedStream) -> None:
        if stream.stalled and self.obstacle(stream.link) is None:
            self._waiting[stream.link].pop(stream, None)
            waited, stream.stalled = stream.stalled, []
            for data, message in waited:
                self._deliver(stream, data, message)

    def _give_up(self, stream: SimulatedStream) -> None:
        """Time out the sender's end of the connection. The other end is not notified."""
        if stream.stalled and not stream.is_deaf and self.obstacle(stream.link) is not None:
            stream.link.source.note("give up", str(stream.number), peer=stream.link.target.name)
            self._world.effects["timeout"] += 1
            stream.break_off("the connection timed out")
            self._waiting[stream.link].pop(stream, None)

    def _reset(self, link: Link, stream: SimulatedStream) -> None:
        is_let_through = self.obstacle(link) is None and not self._is_forgotten(stream)
        if is_let_through and not stream.life.is_over:
            link.target.note("reset", str(stream.number), peer=link.source.name)
            stream.break_off("the other side reset the connection")

    def _break(self, stream: SimulatedStream, data: bytes, message: int) -> None:
        """Lose a message and break the connection. The sender finds out first, then its peer."""
        stream.link.target.note("lose", "breaks", message=message, peer=stream.link.source.name)
        self._break_off(stream, data, message, "the connection broke and the data was lost")

    def _arrive_and_break(self, stream: SimulatedStream, data: bytes, message: int) -> None:
        """Deliver a message and then break the connection, so that it seems lost to the sender."""
        was_received = (
            not stream.stalled
            and self.obstacle(stream.link) is None
            and not self._is_forgotten(stream)
        )
        self._arrive(stream, data, message)
        if was_received and not stream.peer.is_deaf and not stream.is_deaf:
            self._world.effects["heard-then-reset"] += 1
            self._break_off(stream, END, 0, "the connection broke after the data was delivered")

    def _break_off(self, stream: SimulatedStream, data: bytes, message: int, why: str) -> None:
        stream.stalled.append((data, message))  # block the delivery of later data
        stream.break_off(why)
        self.send_reset(stream.peer)
