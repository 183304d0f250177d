"""The replicated state of the embedded log: its entries by index, with each request once.

A request can be chosen twice if its proposer could not know about the first time. It counts only
once, and the second index holds nothing. All replicas see the same indexes in the same order, so
they agree on which is the duplicate.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Annotated, Any, Final

import msgspec

from gong.node.errors import MalformedFrame
from gong.node.state_machine.digest import sum_of
from gong.node.state_machine.sessions import SessionedStateMachine, Told
from gong.node.state_machine.snapshot import PIECE_BYTES
from gong.node.types import Command, Configuration, Natural, Query, WireStruct
from gong.node.wire.messages import Executed

ENTRIES_KEPT: Final = 100_000
"""How many entries keep their names, to detect duplicates. Values are kept while they fit."""

BYTES_KEPT: Final = 64 * 1024 * 1024
"""The total size of the values that are kept. The oldest values are discarded first."""


class Asked(WireStruct, frozen=True):
    """The body of a command: some values under one name."""

    request: str
    values: tuple[bytes, ...]


class LogEntry(WireStruct, frozen=True):
    """The values that were chosen at one index of the log."""

    index: Annotated[int, Natural]
    request: str
    """The name of the request. No other entry has the same name."""
    values: tuple[bytes, ...]

    @property
    def value(self) -> bytes:
        """The entry's value, or its first value if it was proposed with several."""
        return self.values[0]


_ENTRY: Final = msgspec.msgpack.Decoder(list[LogEntry])
_ASKED: Final = msgspec.msgpack.Decoder(Asked)
_encode: Final = msgspec.msgpack.Encoder().encode


def body_of(request: str, values: tuple[bytes, ...]) -> bytes:
    """Encode the body of a command."""
    return _encode(Asked(request, values))


def asked_in(command: Command) -> Asked:
    """Decode the body of a command, which is valid because it came from a replica of this log."""
    return _ASKED.decode(command.body)


def entry_at(index: int, commands: tuple[Command, ...]) -> LogEntry | None:
    """Return the entry that `commands` put at `index`, or None for a no-op."""
    if not commands:
        return None
    asked = asked_in(commands[0])
    return LogEntry(index, asked.request, asked.values)


class Entries:
    """Implements `gong.node.state_machine.interface.StateMachine`."""

    def __init__(self) -> None:
        self._clear()

    def _clear(self) -> None:
        self.by_index: dict[int, LogEntry] = {}
        """The most recent entries in ascending order. Indexes without a value are omitted."""
        self._indexes: deque[int] = deque()
        """The keys of `by_index`. A dictionary finds its first key only by skipping all deleted ones."""
        self.by_request: dict[str, int] = {}
        self.emptied_upto = 0
        """Entries up to this index have lost their values. The oldest have also lost their
        names.
        """
        self._sizes: deque[tuple[int, int]] = deque()
        """The index and size in bytes of each entry that still has its values."""
        self._size = 0
        self._digest = 0

    def add(self, index: int, asked: Asked) -> LogEntry | None:
        """Add the next chosen request and return its entry, or return None if it is a duplicate."""
        if asked.request in self.by_request:
            return None
        entry = LogEntry(index, asked.request, asked.values)
        self.by_index[index] = entry
        self._indexes.append(index)
        self._digest += sum_of([entry])
        self.by_request[asked.request] = index
        self._sizes.append((index, sum(map(len, asked.values))))
        self._size += self._sizes[-1][1]
        while self._size > BYTES_KEPT and len(self._sizes) > 1:
            self._empty()
        if len(self.by_index) > ENTRIES_KEPT:
            oldest = self._indexes.popleft()
            if oldest > self.emptied_upto:
                self._empty()
            dropped = self.by_index.pop(oldest)
            self._digest -= sum_of([dropped])
            del self.by_request[dropped.request]
        return entry

    def _empty(self) -> None:
        """Discard the oldest values. Their name is kept so that a retry creates no second entry."""
        index, size = self._sizes.popleft()
        self._size -= size
        full = self.by_index[index]
        empty = self.by_index[index] = LogEntry(index, full.request, ())
        self._digest += sum_of([empty]) - sum_of([full])
        self.emptied_upto = index

    def execute(self, body: bytes) -> bytes:
        """Never called: `LogMachine` uses `add`, which takes the index."""
        raise AssertionError(body)

    def query(self, body: bytes) -> bytes:
        """Return an empty result. The log has no queries."""
        return b""

    def digest(self) -> int:
        """Return the state digest, which is the sum of the hashes of all entries."""
        return self._digest

    def capture(self) -> tuple[int, tuple[LogEntry, ...]]:
        """Return a shallow copy of the state."""
        return self.emptied_upto, tuple(self.by_index.values())

    def encode(self, captured: tuple[int, tuple[LogEntry, ...]]) -> Iterator[bytes]:
        """Encode the entries in order, after a nameless entry that holds `emptied_upto`."""
        emptied_upto, entries = captured
        some, size = [LogEntry(emptied_upto, "", ())], 0
        for entry in entries:
            some.append(entry)
            size += 32 + sum(map(len, entry.values))
            if size >= PIECE_BYTES:
                yield _encode(some)
                some, size = [], 0
        if some:
            yield _encode(some)

    def decode(self, pieces: Iterable[bytes]) -> Iterator[list[LogEntry]]:
        """Decode the pieces that `encode` produced."""
        for piece in pieces:
            try:
                yield _ENTRY.decode(piece)
            except (msgspec.DecodeError, ValueError) as why:
                raise MalformedFrame(f"cannot decode the log entries in a snapshot: {why}") from why

    def restore(self, parts: Iterable[list[LogEntry]]) -> None:
        """Replace the state with what `decode` has read."""
        self._clear()
        for entry in (entry for part in parts for entry in part):
            if not entry.request:
                self.emptied_upto = entry.index
                continue
            self.by_index[entry.index] = entry
            self._indexes.append(entry.index)
            self.by_request[entry.request] = entry.index
            if entry.values:
                self._sizes.append((entry.index, sum(map(len, entry.values))))
                self._size += self._sizes[-1][1]
        self._digest = sum_of(self.by_index.values())


class LogMachine(SessionedStateMachine):
    """Executes the slots of the log, without sessions. A slot is an index and holds one request."""

    def __init__(
        self,
        inner: Any = None,  # noqa: ANN401 - the store of keys, not needed
        *,
        on_moved: Callable[[], None] = lambda: None,
        on_settled: Callable[[str], None] = lambda _name: None,
        on_read: Callable[[int, int], None] = lambda _number, _upto: None,
        **named: Any,  # noqa: ANN401 - as its parent
    ) -> None:
        self.entries: Final = Entries()
        super().__init__(self.entries, **named)
        self._on_moved = on_moved
        """Called when more slots have been executed."""
        self._on_settled = on_settled
        """Called with the name of a request once it is among the entries."""
        self._on_read = on_read
        """Called with the number of a query and the last executed slot when the query is
        answered.
        """

    def execute_and_tell(
        self,
        slot: int,
        commands: tuple[Command, ...],
        tell: Callable[[Told], None],
        configuration: Configuration | None = None,
        name: int | None = None,
    ) -> None:
        """Take in what was chosen in the next slot."""
        self._begin_slot(slot, commands, configuration)
        for command in commands:
            asked = asked_in(command)
            self.entries.add(slot, asked)
            self._on_settled(asked.request)
            tell(Executed(command.client, command.number, b""))
        self._on_moved()

    def read(self, query: Query) -> Executed:
        """Report the last executed slot, which covers everything chosen before the query began."""
        self._on_read(query.number, self.executed_upto)
        return super().read(query)

    def restore(self, state: Any) -> None:  # noqa: ANN401 - as its parent
        """Replace the state with a snapshot from another replica."""
        super().restore(state)
        for name in self.entries.by_request:
            self._on_settled(name)
        self._on_moved()
