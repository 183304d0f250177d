"""A minimal client for request-reply over the NATS text protocol.

> HPUB subject inbox 12 17          a request: its reply subject, headers and body
< HMSG inbox 1 30 35                the reply
"""

import json
from collections.abc import Sequence
from itertools import count
from typing import Final, NamedTuple
from uuid import uuid4

from gong.harness.adapters.connection import Connection, Declined, Unreachable

_CONNECT: Final = {"verbose": False, "headers": True, "no_responders": True, "lang": "gong"}


class Message(NamedTuple):
    """A reply: its header lines, the first of which may carry a status, and its body."""

    headers: Sequence[str]
    body: bytes

    @property
    def status(self) -> str:
        """The status code, such as `404` or `503`, or "" if there is none."""
        return self.headers[0].partition(" ")[2][:3] if self.headers else ""

    def header(self, name: str) -> str | None:
        """Return the value of a header, or None."""
        for line in self.headers:
            if line.startswith(f"{name}: "):
                return line.partition(": ")[2]
        return None


class Asker:
    """Sends one request at a time."""

    def __init__(self, address: str) -> None:
        self._connection = Connection(address, self._greet)
        self._inbox = f"_INBOX.{uuid4().hex}"
        self._numbers = count(1)

    def ask(self, subject: str, body: bytes = b"", *headers: str) -> Message:
        """Publish a request and return the reply. Raise Unreachable if there are no responders."""
        self._connection.open()
        inbox = f"{self._inbox}.{next(self._numbers)}"
        head = "".join(f"{line}\r\n" for line in ("NATS/1.0", *headers, "")).encode()
        sizes = f"{len(head)} {len(head) + len(body)}"
        self._connection.send(
            b"HPUB %b %b %b\r\n" % (subject.encode(), inbox.encode(), sizes.encode())
            + head
            + body
            + b"\r\n"
        )
        reply = self._reply(inbox)
        if reply.status == "503":
            raise Unreachable(f"there are no responders for {subject}")
        return reply

    def close(self) -> None:
        """End the connection."""
        self._connection.close()

    def _greet(self, connection: Connection) -> None:
        """Connect and subscribe to replies. Any error arrives before the reply to the ping."""
        options = json.dumps(_CONNECT)
        connection.send(f"CONNECT {options}\r\nSUB {self._inbox}.* 1\r\nPING\r\n".encode())
        while (line := connection.line()) != b"PONG":
            if line.startswith(b"-ERR"):
                raise Declined(line.decode())

    def _reply(self, inbox: str) -> Message:
        while True:
            line = self._connection.line()
            kind, _, rest = line.decode().partition(" ")
            match kind.upper():
                case "MSG" | "HMSG":
                    words = rest.split()
                    head_size = int(words[-2]) if kind == "HMSG" else 0
                    message = self._connection.exactly(int(words[-1]) + 2)[:-2]
                    if words[0] == inbox:
                        headers = message[:head_size].decode().splitlines()
                        return Message(headers, message[head_size:])
                case "PING":
                    self._connection.send(b"PONG\r\n")
                case "-ERR":
                    raise ConnectionError(rest)
                case _:
                    pass  # INFO arrives whenever a server joins
