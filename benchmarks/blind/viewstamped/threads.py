"""The threads of a node: one for each connection, one that sends to each peer, and a timer.

The arguments of a server are its number from 1, its addresses for clients and for peers, and the
peer addresses of the other nodes in order. It keeps its files in the current directory.

Invariant: a step holds the lock, and its output leaves only when its changes are durable.
"""

import json
import os
import socket
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from queue import Empty, SimpleQueue
from threading import Lock, Thread  # noqa: TID251

from benchmarks.blind.viewstamped.storage import Command

TICK_S = 0.1
_PEER_TIMEOUT_S = 1.0
_UNSENT_MAX = 1000
"""Further messages to a peer are dropped while this many are unsent."""

Reply = Callable[[str, str], None]
"""Takes "ok" and the key's value before the command, or "refused" or "unknown" and a reason."""


def _address(text: str) -> tuple[str, int]:
    host, _, port = text.rpartition(":")
    return host, int(port)


def start(function: Callable[..., None], *arguments: object) -> None:
    """Start a thread that ends with the process at the latest."""
    Thread(target=function, args=arguments, daemon=True).start()


@contextmanager
def stopping_on_disk_error() -> Iterator[None]:
    """End the process after an error of the disk, because only a restart can tell what is stored."""
    try:
        yield
    except OSError as error:
        print(f"stopping: {error}")
        os._exit(1)


def _send_messages(address: tuple[str, int], unsent: SimpleQueue[bytes]) -> None:
    """Send each message at most once, and connect again after any failure."""
    while True:
        message = unsent.get()
        with suppress(OSError), socket.create_connection(address, _PEER_TIMEOUT_S) as stream:
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                stream.sendall(message)
                message = unsent.get()
        while not unsent.empty():
            unsent.get()


def _lines(stream: socket.socket) -> Iterator[bytes]:
    """Yield the complete lines until the connection ends, and close it."""
    with suppress(OSError), stream, stream.makefile("rb") as lines:
        yield from (line for line in lines if line.endswith(b"\n"))


def _accept(listener: socket.socket, serve: Callable[[socket.socket], None]) -> None:
    while True:
        with suppress(ConnectionError):  # the other end has already given up
            start(serve, listener.accept()[0])


class Node:
    """The input and output of a replica. The methods that it overrides run within a step."""

    def __init__(self) -> None:
        self.me = int(sys.argv[1])
        self.nodes = range(1, len(sys.argv[4:]) + 2)
        self.peers = [node for node in self.nodes if node != self.me]
        self.majority = len(self.nodes) // 2 + 1
        self._lock = Lock()
        self._unsent = {peer: SimpleQueue[bytes]() for peer in self.peers}
        self._output: list[Callable[[], None]] = []

    def submit(self, command: Command, reply: Reply) -> float:
        """Handle a client's request, and return how many seconds to wait for the reply."""
        raise NotImplementedError

    def receive(self, kind: str, sender: int, view: int, *fields: object) -> None:
        """Handle a peer's message."""
        raise NotImplementedError

    def tick(self) -> None:
        """Do the periodic work."""
        raise NotImplementedError

    def persist(self) -> None:
        """Make the changes of this step durable."""
        raise NotImplementedError

    @contextmanager
    def step(self) -> Iterator[None]:
        """Hold the lock for some changes, make them durable, and release their output."""
        with self._lock, stopping_on_disk_error():
            yield
            self.persist()
            for release in self._output:
                release()
            self._output.clear()

    def transmit(self, peer: int, message: list[object]) -> None:
        """Send a message at the end of this step. It may be lost."""
        if self._unsent[peer].qsize() < _UNSENT_MAX:
            line = json.dumps(message).encode() + b"\n"
            self._output.append(partial(self._unsent[peer].put, line))

    def serve(self) -> None:
        """Run until the process is killed."""
        for peer, address in zip(self.peers, sys.argv[4:], strict=True):
            start(_send_messages, _address(address), self._unsent[peer])
        start(_accept, socket.create_server(_address(sys.argv[3])), self._serve_peer)
        start(_accept, socket.create_server(_address(sys.argv[2])), self._serve_client)
        while True:
            with self.step():
                self.tick()
            time.sleep(TICK_S)

    def _serve_peer(self, stream: socket.socket) -> None:
        for line in _lines(stream):
            with self.step():
                self.receive(*json.loads(line))

    def _serve_client(self, stream: socket.socket) -> None:
        for line in _lines(stream):
            response = self._call(json.loads(line))
            with suppress(OSError):  # the next read fails too
                stream.sendall(json.dumps(response).encode() + b"\n")

    def _call(self, command: Command) -> tuple[str, str]:
        responses = SimpleQueue[tuple[str, str]]()

        def reply(status: str, text: str) -> None:
            self._output.append(partial(responses.put, (status, text)))

        with self.step():
            timeout_s = self.submit(command, reply)
        try:
            return responses.get(timeout=timeout_s)
        except Empty:
            return "unknown", "timeout"
