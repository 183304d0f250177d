"""Relay TCP connections from one port to another, over links that faults can affect.

    initiator ──▶ Port ──▶ forward link ──▶ target's port
              ◀──      ◀── backward link ◀──

A connection has one loop for each direction. A loop that may not forward data also stops reading.
The data then stays in the kernel's buffers, which keeps it in order, bounds it and makes the sender
wait. Bytes therefore arrive late or the connection ends, but the stream never has a gap.
"""

import errno
import socket
import struct
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from random import Random
from time import monotonic_ns
from typing import Final

import trio

from gong.harness.cluster.calls.tracking import Connection, Conversation
from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.relay_fast_path import Mover
from gong.harness.concurrency.waiting import until

_CHUNK_BYTES: Final = 64 * 1024
_HELD_BYTES_MAX: Final = 1024 * 1024
"""The most data that a slow link holds for one connection: 20 ms at 50 MB/s."""
_BACKLOG: Final = 1024
_LOOK_AGAIN_S: Final = 0.01
_LOOK_AGAIN_S_MAX: Final = 0.1
_WAIT_FOR_FILES_S: Final = 0.05
_LINGER_S: Final = 5.0
_ABORT: Final = struct.pack("ii", 1, 0)
"""An SO_LINGER value with which `close` discards unsent data and sends RST."""

type Follow = Callable[[Connection], Conversation | None]
"""Given a new connection, returns what follows its calls, if anything."""
type _Gate = Callable[[bytes, int], Awaitable[None]]
"""Takes a chunk, and the `monotonic_ns` at which it was sent."""


class Link:
    """The fault state of one direction between two ends."""

    def __init__(self, random: Random | None = None) -> None:
        self.affected = dict.fromkeys(Ability, 0)
        """The number of times that data was held up or a connection was reset."""
        self.is_cut = False
        self.delay_s = 0.0
        self.jitter_s = 0.0
        self.on_delayed: Callable[[int], None] = lambda _: None
        """Is called with the size of each chunk that the link delays."""
        self._random = random or Random(0)
        self._has_healed = trio.Event()

    def cut(self) -> None:
        """Block all traffic from now on."""
        if not self.is_cut:
            self.is_cut = True
            self._has_healed = trio.Event()

    def heal(self) -> None:
        """Remove the cut and the delay immediately."""
        self.is_cut = False
        self.delay_s = self.jitter_s = 0.0
        self._has_healed.set()

    @property
    def is_slow(self) -> bool:
        """Whether the link delays data."""
        return bool(self.delay_s or self.jitter_s)

    @property
    def is_sound(self) -> bool:
        """Whether the link has no fault."""
        return not (self.is_cut or self.delay_s or self.jitter_s)

    async def wait_open(self) -> None:
        """Wait until the link is not cut. Call this only with data to send, as it counts a hit."""
        if self.is_cut:
            self.affected[Ability.CUT] += 1
        while self.is_cut:
            await self._has_healed.wait()

    def draw_delay_s(self) -> float:
        """Return a random delay for data that is sent now."""
        return self.delay_s + self._random.uniform(0, self.jitter_s)


class Port:
    """Relays connections from `listener` to `target`. `serve` closes all sockets when it ends."""

    def __init__(
        self,
        mover: Mover,
        listener: socket.socket,
        target: tuple[str, int],
        *,
        forward: Link,
        backward: Link,
        is_target_open: Callable[[], bool] | None,
        follow: Follow = lambda _: None,
    ) -> None:
        """Without `is_target_open`, another holder of `listener` makes it listen while the target does.

        It must then see to a call of `notify` in this process.
        """
        self.has_looked = trio.Event()
        self._is_target_open = is_target_open
        self._follow = follow
        self._mover = mover
        self._listener = listener
        """A bound socket, which listens only while a server is listening at `target`."""
        self._target = target
        self._forward = forward
        self._backward = backward
        self._open: set[RelayedConnection] = set()

    async def serve(self) -> None:
        """Accept and relay connections until cancelled."""
        self._listener.setblocking(False)
        # Without this, the socket could not listen again while an accepted connection still exists.
        self._listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            async with trio.open_nursery() as connections:
                while True:
                    if self._is_target_open:
                        # While the socket does not listen, the option would let a server take its port.
                        self._listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)
                        await self._wait_target(self._is_target_open)
                        self._listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                        self._listener.listen(_BACKLOG)
                    self.has_looked.set()
                    await until(lambda: is_listening(self._listener))
                    await self._accept(connections)
        finally:
            self._listener.close()

    def break_connections(self) -> None:
        """Reset the connections that are currently open."""
        for connection in self._open:
            connection.break_off()

    async def _wait_target(self, is_open: Callable[[], bool]) -> None:
        pause_s = _LOOK_AGAIN_S
        while True:
            with suppress(OSError):  # no file descriptor is left
                if is_open():
                    return
            self.has_looked.set()
            await trio.sleep(pause_s)
            pause_s = min(pause_s * 1.5, _LOOK_AGAIN_S_MAX)

    async def _accept(self, connections: trio.Nursery) -> None:
        """Accept connections until the target refuses one."""
        while True:
            await trio.lowlevel.wait_readable(self._listener)
            try:
                accepted, _ = self._listener.accept()
            except BlockingIOError:
                continue
            except OSError as error:
                if error.errno == errno.EINVAL:  # the socket is no longer listening
                    return
                if error.errno in (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM):
                    await trio.sleep(_WAIT_FOR_FILES_S)
                continue  # otherwise the connection ended before it was accepted
            connections.start_soon(self._carry, accepted)

    def _stop_listening(self) -> None:
        """Refuse new connections, as the target does, and reset those in the accept queue."""
        # Several connections may be refused together, but only one may shut the listener down. On a
        # socket that does not listen, Linux fails with ENOTCONN and still marks the socket as shut
        # down. The mark survives listen(), and every connection that is accepted afterwards
        # inherits it and ends at once.
        if self._is_target_open and is_listening(self._listener):
            self._listener.shutdown(socket.SHUT_RDWR)

    async def _carry(self, accepted: socket.socket) -> None:
        try:
            target = socket.socket()
        except OSError:  # no descriptor is left
            reset_now(accepted)
            return
        # An error on one connection must not affect the others.
        with accepted, target, suppress(OSError):
            for end in (accepted, target):
                end.setblocking(False)
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            # A handshake needs both directions.
            while self._forward.is_cut or self._backward.is_cut:
                await self._forward.wait_open()
                await self._backward.wait_open()
            if error := await connect(target, self._target):
                if error == errno.ECONNREFUSED:
                    self._stop_listening()
                reset_now(accepted)
                return
            connection = RelayedConnection(
                self._mover, accepted, target, self._forward, self._backward
            )
            self._open.add(connection)
            try:
                await connection.run(self._follow)
            finally:
                self._open.discard(connection)


class RelayedConnection:
    """Relays data between two connected sockets."""

    def __init__(
        self,
        mover: Mover,
        initiator: socket.socket,
        target: socket.socket,
        forward: Link,
        backward: Link,
    ) -> None:
        self._mover = mover
        self._initiator = initiator
        self._target = target
        self._forward = forward
        self._backward = backward
        self._carrying = trio.CancelScope()
        self._is_broken = False
        self._in_flight: tuple[bytes, trio.Event] | None = None
        self._answer = b""

    def break_off(self) -> None:
        """Reset the connection, as if a middlebox had dropped its state."""
        self._forward.affected[Ability.BREAK] += 1
        self.reset()

    def reset(self) -> None:
        """Discard the held bytes, and reset both ends."""
        self._is_broken = True
        self._carrying.cancel()

    def answer(self, response: bytes) -> None:
        """Discard the held bytes, respond in the target's place, and end the connection."""
        self._answer = response
        self.reset()

    def reset_caller(self, in_flight: bytes, arrives: trio.Event) -> None:
        """Reset the initiator's end now. The target still gets these bytes once `arrives` is set."""
        self._in_flight = in_flight, arrives
        self.reset()

    async def run(self, follow: Follow) -> None:
        """Relay until both ends finish or the connection breaks. The caller closes the sockets."""
        calls, initiator, target = follow(self), self._initiator, self._target
        requests, responses = (calls.from_caller, calls.from_callee) if calls else (None, None)
        with self._carrying:
            await trio.lowlevel.checkpoint_if_cancelled()  # `follow` may have ended the connection
            async with trio.open_nursery() as directions:
                directions.start_soon(self._carry, initiator, target, self._forward, requests)
                directions.start_soon(self._carry, target, initiator, self._backward, responses)
        if self._is_broken:
            async with trio.open_nursery() as resets:
                resets.start_soon(self._end_initiator)
                resets.start_soon(self._end_target)

    async def _end_initiator(self) -> None:
        if not self._answer:
            await _reset(self._initiator, self._backward)
            return
        with suppress(OSError), trio.move_on_after(_LINGER_S):  # the initiator may have gone
            await _send_all(self._initiator, self._backward, self._answer)
            self._initiator.shutdown(socket.SHUT_WR)
            # To close with the rest of a request unread would reset the connection.
            await trio.lowlevel.wait_readable(self._initiator)
            while self._initiator.recv(_CHUNK_BYTES):
                await trio.lowlevel.wait_readable(self._initiator)

    async def _end_target(self) -> None:
        if self._in_flight is None:
            await _reset(self._target, self._forward)
            return
        data, arrives = self._in_flight
        await arrives.wait()
        with suppress(OSError):  # the target may have gone in the meantime
            await _send_all(self._target, self._forward, data)
            # Unlike a reset, this cannot discard the bytes before the target has read them.
            self._target.shutdown(socket.SHUT_WR)

    async def _carry(
        self, source: socket.socket, target: socket.socket, link: Link, gate: _Gate | None
    ) -> None:
        direction = _Direction(source, target, link, self._mover, fail=self.reset, gate=gate)
        try:
            await direction.carry()
        except OSError:
            self.reset()


class _Direction:
    """Relays one direction of a connection."""

    def __init__(
        self,
        source: socket.socket,
        target: socket.socket,
        link: Link,
        mover: Mover,
        *,
        fail: Callable[[], None],
        gate: _Gate | None,
    ) -> None:
        """`gate` sees each chunk before it is sent, and may hold it back."""
        self._fail = fail
        self._gate = gate
        self._source = source
        self._target = target
        self._link = link
        self._mover = mover
        self._held: deque[tuple[float, bytes, int]] = deque()
        """The delayed chunks, each between the times of its delivery and its sending. An empty
        chunk marks the end of the stream."""
        self._held_bytes = 0
        self._has_ended = False

    async def carry(self) -> None:
        """Relay everything until the source finishes sending."""
        while self._held or not self._has_ended:
            if self._held:
                await self._wait_next()
            else:
                await self._move()
            while self._held and self._held[0][0] <= trio.current_time():
                _, data, sent = self._held.popleft()
                self._held_bytes -= len(data)
                if self._gate is not None:
                    await self._gate(data, sent)
                    await trio.lowlevel.checkpoint_if_cancelled()  # a reset discards what was held
                await self._send(data)

    async def _move(self) -> None:
        """Let the fast path relay data until it meets a fault, a full buffer or the end."""
        if self._gate is None:
            rest = await self._mover.move(self._source, self._target, self._link, fail=self._fail)
        else:
            rest = None
            await trio.lowlevel.wait_readable(self._source)
            await trio.lowlevel.checkpoint_if_cancelled()  # it may have come after the wake-up
        if rest is None:
            await self._link.wait_open()
            self._receive()
        else:
            self._has_ended = not rest
            await self._send(rest)

    async def _wait_next(self) -> None:
        """Wait until the next chunk is due, or until more data can be read in the meantime."""
        due = self._held[0][0]
        if self._has_ended or self._held_bytes >= _HELD_BYTES_MAX:
            await trio.sleep_until(due)
            return
        with trio.move_on_at(due):
            await trio.lowlevel.wait_readable(self._source)
            self._receive()

    def _receive(self) -> None:
        """Read the available data, and schedule its delivery."""
        try:
            data = self._source.recv(_CHUNK_BYTES)
        except BlockingIOError:
            return
        self._has_ended = not data
        due = trio.current_time()
        if self._link.is_slow:
            self._link.affected[Ability.SLOW] += 1
            self._link.on_delayed(len(data))
            due += self._link.draw_delay_s()
        if self._held:
            due = max(due, self._held[-1][0])  # jitter must not reorder the stream
        self._held.append((due, data, monotonic_ns()))
        self._held_bytes += len(data)

    async def _send(self, data: bytes) -> None:
        """Send all of `data`. Empty data means the end of the stream."""
        await self._link.wait_open()
        if not data:
            # A reset looks like EOF here if the other direction consumed the error. That direction
            # has then cancelled this one.
            await trio.lowlevel.checkpoint_if_cancelled()
            self._target.shutdown(socket.SHUT_WR)
        await _send_all(self._target, self._link, data)


async def _send_all(end: socket.socket, link: Link, data: bytes) -> None:
    while data:
        await link.wait_open()
        try:
            data = data[end.send(data) :]
        except BlockingIOError:
            await trio.lowlevel.wait_writable(end)


def is_listening(listener: socket.socket) -> bool:
    """Return whether the socket accepts connections."""
    return bool(listener.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN))


async def connect(end: socket.socket, address: tuple[str, int]) -> int:
    """Connect the socket, and return 0 or the error number."""
    end.setblocking(False)
    error = end.connect_ex(address)
    if error == errno.EINPROGRESS:
        await trio.lowlevel.wait_writable(end)
        error = end.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
    return error


async def _reset(end: socket.socket, link: Link) -> None:
    """Reset one end of a connection as soon as the link to it is open."""
    await link.wait_open()
    reset_now(end)


def reset_now(end: socket.socket) -> None:
    """Close the socket, and reset its connection."""
    end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _ABORT)
    end.close()
