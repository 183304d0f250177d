"""The times at which the reads or the writes of a history succeeded."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import compress, groupby
from math import inf
from operator import and_
from typing import Any, Literal

lazy from gong.harness.timeline.access import Access, Accesses
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.analysis import Timings
lazy from gong.history.columns import FALSE, OperationsView


class Successes:
    """The times of some successful operations, sorted by call time."""

    def __init__(self, timings: Timings, is_chosen: bytes) -> None:
        is_chosen = bytes(map(and_, is_chosen, timings.has(Outcome.OK)))
        self._calls = list(compress(timings.calls, is_chosen))
        self.returns = list(compress(timings.returns, is_chosen))

    def between(self, start: float, end: float) -> int:
        """Count the operations that both started and succeeded between these times."""
        first, last = bisect_left(self._calls, start), bisect_right(self._calls, end)
        if end == inf:
            return last - first
        return sum(time <= end for time in self.returns[first:last])


def names_of(operations: Sequence[Operation]) -> list[str]:
    """Return the name of each operation, without decoding the rest of it."""
    if isinstance(operations, OperationsView):
        native = operations.columns.native
        return list(map(native.names.__getitem__, native.f))
    return [operation.f for operation in operations]


def column_of(history: History, field: Literal["key", "node", "process", "session"]) -> list[Any]:
    """Return one field of each operation, without decoding the rest of it."""
    operations = history.operations
    if not isinstance(operations, OperationsView):
        return [getattr(operation, field) for operation in operations]
    if (words := getattr(operations.columns.native, field)) is None:
        return [None] * len(operations)
    values = {word: operations.columns.value(word) for word in set(words)}
    return list(map(values.__getitem__, words))


def arguments_at(operations: Sequence[Operation], indices: Iterable[int]) -> Iterator[object]:
    """Yield the arguments of the operations at these indices, without decoding their results."""
    if not isinstance(operations, OperationsView):
        return (operations[index].value for index in indices)
    words = map(operations.columns.native.value.__getitem__, indices)
    return map(operations.columns.uncached_value, words)


def operations_at(operations: Sequence[Operation], indices: Iterable[int]) -> list[Operation]:
    """Return the operations at these indices. Columns decode consecutive ones faster."""
    if not isinstance(operations, OperationsView):
        return [operations[index] for index in indices]
    found: list[Operation] = []
    for _, pairs in groupby(enumerate(indices), key=lambda pair: pair[1] - pair[0]):
        run = [index for _, index in pairs]
        found += operations.columns.operations(run[0], run[-1] + 1)
    return found


def classified(operations: Sequence[Operation], accesses: Accesses) -> bytes:
    """Return the `Access` of each operation. Of a large history, only what matters is decoded."""
    if not isinstance(operations, OperationsView) or accesses.model is not None:
        return bytes(map(accesses.of_operation, operations))
    columns, native = operations.columns, operations.columns.native
    names, codes, values = native.names, bytes(native.f), native.value
    found = bytearray(codes.translate(bytes(map(accesses.of, names)).ljust(256, b"\0")))
    for index in columns.of([*filter(accesses.depends_on_value, names)], range(len(codes))):
        found[index] = accesses.of(names[codes[index]], columns.uncached_value(values[index]))
    for index in columns.find([FALSE], native.output, names, Outcome.OK):
        found[index] = Access.READ
    return bytes(found)
