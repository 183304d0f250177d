"""Read a history as rows: the few fields of an operation that the models of this package need.

A row takes half the memory of an `Operation`, and rows are decoded one column at a time, which is
several times faster. Whole operations are created only for explanations and errors.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence
from itertools import chain, repeat
from operator import attrgetter, not_
from sys import intern

import msgspec

from gong.checker.input.interpretation import interpreted
from gong.checker.input.scope import client_operations
from gong.checker.limits import watched
from gong.checker.model import Model
from gong.checker.values import Value, token
from gong.history import History, Operation, Outcome
from gong.history.columns import ABSENT, NULL, NUMBER, OUTCOMES, TEXT, Columns, OperationsView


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
    history = interpreted(history, model)
    columns = history.columns
    if columns is not None and set(columns.native.names) <= set(model.operations):
        client_operations(History(operations=(), annotations=history.annotations), model)
        rows = _from_columns(columns, history.operations)
    else:
        rows = _from_operations(client_operations(history, model))
    return sorted(watched(rows), key=attrgetter("call"))


def _from_operations(operations: Sequence[Operation]) -> Iterable[Row]:
    for index, o in enumerate(operations):
        yield Row(
            operations, index, o.process, o.f, o.key, o.value, o.output, o.outcome,
            o.outcome is Outcome.OK, o.call, o.call if o.return_ is None else o.return_,
        )  # fmt: skip


def _from_columns(columns: Columns, operations: Sequence[Operation]) -> Iterable[Row]:
    native, (calls, returns) = columns.native, columns.ranks
    spans = map(slice, chain((0,), native.text_ends), native.text_ends)
    texts = [*watched(map(msgspec.json.decode, map(native.text_bytes.__getitem__, spans)))]

    def decoded(words: Iterable[int]) -> Iterable[Value]:
        return (
            word >> 2 if word & 3 == NUMBER
            else texts[word >> 2] if word & 3 == TEXT
            else None if word == NULL or word == ABSENT  # noqa: PLR1714 - a tuple would be slower
            else columns.value(word)
            for word in words
        )  # fmt: skip

    def shared(words: "memoryview[int]") -> Iterable[Value]:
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
