"""The event loop of the servers that have one thread.

The arguments of a server are its number from 1, its address for clients, and the peer addresses of
all nodes. It keeps its files in the current directory.

Invariant: nothing is sent until `persist` has made the state durable on which it rests.
"""

import json
import selectors
import socket
import sys
import time
from collections.abc import Callable

TICK_S = 0.1
_BACKLOG_BYTES_MAX = 1 << 20
"""Further messages to a peer are dropped while this much is unsent."""


def _address(text: str) -> tuple[str, int]:
    host, _, port = text.rpartition(":")
    return host, int(port)


class Connection:
    """A socket with its buffers. `parse` consumes the complete messages of `received`."""

    def __init__(self, stream: socket.socket, parse: Callable[[Connection], None]) -> None:
        self.stream = stream
        self.parse = parse
        self.received = b""
        self.unsent = b""
        self.is_open = True
        self.is_blocked = False

    def take_lines(self) -> list[bytes]:
        """Consume the complete lines."""
        *lines, self.received = self.received.split(b"\n")
        return lines


class Server:
    """A node. It passes a peer's message of kind K to its method `on_K`."""

    def __init__(self) -> None:
        self.me = int(sys.argv[1])
        self._addresses = dict(enumerate(map(_address, sys.argv[3].split(",")), start=1))
        self.peers = [node for node in self._addresses if node != self.me]
        self.majority = len(self._addresses) // 2 + 1
        self._selector = selectors.DefaultSelector()
        self._links: dict[int, Connection] = {}
        self._writers: dict[Connection, None] = {}

    def parse_requests(self, client: Connection) -> None:
        """Handle the complete requests that a client has sent."""
        raise NotImplementedError

    def tick(self) -> None:
        """Do the periodic work."""
        raise NotImplementedError

    def persist(self) -> None:
        """Finish a batch of events, and make its changes durable."""
        raise NotImplementedError

    def write(self, connection: Connection, data: bytes) -> None:
        """Send bytes after the next `persist`."""
        connection.unsent += data
        self._writers[connection] = None

    def send(self, peer: int, kind: str, *fields: object) -> None:
        """Send a message after the next `persist`. It is lost if the peer is not connected."""
        link = self._links.get(peer)
        if link and link.is_open and len(link.unsent) < _BACKLOG_BYTES_MAX:
            self.write(link, json.dumps([kind, self.me, *fields]).encode() + b"\n")

    def serve(self) -> None:
        """Run until the process is killed."""
        self._listen(self._addresses[self.me], self._parse_messages)
        self._listen(_address(sys.argv[2]), self.parse_requests)
        next_tick = time.monotonic()
        while True:
            for key, events in self._selector.select(max(0, next_tick - time.monotonic())):
                if not isinstance(key.data, Connection):
                    self._accept(*key.data)
                    continue
                if events & selectors.EVENT_WRITE:
                    self._writers[key.data] = None
                if events & selectors.EVENT_READ:
                    self._read(key.data)
            if time.monotonic() >= next_tick:
                next_tick = time.monotonic() + TICK_S
                self._connect()
                self.tick()
            self.persist()
            for connection in self._writers:
                self._flush(connection)
            self._writers.clear()

    def _parse_messages(self, connection: Connection) -> None:
        for line in connection.take_lines():
            kind, *fields = json.loads(line)
            getattr(self, f"on_{kind}")(*fields)

    def _listen(self, address: tuple[str, int], parse: Callable[[Connection], None]) -> None:
        listener = socket.create_server(address, backlog=512)
        listener.setblocking(False)
        self._selector.register(listener, selectors.EVENT_READ, (listener, parse))

    def _watch(self, stream: socket.socket, parse: Callable[[Connection], None]) -> Connection:
        stream.setblocking(False)
        connection = Connection(stream, parse)
        self._selector.register(stream, selectors.EVENT_READ, connection)
        return connection

    def _accept(self, listener: socket.socket, parse: Callable[[Connection], None]) -> None:
        try:
            stream, _ = listener.accept()
        except BlockingIOError, ConnectionError:  # the client has already given up
            return
        self._watch(stream, parse)

    def _connect(self) -> None:
        for peer in self.peers:
            if peer not in self._links or not self._links[peer].is_open:
                stream = socket.socket()
                stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                stream.setblocking(False)
                stream.connect_ex(self._addresses[peer])  # a failure shows in the first read
                self._links[peer] = self._watch(stream, self._parse_messages)

    def _read(self, connection: Connection) -> None:
        try:
            data = connection.stream.recv(1 << 16)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if data:
            connection.received += data
            connection.parse(connection)
        else:
            self._close(connection)

    def _flush(self, connection: Connection) -> None:
        if not connection.is_open:
            return
        try:
            sent = connection.stream.send(connection.unsent)
        except BlockingIOError:
            sent = 0
        except OSError:
            self._close(connection)
            return
        connection.unsent = connection.unsent[sent:]
        if connection.is_blocked != bool(connection.unsent):
            connection.is_blocked = bool(connection.unsent)
            writable = selectors.EVENT_WRITE if connection.is_blocked else 0
            self._selector.modify(connection.stream, selectors.EVENT_READ | writable, connection)

    def _close(self, connection: Connection) -> None:
        connection.is_open = False
        self._selector.unregister(connection.stream)
        connection.stream.close()


def run(kind: type[Server]) -> None:
    """Recover and serve. After an error of the disk, only a restart can tell what is stored."""
    try:
        kind().serve()
    except OSError as error:
        sys.exit(f"stopping: {error}")
