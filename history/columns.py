"""Store a history as columns: arrays of plain numbers, with one entry per operation in file order.

The native readers produce only columns, because creating a Python object for each operation would
cost more than checking it. `OperationsView` creates the objects on demand, and otherwise behaves
like a list of `Operation`. The arrays are not numpy's, whose import would slow down every check.

A JSON value is encoded as a 64-bit *word*, whose two lowest bits give its kind:

    00  null (0), true (4), false (8), absent (12)
    01  an integer
    10  a *text*: a string, list or object, stored once as JSON; the other bits are its index
    11  a pair, such as the argument of a cas; the other bits are its index

Equal words are equal values. Different words are different values, with two exceptions that are not
deduplicated: pairs, and texts that contain an object, whose members may come in any order.
"""

from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import compress, islice, repeat
from operator import itemgetter
from sys import intern
from typing import Any, Final, Literal, cast, overload

import msgspec

from gong.history.operation import Operation, Outcome
lazy from gong.history import _native
lazy from gong.history.event import Stamp, Value
lazy from gong.history.positions import position

NULL: Final = 0
TRUE: Final = 4
FALSE: Final = 8
ABSENT: Final = 12
NUMBER: Final = 1
TEXT: Final = 2
PAIR: Final = 3

OUTCOMES: Final = (Outcome.OK, Outcome.FAILED, Outcome.UNKNOWN)
"""Indexed by the number in the outcome column."""

NOWHERE: Final = -1
"""The position or rank of a missing return, and the line of an operation that is not from a file."""

NO_NUMBER: Final = -(2**63)
"""The time of a missing return, and the seq of an operation that has none."""

type Field = Literal[
    "index", "process", "f", "key", "value", "output", "outcome", "call", "return_", "call_time",
    "return_time", "session", "pycall",
]  # fmt: skip
"""The fields of an `Operation` that `Columns.field` decodes."""

_BATCH_MIN: Final = 16
_BATCH_MAX: Final = 1024
"""A view creates selected operations in growing batches, because a caller may need only the first few."""

_WANTED: Final = {one: bytes(one in (None, o) for o in OUTCOMES) for one in (None, *OUTCOMES)}
_CONSTANTS: Final = {NULL: None, TRUE: True, FALSE: False, ABSENT: None}


class Columns:
    """The columns of one history, with methods that decode their words."""

    def __init__(self, native: _native.Columns) -> None:
        self.native: Final = native
        """The arrays; they live as long as any view of them."""
        self.operation_class: type[Operation] = Operation
        self.readings: Any = None
        """If the operations have two readings, each gets these and its row; see `split_operations`."""
        self._texts: dict[int, Value] = {}

    def __len__(self) -> int:
        return len(self.native)

    @cached_property
    def ranks(self) -> tuple[memoryview, memoryview]:
        """The ranks of calls and returns, as in `Operation`; a missing return is `NOWHERE`."""
        return self.native.ranks()

    @cached_property
    def points(self) -> tuple[memoryview, memoryview, int]:
        """Distinct numbers for calls and returns, in rank order, and an upper bound on them.

        If no two events have the same time, their positions in the file serve, at no cost.
        """
        native = self.native
        if len(native.call_position) == len(native) and not native.has_ties:
            return native.call_position, native.return_position, native.position_count
        calls, returns = self.ranks
        return calls, returns, 2 * len(native)

    @cached_property
    def succeeded(self) -> set[str]:
        """The names of the operations of which at least one has the outcome OK."""
        native, is_ok = self.native, _WANTED[Outcome.OK].ljust(256, b"\0")
        numbers = bytes(compress(bytes(native.f), bytes(native.outcome).translate(is_ok)))
        return {name for number, name in enumerate(native.names) if number in numbers}

    @cached_property
    def text_bytes(self) -> bytes:
        """All texts, concatenated."""
        return self.native.text_bytes

    # Creating a view of a native array takes longer than decoding a value, so these two are kept.

    @cached_property
    def _pairs(self) -> memoryview[int]:
        return self.native.pairs

    @cached_property
    def _text_ends(self) -> memoryview[int]:
        return self.native.text_ends

    def value(self, word: int) -> Value:
        """Decode a word. Equal lists may be returned as the same object."""
        kind, number = word & 3, word >> 2
        if kind == NUMBER:
            return number
        if kind == TEXT:
            if number not in self._texts:
                self._texts[number] = self._decoded(number)
            return self._texts[number]
        if kind == PAIR:
            pairs = self._pairs
            return [self.value(pairs[2 * number]), self.value(pairs[2 * number + 1])]
        return _CONSTANTS[word]

    def uncached_value(self, word: int) -> Value:
        """Like `value`, but do not keep a decoded text, so that one pass needs little memory."""
        return self._decoded(word >> 2) if word & 3 == TEXT else self.value(word)

    def word(self, value: Value) -> int | None:
        """Return the word for a scalar, or `None` if no operation of this history can have it."""
        if value is None or isinstance(value, bool):
            return {None: NULL, True: TRUE, False: FALSE}[value]
        if isinstance(value, int):
            return value << 2 | NUMBER if abs(value) < 10**18 else None
        if isinstance(value, str):
            wanted, begin = msgspec.json.encode(value), 0
            for number, end in enumerate(self.native.text_ends):
                if end - begin == len(wanted) and self.text_bytes[begin:end] == wanted:
                    return number << 2 | TEXT
                begin = end
        return None

    def of(self, names: Container[str], column: Iterable[int]) -> Iterator[int]:
        """Return the entries of a column that belong to operations with one of these names."""
        is_named = self._bytes_of(names).ljust(256, b"\0")
        return compress(column, bytes(self.native.f).translate(is_named))

    def words(
        self, column: memoryview[int], names: Container[str], outcome: Outcome | None = None
    ) -> set[int]:
        """Return the distinct words that operations with one of these names have in `column`.

        `column` may be a prefix of a column. If `outcome` is given, only operations with that
        outcome count.
        """
        return self.native.words(column, self._bytes_of(names), _WANTED[outcome])

    def find(
        self,
        words: Iterable[int],
        column: memoryview[int],
        names: Container[str],
        outcome: Outcome | None = None,
    ) -> list[int]:
        """Return the indices of the operations that have one of `words` in `column`.

        `names` and `outcome` select operations as they do for the method `words`.
        """
        return self.native.find(column, self._bytes_of(names), _WANTED[outcome], list(words))

    def answers(self, names: Container[str]) -> set[int]:
        """Return the distinct outputs, as words, of the OK operations with one of these names."""
        return self.words(self.native.output, names, Outcome.OK)

    def _bytes_of(self, names: Container[str]) -> bytes:
        return bytes([name in names for name in self.native.names])

    def line(self, index: int) -> int | None:
        """The `line` of one operation."""
        line, columns = self.native.line[index], self.native.column
        return None if line == NOWHERE else position(line, 0 if columns is None else columns[index])

    def times(self, column: memoryview[int]) -> Sequence[int | float]:
        """Decode a column of times. Entries at which the column holds `NO_NUMBER` are meaningless."""
        return column.cast("B").cast("d") if self.native.has_real_times else column

    def operation(self, index: int) -> Operation:
        """Create a new `Operation` for one index."""
        (operation,) = self.operations(index, index + 1)
        return operation

    def operations(self, begin: int, end: int) -> Iterator[Operation]:
        """Create the operations from index `begin` up to, but not including, `end`."""
        return self._operations(range(begin, end), itemgetter(slice(begin, end)))

    def operations_at(self, indices: Sequence[int]) -> Iterator[Operation]:
        """Create the operations with these indices."""
        return self._operations(indices, lambda column: map(column.__getitem__, indices))

    def field(self, name: Field, begin: int, end: int) -> Iterable[Any]:
        """Return one field of the operations from `begin` up to `end`, without creating them."""
        native, rows = self.native, slice(begin, end)
        match name:
            case "index":
                return range(begin, end)
            case "f":
                return map([*map(intern, native.names)].__getitem__, native.f[rows])
            case "outcome":
                return map(OUTCOMES.__getitem__, native.outcome[rows])
            case "call":
                return self.ranks[0][rows]
            case "return_":
                return (None if rank == NOWHERE else rank for rank in self.ranks[1][rows])
            case "call_time":
                return self.times(native.call_time)[rows]
            case "return_time":
                stored = native.return_time[rows]
                pairs = zip(stored, self.times(stored), strict=True)
                return (None if word == NO_NUMBER else time for word, time in pairs)
            case _:
                column = None if name == "pycall" else getattr(native, name)
                return repeat(None, end - begin) if column is None else self._values(column[rows])

    def _values(self, words: Iterable[int]) -> Iterator[Value]:
        """Like `value` for each word, but a number or a constant costs no call."""
        value = self.value
        return (
            word >> 2 if word & 3 == NUMBER else value(word) if word & 3 else _CONSTANTS[word]
            for word in words
        )

    def _operations(
        self, indices: Sequence[int], select: Callable[[Sequence[Any]], Iterable[Any]]
    ) -> Iterator[Operation]:
        native = self.native
        names = [intern(name) for name in native.names]
        calls, returns = self.ranks

        def words(column: memoryview[int] | None, default: int) -> Iterable[int]:
            return repeat(default) if column is None else select(column)

        def values(column: memoryview[int] | None) -> Iterable[Value]:
            return repeat(None) if column is None else self._values(select(column))

        rows = zip(
            indices,
            values(native.process),
            select(native.f),
            values(native.key),
            values(native.value),
            values(native.output),
            select(native.outcome),
            select(calls),
            select(returns),
            select(self.times(native.call_time)),
            select(self.times(native.return_time)),
            select(native.return_time),
            values(native.session),
            words(native.seq, NO_NUMBER),
            values(native.node),
            values(native.error),
            words(native.stamp, NULL),
            select(native.line),
            words(native.column, 0),
            self._further_fields(indices),
            strict=False,
        )
        for (
            index, process, f, key, argument, output, outcome, call, return_, call_time,
            return_time, stored_time, session, seq, node, error, stamp, line, column, further,
        ) in rows:  # fmt: skip
            yield self.operation_class(
                index=index,
                process=process,
                f=names[f],
                key=key,
                value=argument,
                output=output,
                outcome=OUTCOMES[outcome],
                call=call,
                return_=None if return_ == NOWHERE else return_,
                call_time=call_time,
                return_time=None if stored_time == NO_NUMBER else return_time,
                session=session,
                seq=None if seq == NO_NUMBER else seq,
                node=node,
                error=error,
                stamp=None if stamp == NULL else self._stamp(stamp),
                line=None if line == NOWHERE else position(line, column) if column else line,
                **further,
            )

    def _further_fields(self, indices: Sequence[int]) -> Iterable[dict[str, Any]]:
        if self.readings is None:
            return repeat({})
        return ({"readings": self.readings, "row": index} for index in indices)

    def _stamp(self, word: int) -> Stamp:
        shard, number = self.value(word)
        return shard, number

    def _decoded(self, number: int) -> Value:
        ends = self._text_ends
        begin = ends[number - 1] if number else 0
        return self._decode(self.text_bytes[begin : ends[number]])

    def _decode(self, text: bytes) -> Value:
        found: Any = msgspec.json.decode(text)
        return intern(found) if type(found) is str else found


class OperationsView(Sequence[Operation]):
    """A sequence that creates operations on demand, and caches them after one full iteration."""

    def __init__(self, columns: Columns) -> None:
        self.columns: Final = columns
        self.fields: Final[dict[Field, list[Any]]] = {}
        """The fields of the first operations, as far as they have been decoded for earlier readers."""
        self._all: list[Operation] | None = None
        self._some: dict[int, Operation] = {}

    def __len__(self) -> int:
        return len(self.columns)

    @overload
    def __getitem__(self, index: int) -> Operation: ...
    @overload
    def __getitem__(self, index: slice) -> list[Operation]: ...
    def __getitem__(self, index: int | slice) -> Operation | list[Operation]:
        if self._all is not None:
            return self._all[index]
        positions = range(len(self))[index]
        if isinstance(positions, int):
            return self.columns.operation(positions)
        return [*self.columns.operations_at(positions)]

    def __iter__(self) -> Iterator[Operation]:
        return self._made() if self._all is None else iter(self._all)

    def at(self, indices: Iterable[int]) -> Iterator[Operation]:
        """Yield the operations with these indices. Each is created only once."""
        return self._selected(indices) if self._all is None else map(self._all.__getitem__, indices)

    def _selected(self, indices: Iterable[int]) -> Iterator[Operation]:
        made, rest, size = self._some, iter(indices), _BATCH_MIN
        while batch := [*islice(rest, size)]:
            if missing := [index for index in batch if index not in made]:
                made.update(zip(missing, self.columns.operations_at(missing), strict=True))
            yield from map(made.__getitem__, batch)
            size = min(2 * size, _BATCH_MAX)

    def _made(self) -> Iterator[Operation]:
        # Yield them one by one, so that a caller that times out or needs only a few can stop early.
        made: list[Operation] = []
        count = len(self)
        has_most = 2 * len(self._some) > count
        for operation in self.at(range(count)) if has_most else self.columns.operations(0, count):
            made.append(operation)
            yield operation
        self._all = made

    def __eq__(self, other: object) -> bool:
        if isinstance(other, OperationsView | list | tuple):
            return list(self) == list(cast("Sequence[object]", other))
        return NotImplemented

    __hash__ = None  # type: ignore[assignment]  # like a list

    def __repr__(self) -> str:
        return f"<{len(self)} operations>"
