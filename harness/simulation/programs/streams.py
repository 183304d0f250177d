"""Simulated streams and listeners that behave like Trio's own.

A stream is one end of a connection. This module holds the state that a kernel keeps for that end:
the received data, the send window, and how the connection ended. `network.py` models what happens
between the two ends.
"""

import errno
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final, NoReturn, Protocol

import trio

from gong.harness.simulation.programs.addresses import ANY, Address
from gong.harness.simulation.programs.hosts import Ending, Life
from gong.harness.simulation.programs.links import Link
from gong.harness.simulation.programs.rates import MS

WINDOW: Final = 64 * 1024
"""The number of bytes that may be in flight or unread before the sender has to wait."""

END: Final = b""
"""The end-of-stream marker."""

BACKLOG: Final = 64
"""The maximum number of connections that can wait to be accepted."""


RETRANSMIT: Final = 200 * MS
"""The minimum delay of a lost packet: Linux's shortest timeout. It doubles with each retry."""

_TCP_INFO: Final = getattr(socket, "TCP_INFO", None)
_INFO: Final = struct.Struct("=2xB21xI")
"""The simulated fields of Linux's `struct tcp_info`: `tcpi_retransmits` and `tcpi_unacked`."""


class Carrier(Protocol):
    """The part of `Network` that streams and listeners use."""

    def send(self, stream: SimulatedStream, data: bytes, /) -> None:
        """Send a segment, or the end-of-stream marker, from `stream` to its peer."""

    def send_reset(self, stream: SimulatedStream, /) -> None:
        """Send `stream` a reset, because its peer is gone."""

    def forget(self, listener: SimulatedListener, port: int, /) -> None:
        """Remove a listener."""


class SimulatedSocket:
    """The few methods of a socket that programs call on a stream or a listener."""

    stream: SimulatedStream | None = None
    """The stream that owns this socket, or None for the socket of a listener."""

    def __init__(self, own: tuple[str, int], peer: tuple[str, int] | None = None) -> None:
        self._own = own
        self._peer = peer

    def getsockname(self) -> tuple[str, int]:
        """Return the local address. Hosts are identified by name."""
        return self._own

    def getpeername(self) -> tuple[str, int]:
        """Return the address of the other end."""
        if self._peer is None:
            raise OSError("not connected")
        return self._peer

    def setsockopt(self, *_: object) -> None:
        """Accept and ignore any option."""

    def getsockopt(self, level: int, option: int, size: int = 0) -> bytes:
        """Return a connection's TCP_INFO: its retransmissions and unacknowledged segments."""
        if self.stream is None or (level, option) != (socket.IPPROTO_TCP, _TCP_INFO):
            raise OSError(errno.ENOPROTOOPT, os.strerror(errno.ENOPROTOOPT))
        return _INFO.pack(self.stream.retransmits, self.stream.unacknowledged)[:size]

    def close(self) -> None:
        """Close the stream that owns this socket."""
        if self.stream is not None:
            self.stream.close()


class SimulatedStream(trio.abc.HalfCloseableStream):
    """One end of a connection. It belongs to the incarnation that opened or accepted it."""

    def __init__(
        self, network: Carrier, life: Life, number: int, link: Link, own: SimulatedSocket
    ) -> None:
        self.socket = own
        own.stream = self
        self.number: Final = number
        """The number of the connection on `opened_on`."""
        self.life: Final = life
        self.link: Final = link
        """The link from this end to the other."""
        self.peer: SimulatedStream
        """The other end."""
        self.opened_on: Link
        """The link from the client to the server, which numbers their connections."""
        self.outstanding = 0
        """Bytes sent from here that the other side has not read."""
        self.last_arrival = 0
        """The arrival time of the latest segment. No later segment may arrive earlier."""
        self.unacknowledged = 0
        """The number of segments that have not reached the other host."""
        self._received_at = 0
        """When the retransmission timer started: at the last acknowledgement or send from idle."""
        self.stalled: list[tuple[bytes, int]] = []
        """Segments that are due at the other end but are waiting for the link to reopen."""
        self._network = network
        self._buffer = bytearray()
        self._has_ended = False
        self._broken: str | None = None
        self._is_closed = False
        self._has_sent_end = False
        self._readable = trio.Event()
        self._writable = trio.Event()
        self._is_sending = False
        self._is_receiving = False
        life.at_end[self] = self._hang_up

    # Called by programs.

    async def send_all(self, data: bytes | bytearray | memoryview) -> None:
        """Send all of `data`, waiting whenever the window is full."""
        with self._busy_sending():
            await trio.lowlevel.checkpoint()
            self._check_send()
            rest = memoryview(bytes(data))
            while rest:
                await self._wait_room()
                piece = bytes(rest[: WINDOW - self.outstanding])
                rest = rest[len(piece) :]
                self.outstanding += len(piece)
                self._network.send(self, piece)

    def send_now(self, data: bytes) -> int:
        """Send what fits in the window and return its length, or 0 if broken or closed."""
        if self._is_sending:
            raise trio.BusyResourceError("another task is sending on this stream")
        try:
            self._check_send()
        except trio.BrokenResourceError, trio.ClosedResourceError:
            return 0
        piece = bytes(data[: WINDOW - self.outstanding])
        if piece:
            self.outstanding += len(piece)
            self._network.send(self, piece)
        return len(piece)

    async def wait_send_all_might_not_block(self) -> None:
        """Wait until there is room in the window."""
        with self._busy_sending():
            await trio.lowlevel.checkpoint()
            await self._wait_room()

    async def send_eof(self) -> None:
        """Close the sending half of the stream."""
        with self._busy_sending():
            await trio.lowlevel.checkpoint()
            if not self._has_sent_end:
                self._check_send()
                self._has_sent_end = True
                self._network.send(self, END)

    async def receive_some(self, max_bytes: int | None = None) -> bytes:
        """Wait for data and return it, or return `b""` at the end of the stream."""
        if self._is_receiving:
            raise trio.BusyResourceError("another task is receiving on this stream")
        if max_bytes is not None and max_bytes < 1:
            raise ValueError("max_bytes must be >= 1")
        self._is_receiving = True
        try:
            await trio.lowlevel.checkpoint()
            while True:
                self._check_open()
                if self._buffer:
                    return self._take(max_bytes)
                if self._has_ended:
                    return b""
                if self._broken is not None:
                    self._raise_broken()
                self._readable = trio.Event()
                await self._readable.wait()
        finally:
            self._is_receiving = False

    async def aclose(self) -> None:
        """Close the stream. Sent data still arrives, unless received data was left unread."""
        self.close()
        await trio.lowlevel.checkpoint()

    def close(self) -> None:
        """Close the stream like `aclose`, but synchronously."""
        if self._is_closed or self.life.is_over:
            return
        self._is_closed = True
        self.life.at_end.pop(self, None)
        self._hang_up(Ending.RETURNED)

    # Called by the network.

    @property
    def retransmits(self) -> int:
        """The number of retransmissions so far, with exponential backoff."""
        if not self.unacknowledged:
            return 0
        waited = self.life.host.world.agenda.now - self._received_at
        return (waited // RETRANSMIT + 1).bit_length() - 1

    def note_sent(self) -> None:
        """Record that a segment was sent."""
        if not self.unacknowledged:
            self._received_at = self.life.host.world.agenda.now
        self.unacknowledged += 1

    def note_acknowledged(self) -> None:
        """Record that a segment reached the other host. Acknowledgements are never lost."""
        self._received_at = self.life.host.world.agenda.now
        self.unacknowledged -= 1

    @property
    def is_deaf(self) -> bool:
        """Whether this end can no longer receive data."""
        return self._is_closed or self.life.is_over or self._broken is not None

    def on_arrival(self, data: bytes) -> None:
        """Receive data, or the end-of-stream marker, from the other end."""
        if data:
            self._buffer += data
        else:
            self._has_ended = True
        self._readable.set()

    def break_off(self, why: str) -> None:
        """Mark this end of the connection as broken."""
        if self._broken is None and not self._is_closed:
            self._broken = why
            self._wake()

    def make_room(self, count: int) -> None:
        """The other side has read `count` bytes."""
        self.outstanding -= count
        self._writable.set()

    # Internals.

    def _take(self, max_bytes: int | None) -> bytes:
        data = bytes(self._buffer if max_bytes is None else self._buffer[:max_bytes])
        del self._buffer[: len(data)]
        self.peer.make_room(len(data))
        return data

    async def _wait_room(self) -> None:
        self._check_send()
        while self.outstanding >= WINDOW:
            self._writable = trio.Event()
            await self._writable.wait()
            self._check_send()

    def _check_open(self) -> None:
        self.life.check()
        if self._is_closed:
            raise trio.ClosedResourceError("this stream was closed")

    def _check_send(self) -> None:
        self._check_open()
        if self._has_sent_end:
            raise trio.ClosedResourceError("cannot send after send_eof()")
        if self._broken is not None:
            self._raise_broken()

    def _raise_broken(self) -> NoReturn:
        raise trio.BrokenResourceError(self._broken) from ConnectionResetError(self._broken)

    def _wake(self) -> None:
        self._readable.set()
        self._writable.set()

    def _hang_up(self, ending: Ending) -> None:
        """Close the connection as the kernel would, unless the host lost power."""
        if ending is not Ending.CRASHED and self._broken is None:
            if self._buffer:
                # Linux resets a connection that is closed with unread data, which can discard the
                # data that was sent last.
                self._network.send_reset(self.peer)
            elif not self._has_sent_end:
                self._network.send(self, END)
        self._wake()

    @contextmanager
    def _busy_sending(self) -> Iterator[None]:
        if self._is_sending:
            raise trio.BusyResourceError("another task is sending on this stream")
        self._is_sending = True
        try:
            yield
        finally:
            self._is_sending = False


class SimulatedListener(trio.abc.Listener[SimulatedStream]):
    """Accepts connections to one port of one host, on some or all of its addresses."""

    def __init__(
        self, network: Carrier, life: Life, addresses: tuple[Address, ...], port: int
    ) -> None:
        # A wildcard listener reports the host's name, so that other hosts can connect to the
        # address that it advertises.
        place = addresses[0].place
        self.socket = SimulatedSocket((life.name if place == ANY else place, port))
        self.life: Final = life
        self.addresses: Final = addresses
        self._network = network
        self._port = port
        self._sender, self._arrived = trio.open_memory_channel[SimulatedStream](BACKLOG)
        life.at_end[self] = self._on_end_of_life

    def offer(self, stream: SimulatedStream) -> bool:
        """Queue a connection for `accept`. Return False if the backlog is full."""
        try:
            self._sender.send_nowait(stream)
        except trio.WouldBlock:
            return False
        return True

    @property
    def is_full(self) -> bool:
        """Whether the backlog is full."""
        return self._sender.statistics().current_buffer_used >= BACKLOG

    async def accept(self) -> SimulatedStream:
        """Wait for the next connection and return it."""
        self.life.check()
        stream = await self._arrived.receive()
        self.life.check()
        if self.life.host.is_out_of_files:
            self.life.host.count_effect("use-up-files")
            # Reject the connection, as `gong.node.runtime.network.listening` does. Trio retries
            # soon.
            stream.close()
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
        return stream

    async def aclose(self) -> None:
        """Stop listening, and close the connections that are waiting to be accepted."""
        if not self.life.is_over:
            self.life.at_end.pop(self, None)
            self._on_end_of_life(Ending.RETURNED)
        await trio.lowlevel.checkpoint()

    def _on_end_of_life(self, ending: Ending) -> None:
        del ending  # waiting streams end like the incarnation's other streams
        self._network.forget(self, self._port)
        if not self.life.is_over:
            while True:
                try:
                    self._arrived.receive_nowait().close()
                except trio.WouldBlock, trio.ClosedResourceError:
                    break
        self._sender.close()
        self._arrived.close()
