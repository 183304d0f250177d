"""Count the messages of a run as Maelstrom does, and store them for the message diagram.

`messages.jsonl` has one `Entry` for each message, written when the message arrives or is lost.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, BinaryIO, Final

import msgspec

JOURNAL: Final = "messages.jsonl"
FILE_BYTES_MAX: Final = 50_000_000
"""The size at which the file stops growing. Later messages are only counted."""
BODY_BYTES_MAX: Final = 500
"""A longer body is stored as a string that holds its beginning. Nodes often gossip their whole
state, which would make the size of the file quadratic."""
_BUFFER_BYTES: Final = 64 * 1024


class Message(msgspec.Struct):
    """A message of Maelstrom's protocol."""

    src: str
    dest: str
    body: msgspec.Raw
    id: Any = None
    """The number that the network gives the message. It replaces any `id` that the sender set."""

    @property
    def involves_client(self) -> bool:
        """Whether the message claims to be from a client, or is addressed to one."""
        return is_client(self.src) or is_client(self.dest)


class Entry(msgspec.Struct):
    """A message and its fate. Times are nanoseconds on the clock of the history."""

    id: int
    sent: int
    arrived: int | None
    """The time of delivery, or None if the message was lost."""
    by: str
    """The actual sender. It differs from `src` if a node has forwarded a request unchanged."""
    src: str
    dest: str
    type: str
    body: msgspec.Raw


class Heading(msgspec.Struct):
    """The fields of a body that mean the same in every protocol."""

    type: str = ""
    in_reply_to: Any = None


_decode_heading = msgspec.json.Decoder(Heading).decode


@dataclass(slots=True)
class _Counts:
    sent: int = 0
    received: int = 0


@dataclass(frozen=True, slots=True)
class Traffic:
    """The counts of all messages."""

    clients: _Counts = field(default_factory=_Counts)
    servers: _Counts = field(default_factory=_Counts)

    def statistics(self, operations: int) -> dict[str, dict[str, Any]]:
        """Return the counts for all messages, for those of clients, and for those of servers."""
        clients, servers = self.clients, self.servers
        both = _Counts(clients.sent + servers.sent, clients.received + servers.received)
        return {
            name: {
                "sent": counts.sent,
                "received": counts.received,
                "per_operation": round(counts.sent / operations, 3) if operations else None,
            }
            for name, counts in (("all", both), ("clients", clients), ("servers", servers))
        }


class Sent(msgspec.Struct, frozen=True):
    """A message in flight."""

    id: int
    time: int
    by: str
    message: Message
    counts: _Counts
    heading: Heading
    involves_client: bool


def is_client(name: str) -> bool:
    """Return whether a name has the form of a client's: c0, c1 and so on."""
    return name[:1] == "c" and name[1:].isdecimal()


class Journal:
    """The record of all messages. Messages to and from services count as those of servers."""

    def __init__(
        self,
        *,
        log_sent: Callable[[str], None] | None = None,
        log_received: Callable[[str], None] | None = None,
    ) -> None:
        self._file: BinaryIO | None = None
        self._room = FILE_BYTES_MAX
        self._log_sent = log_sent
        self._log_received = log_received
        self.traffic: Final = Traffic()
        self._clients, self._servers = self.traffic.clients, self.traffic.servers

    @contextmanager
    def storing(self, path: Path) -> Iterator[None]:
        """Store the messages in a file for the duration of the block."""
        with path.open("wb", buffering=_BUFFER_BYTES) as file:
            self._file = file
            try:
                yield
            finally:
                self._file = None

    def send(self, message: Message, by: str) -> Sent:
        """Note that a node, client or service has sent a message, and give the message its `id`."""
        number = message.id = self._clients.sent + self._servers.sent
        counts = self._clients if (involves_client := message.involves_client) else self._servers
        counts.sent += 1
        if self._log_sent is not None:
            self._log_sent(f"send {_text(message)}")
        heading = heading_of(message.body)
        return Sent(number, time.monotonic_ns(), by, message, counts, heading, involves_client)

    def end(self, sent: Sent, *, has_arrived: bool) -> None:
        """Note that a message has arrived or has been lost."""
        message = sent.message
        if has_arrived:
            sent.counts.received += 1
            if self._log_received is not None:
                self._log_received(f"recv {_text(message)}")
        if self._file is None or self._room <= 0:
            return
        arrived = time.monotonic_ns() if has_arrived else None
        kind, body = sent.heading.type, _shortened(message.body)
        entry = Entry(sent.id, sent.time, arrived, sent.by, message.src, message.dest, kind, body)
        self._room -= self._file.write(msgspec.json.encode(entry) + b"\n")


def read_journal(path: Path) -> Iterator[Entry]:
    """Yield the entries of a journal file."""
    decode = msgspec.json.Decoder(Entry).decode
    with path.open("rb") as file:
        yield from map(decode, file)


def heading_of(body: msgspec.Raw) -> Heading:
    """Return the heading of a body, which is empty if the body has none."""
    try:
        return _decode_heading(body)
    except msgspec.ValidationError, UnicodeDecodeError:
        return Heading()  # nodes may send each other bodies of any form


def _shortened(body: msgspec.Raw) -> msgspec.Raw:
    if len(body) <= BODY_BYTES_MAX:
        return body
    beginning = bytes(memoryview(body)[:BODY_BYTES_MAX]).decode(errors="ignore")
    return msgspec.Raw(msgspec.json.encode(f"{beginning}… ({len(body):,} bytes)"))


def _text(message: Message) -> str:
    return msgspec.json.encode(message).decode(errors="replace")
