"""The times at which the reads or the writes of a history succeeded."""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from functools import cache
from itertools import compress
from math import inf
from operator import and_

from gong.checker.model import UNKNOWN
from gong.harness.timeline.access import Access, Accesses
from gong.history import Operation, Outcome
from gong.history.analysis import Timings
from gong.history.columns import FALSE, OperationsView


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


def classified(operations: Sequence[Operation], accesses: Accesses) -> list[Access]:
    """Return the access of each operation. Of a large history, only what matters is decoded."""
    if not isinstance(operations, OperationsView) or accesses.model is not None:
        return [accesses.of_operation(each) for each in operations]
    columns = operations.columns
    without_value = cache(accesses.of)

    def access_of(f: str, value_word: int, output_word: int) -> Access:
        output = False if output_word == FALSE else UNKNOWN
        if accesses.depends_on_value(f):
            return accesses.of(f, columns.uncached_value(value_word), output)
        return without_value(f, None, output)

    return list(map(access_of, names_of(operations), columns.native.value, columns.native.output))
