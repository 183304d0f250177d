"""The connections of a server, on which clients and peers send one JSON object per line.

The servers stand for a user's program. They use only the standard library, so they start quickly.
"""

import asyncio  # noqa: TID251 - Trio would slow down every restart
import json
import os
import sys
import traceback
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

RECONNECT_S: Final = 0.1
LINE_BYTES_MAX: Final = 2**26

type Message = dict[str, Any]


class Node(ABC):
    """A server process. Any exception ends it, so it never continues after a disk error."""

    def __init__(self, name: str, peers: list[str], bug: str) -> None:
        self.name, self.peers, self.bug = name, peers, bug
        self.majority = (len(peers) + 1) // 2 + 1
        self._writers: dict[str, asyncio.StreamWriter] = {}

    @classmethod
    def main(cls) -> None:
        """Run until killed. The arguments are NAME HOST:PORT BUG and each PEER=HOST:PORT."""
        name, address, bug, *others = sys.argv[1:]
        peers = dict(other.split("=") for other in others)
        asyncio.run(cls(name, list(peers), bug)._run(address, peers))  # noqa: SLF001

    @abstractmethod
    async def execute(self, request: Message, client: asyncio.StreamReader) -> object:
        """Return the result of a client's request."""

    @abstractmethod
    def receive(self, message: Message) -> None:
        """Handle a message from a node."""

    async def keep_time(self) -> None:
        """Run the node's timers, if it has any."""
        await asyncio.Event().wait()

    def send(self, name: str, kind: str, **fields: object) -> None:
        """Send a message to a node, or drop it if there is no connection."""
        message = {"from": self.name, "kind": kind, **fields}
        if name == self.name:
            asyncio.get_running_loop().call_soon(self._receive_own, message)
        elif name in self._writers:
            _write(self._writers[name], message)

    async def _run(self, address: str, peers: dict[str, str]) -> None:
        host, _, port = address.rpartition(":")
        await asyncio.start_server(self._serve, host, int(port), limit=LINE_BYTES_MAX)
        async with asyncio.TaskGroup() as tasks:
            for peer in peers.items():
                tasks.create_task(self._stay_connected(*peer))
            with exit_on_error():
                await self.keep_time()

    async def _stay_connected(self, name: str, address: str) -> None:
        host, _, port = address.rpartition(":")
        while True:
            with suppress(OSError):
                async with asyncio.timeout(1):
                    reader, self._writers[name] = await asyncio.open_connection(host, port)
                await reader.read()
            if name in self._writers:
                self._writers.pop(name).close()
            await asyncio.sleep(RECONNECT_S)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with exit_on_error(), suppress(ConnectionAbortedError):
            while message := await _read(reader):
                if "from" in message:
                    self.receive(message)
                else:
                    _write(writer, {"result": await self.execute(message, reader)})
        writer.close()

    def _receive_own(self, message: Message) -> None:
        with exit_on_error():
            self.receive(message)


def abort_if_gone(client: asyncio.StreamReader) -> None:
    """Give up the current request if its client has disconnected."""
    if client.at_eof() or client.exception():
        raise ConnectionAbortedError


@contextmanager
def exit_on_error() -> Iterator[None]:
    """End the process at an exception, before any other task can run."""
    try:
        yield
    except Exception:
        traceback.print_exc()
        os._exit(1)


async def _read(reader: asyncio.StreamReader) -> Message | None:
    try:
        line = await reader.readline()
    except OSError:
        return None
    return json.loads(line) if line.endswith(b"\n") else None


def _write(writer: asyncio.StreamWriter, message: Message) -> None:
    if not writer.is_closing():
        writer.write(json.dumps(message).encode() + b"\n")
