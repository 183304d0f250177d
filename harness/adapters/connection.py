"""A blocking connection to a server, and what its errors say about an operation.

Until the first byte of a request is sent, the server has certainly done nothing, and errors are
`Unreachable`. After that the outcome is unknown, unless the server refuses the request: `Declined`.
"""

import os
import select
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Final

import trio

TIMEOUT_S: Final = 5.0
"""The same as gong's default operation timeout."""

_CHUNK_BYTES: Final = 65_536


class Unreachable(ConnectionError):
    """No connection could be made, so nothing was sent and the operation did not take effect."""


class Declined(Exception):
    """The server responded that it did not execute the request and never will."""


def connect(address: str, timeout_s: float = TIMEOUT_S) -> socket.socket:
    """Open a TCP connection with Nagle's algorithm disabled, or raise Unreachable."""
    host, _, port = address.rpartition(":")
    try:
        connected = socket.create_connection((host, int(port)), timeout_s)
    except OSError as error:
        raise Unreachable(f"{address}: {error}") from error
    connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connected


def has_ended(idle: socket.socket) -> bool:
    """Return whether the peer has closed an idle connection.

    Checking this before sending a request avoids an error after the send, which would leave the
    outcome unknown.
    """
    looking = select.poll()
    try:
        looking.register(idle, select.POLLIN)
        # MSG_DONTWAIT alone is not enough: a socket with a timeout would first wait that long for
        # data.
        return bool(looking.poll(0)) and not idle.recv(1, socket.MSG_PEEK)
    except OSError, ValueError:  # ValueError: another thread has closed the socket
        return True


def end(connection: socket.socket) -> None:
    """Close a socket and wake any thread that is blocked on it, which `close` alone does not do."""
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
    connection.close()


class Connection:
    """A byte stream to a server. It connects on first use, and reconnects after it has ended.

    An error while sending or receiving closes the connection, so that a late response is never
    mistaken for the response to the next request.
    """

    def __init__(
        self,
        address: str | Callable[[], str],
        greet: Callable[[Connection], None] | None = None,
        timeout_s: float = TIMEOUT_S,
    ) -> None:
        """`address` may be a function that looks up the server for each new connection."""
        self.address = "" if callable(address) else address
        self._look_up = address if callable(address) else None
        self._greet = greet
        self._timeout_s = timeout_s
        self._socket: socket.socket | None = None
        self._received = bytearray()

    def open(self) -> None:
        """Connect and greet the server if necessary, or raise Unreachable.

        Call this before each request.
        """
        idle = self._socket
        if idle is not None and not has_ended(idle):
            return
        self.close()
        if self._look_up is not None:
            self.address = self._look_up()
        self._socket = connect(self.address, self._timeout_s)
        self._received.clear()
        if self._greet is not None:
            try:
                self._greet(self)
            except (OSError, EOFError, Declined) as error:
                self.close()
                raise Unreachable(f"{self.address}: {error}") from error

    def send(self, data: bytes) -> None:
        """Send all of `data`."""
        with self._using_socket() as connected:
            connected.sendall(data)

    def line(self) -> bytes:
        """Read one line, and return it without its CRLF."""
        while (end_of_line := self._received.find(b"\r\n")) < 0:
            self._receive()
        return self.exactly(end_of_line + 2)[:-2]

    def exactly(self, count: int) -> bytes:
        """Read exactly `count` bytes."""
        while len(self._received) < count:
            self._receive()
        taken = bytes(self._received[:count])
        del self._received[:count]
        return taken

    def rest(self) -> bytes:
        """Read until the server closes the connection."""
        with suppress(EOFError):
            while True:
                self._receive()
        return self.exactly(len(self._received))

    async def exchange_line(self, request: bytes) -> bytes:
        """Like `send` and then `line`, but on Trio. The caller sets the deadline."""
        with self._using_socket() as connected:
            # A socket with a timeout has a non-blocking descriptor, but its own methods would wait.
            while request:
                try:
                    request = request[os.write(connected.fileno(), request) :]
                except BlockingIOError:
                    await trio.lowlevel.wait_writable(connected)
            while b"\r\n" not in self._received:
                await trio.lowlevel.wait_readable(connected)
                with suppress(BlockingIOError):
                    self._keep(os.read(connected.fileno(), _CHUNK_BYTES))
        return self.line()

    def _receive(self) -> None:
        with self._using_socket() as connected:
            self._keep(connected.recv(_CHUNK_BYTES))

    def _keep(self, chunk: bytes) -> None:
        if not chunk:
            raise EOFError(f"{self.address} has closed the connection")
        self._received += chunk

    @contextmanager
    def _using_socket(self) -> Iterator[socket.socket]:
        connected = self._socket  # read once: another thread may close it
        if connected is None:
            raise ConnectionError(f"the connection to {self.address} is closed")
        try:
            yield connected
        except OSError, EOFError, trio.Cancelled:
            self.close()
            raise

    def close(self) -> None:
        """End the connection, from any thread. The next request opens a new one."""
        connected, self._socket = self._socket, None
        if connected is not None:
            end(connected)
