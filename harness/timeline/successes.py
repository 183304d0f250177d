"""The times at which the reads or the writes of a history succeeded."""

import re
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import compress
from math import inf
from operator import and_
from typing import Final

from gong.harness.timeline.access import TXN, Access, Accesses
from gong.history import Operation, Outcome
from gong.history.analysis import Timings
from gong.history.columns import FALSE, TEXT, Columns, OperationsView

_WRITE: Final = re.compile(rb'[\[,]\["(?!:?(?:rp?|range|and|mod|[<=>]=?)")')
"""The start of a micro-operation that is not a read or a predicate, in JSON without blanks."""
_TAG_BITS: Final = 2
_TAG_MASK: Final = (1 << _TAG_BITS) - 1
"""The low bits of a word in a column give its type. The other bits of a text are its number."""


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
    """Return the access of each operation. Those of a large history are not decoded for this."""
    names = names_of(operations)
    by_name = {name: accesses.of(name) for name in dict.fromkeys(names)}
    if isinstance(operations, OperationsView) and accesses.model is None:
        if TXN not in by_name:
            outputs = zip(names, operations.columns.native.output, strict=True)
            return [Access.READ if output == FALSE else by_name[f] for f, output in outputs]
        if len(by_name) == 1:
            are_read_only = _are_read_only(operations.columns)
            return [Access.READ if each else by_name[TXN] for each in are_read_only]
    return [accesses.of_operation(each) for each in operations]


def _are_read_only(columns: Columns) -> list[bool]:
    """Examine transactions as text, because decoding them takes longer than checking them."""
    text = columns.text_bytes
    starts = [0, *columns.native.text_ends]

    def is_read_only(word: int) -> bool:
        number, tag = word >> _TAG_BITS, word & _TAG_MASK
        return tag == TEXT and not _WRITE.search(text, starts[number], starts[number + 1])

    return [is_read_only(word) for word in columns.native.value]
