"""Record the calls between the services of an application, so that a failure can be explained.

The calls stay in memory until the run ends, because system calls are costly in virtual time.
"""

import time
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from string import ascii_letters, digits
from typing import Final

import msgspec

from gong.harness.cluster.calls.names import ENCRYPTED, Name
from gong.harness.cluster.calls.texts import Reader
from gong.harness.files.stored_json import read_json
from gong.harness.formatting.secret_values import Secrets

CALLS_FILE: Final = "calls.json"
CLIENT: Final = "client"
"""The caller of the load's requests."""
EXCHANGES_MAX: Final = 50_000
SENT_BYTES_MAX: Final = 2048
"""So much is kept of each request and of each response."""
_FILE_BYTES_MAX: Final = 16 << 20
_GOODBYES: Final = (b"X\0\0\0\4", b"\1\0\0\0\1")
"""PostgreSQL's Terminate and MySQL's COM_QUIT, with which a client closes its connection."""
_ONE_WAY: Final = ("basic.ack", "basic.nack", "basic.reject", "basic.publish")
"""AMQP's asynchronous methods. A publisher gets a response only if it has asked for confirms."""


class Exchange(msgspec.Struct, kw_only=True, omit_defaults=True, eq=False):
    """A request and its response. The times are those of the proxy, on the history's clock."""

    caller: str
    callee: str
    connection: int
    kind: int
    """Requests that differ only in their data have the same kind."""
    start: int
    request: str
    """It is empty if the callee has spoken unasked."""
    end: int | None = None
    """When the callee responded, if it did."""
    status: str = ""
    response: str = ""
    held: tuple[int, int] | None = None
    """The period in which a fault held back the request or the response."""
    is_lost: bool = False
    """Whether the connection ended while the response was held back."""
    is_one_way: bool = False
    """Whether the protocol owes the request no response."""


class StoredCalls(msgspec.Struct):
    """The contents of `calls.json`."""

    calls: list[Exchange]
    is_complete: bool = True


@dataclass(slots=True)
class Entry:
    """An exchange whose bytes have not been decoded yet."""

    link: tuple[int, int]
    connection: int
    name: Name
    sent: bytearray
    received: bytearray = field(default_factory=bytearray)
    start: int = field(default_factory=time.monotonic_ns)
    end: int | None = None
    held: tuple[int, int] | None = None
    is_lost: bool = False


class Journal:
    """The first `EXCHANGES_MAX` calls of a run."""

    def __init__(self, secrets: Secrets | None = None) -> None:
        self._secrets = secrets or Secrets()
        self._entries: list[Entry] = []
        self.is_complete = True
        """Once this is false, no further calls are kept."""

    def add(self, entry: Entry) -> None:
        """Keep an entry, which the caller goes on to complete."""
        self.is_complete &= len(self._entries) < EXCHANGES_MAX
        if self.is_complete:
            self._entries.append(entry)

    def write(self, run: Path, names: Sequence[str]) -> None:
        """Store the calls in a run directory. `names` are those of the network's ends."""
        readers, calls, size = defaultdict[int, Reader](Reader), [], 0
        kinds: dict[str, int] = {}
        is_complete = self.is_complete
        # The calls that gong decrypts are added at once, and the others in batches.
        for each in sorted(self._entries, key=lambda entry: entry.start):
            if bytes(each.sent) in _GOODBYES and not each.held:
                continue
            # A secret may have been split between two chunks.
            sent, received = (self._kept(bytes(data)) for data in (each.sent, each.received))
            request, status, response = (
                (ENCRYPTED, "", "")
                if each.name.words == ENCRYPTED
                else readers[each.connection].read(sent, received)
            )
            exchange = Exchange(
                caller=names[each.link[0]],
                callee=names[each.link[1]],
                connection=each.connection,
                kind=kinds.setdefault(each.name.words, len(kinds)),
                start=each.start,
                request=request if each.sent else "",
                end=each.end,
                status=status,
                response=response,
                held=each.held,
                is_lost=each.is_lost,
                is_one_way=request.startswith(_ONE_WAY),
            )
            if (size := size + len(msgspec.json.encode(exchange))) > _FILE_BYTES_MAX:
                is_complete = False
                break
            calls.append(exchange)
        (run / CALLS_FILE).write_bytes(msgspec.json.encode(StoredCalls(calls, is_complete)))

    def _kept(self, data: bytes) -> bytes:
        """Mask the secrets, and drop a truncated last word, because a cut "71" would match the ID 7."""
        masked = self._secrets.masked(data)
        is_cut = len(data) >= SENT_BYTES_MAX
        return masked.rstrip(f"{ascii_letters}{digits}".encode()) if is_cut else masked


def read_calls(run: Path) -> StoredCalls | None:
    """Return the calls of a run, or None if it has recorded none. Raises InputError."""
    path = run / CALLS_FILE
    return read_json(path, StoredCalls, expected="the calls of a run") if path.exists() else None
