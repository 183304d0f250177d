"""Read a history as rows: the few fields of an operation that the models of this package need.

A row takes half the memory of an `Operation`, and rows are decoded one column at a time, which is
several times faster. Whole operations are created only for explanations and errors.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import chain, repeat
from operator import attrgetter, lt, not_
from sys import intern
from typing import Final

import msgspec

lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.scope import client_operations
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.values import Value, token
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import ABSENT, NULL, NUMBER, OUTCOMES, TEXT, Columns, OperationsView

_decode: Final = msgspec.json.Decoder().decode


class Row(msgspec.Struct, gc=False, eq=False):
    """An operation. The fields without a description are those of `Operation`."""

    source: Sequence[Operation]
    index: int
    """The position of the whole operation in `source`."""
    process: int | str
    f: str
    key: Value
    value: Value
    output: Value
    outcome: Outcome
    is_ok: bool
    call: int
    end: int
    """The rank of the return or, if the outcome is unknown, of the call."""

    @property
    def operation(self) -> Operation:
        """The whole operation."""
        return self.source[self.index]

    @property
    def times(self) -> tuple[float, float | None]:
        """The times of the call and of the return of a completed operation."""
        if not isinstance(self.source, OperationsView):
            return self.operation.call_time, self.operation.return_time
        decode, native = self.source.columns.times, self.source.columns.native
        return decode(native.call_time)[self.index], decode(native.return_time)[self.index]


def rows_of(history: History, model: Model) -> list[Row]:
    """Return the clients' operations in the order of their calls, with the model's names.

    Raises:
        OperationError: see `client_operations`.
    """
    operations, columns = _of_clients(history, model)
    if columns is None:
        rows = _from_operations(operations, enumerate(operations))
    else:
        native = columns.native
        spans = map(slice, chain((0,), native.text_ends), native.text_ends)
        texts = [*watched(map(_decode, map(native.text_bytes.__getitem__, spans)))]
        rows = _from_columns(columns, operations, texts)
    return sorted(watched(rows), key=attrgetter("call"))


class RowStream:
    """The result of `rows_of`, decoded during iteration, for a model that keeps only parts of it."""

    def __init__(self, history: History, model: Model) -> None:
        self._operations, columns = _of_clients(history, model)
        self.columns: Final = columns
        """The columns of the history, if it has some and all its operations are the model's."""

    def __iter__(self) -> Iterator[Row]:
        operations, columns = self._operations, self.columns
        if columns is None:
            rows = _from_operations(operations, enumerate(operations))
        else:
            rows = _from_columns(columns, operations, _Texts(columns))
            calls, _ = columns.ranks
            if all(map(lt, calls, calls[1:])):
                return iter(rows)
        return iter(sorted(watched(rows), key=attrgetter("call")))

    def named(self, f: str, *, without_ok: bool = False) -> list[Row]:
        """Return the rows of the operations with this name, without decoding the others."""
        operations, columns = self._operations, self.columns
        if columns is None:
            indices: Iterable[int] = (
                index
                for index, o in enumerate(watched(operations))
                if o.f == f and not (without_ok and o.outcome is Outcome.OK)
            )
        else:
            indices = columns.of((f,), range(len(columns)))
            if without_ok:  # the number of that outcome is zero
                indices = filter(columns.native.outcome.__getitem__, indices)
        return [*_from_operations(operations, ((i, operations[i]) for i in watched(indices)))]


class _Texts:
    """Decodes the texts of columns on demand. Unlike `Columns.value`, it does not keep them."""

    def __init__(self, columns: Columns) -> None:
        self._bytes, self._ends = columns.text_bytes, columns.native.text_ends

    def __getitem__(self, number: int) -> Value:
        ends = self._ends
        return _decode(self._bytes[ends[number - 1] if number else 0 : ends[number]])


def _of_clients(history: History, model: Model) -> tuple[Sequence[Operation], Columns | None]:
    """Return the clients' operations, and their columns if the history has no other operations."""
    history = interpreted(history, model)
    columns = history.columns
    if columns is not None and set(columns.native.names) <= set(model.operations):
        client_operations(History(operations=(), annotations=history.annotations), model)
        return history.operations, columns
    return client_operations(history, model), None


def _from_operations(
    source: Sequence[Operation], numbered: Iterable[tuple[int, Operation]]
) -> Iterable[Row]:
    for index, o in numbered:
        yield Row(
            source, index, o.process, o.f, o.key, o.value, o.output, o.outcome,
            o.outcome is Outcome.OK, o.call, o.call if o.return_ is None else o.return_,
        )  # fmt: skip


def _from_columns(
    columns: Columns, operations: Sequence[Operation], texts: list[Value] | _Texts
) -> Iterable[Row]:
    native, (calls, returns) = columns.native, columns.ranks

    def decoded(words: Iterable[int]) -> Iterable[Value]:
        return (
            word >> 2 if word & 3 == NUMBER
            else texts[word >> 2] if word & 3 == TEXT
            else None if word == NULL or word == ABSENT  # noqa: PLR1714 - a tuple would be slower
            else columns.value(word)
            for word in words
        )  # fmt: skip

    def shared(words: memoryview[int]) -> Iterable[Value]:
        distinct = set(words)
        return map(dict(zip(distinct, decoded(distinct), strict=True)).__getitem__, words)

    return map(
        Row,
        repeat(operations),
        range(len(columns)),
        shared(native.process),
        map([*map(intern, native.names)].__getitem__, native.f),
        repeat(None) if native.key is None else shared(native.key),
        decoded(native.value),
        decoded(native.output),
        map([*OUTCOMES].__getitem__, native.outcome),
        map(not_, native.outcome),
        calls,
        map(max, calls, returns),
    )


def tokens(values: Sequence[Value]) -> Sequence[Hashable]:
    """Return the token of each value."""
    is_plain = set(map(type, values)) <= {int, str, type(None)}
    return values if is_plain else [*map(token, watched(values))]


def by_key(rows: list[Row]) -> list[list[Row]]:
    """Group the rows by their key, and keep their order."""
    keys = tokens([row.key for row in rows])
    if len(set(keys)) == 1:
        return [rows]
    groups: defaultdict[Hashable, list[Row]] = defaultdict(list)
    for key, row in watched(zip(keys, rows, strict=True)):
        groups[key].append(row)
    return [*groups.values()]
