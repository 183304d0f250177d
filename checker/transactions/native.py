"""The analysis of lists in C++, which works on columns and creates no object per transaction.

Whatever it does not decide goes to the reference: input that is unusual or wrong, and the searches
that consistent view and, rarely, snapshot isolation need.
"""

from collections.abc import Hashable, Iterator, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Final

import msgspec

from gong.checker.isolation import Base, CycleClass, Level, Ordering
from gong.checker.limits import Watch, is_over
from gong.checker.native_part import native_part
from gong.checker.transactions.cycles import simplified
from gong.checker.transactions.found import (
    Effort,
    Found,
    Open,
    Proof,
    Scheduled,
    Sighting,
    contradiction,
)
from gong.checker.transactions.graph import Edge
from gong.checker.transactions.parsing import LIST_APPEND
from gong.checker.transactions.reference import Reference
from gong.checker.values import token
from gong.history import History, Operation, Outcome
from gong.history.columns import OUTCOMES, Columns
from gong.history.files.columnar import columns_of

if TYPE_CHECKING:
    from gong.checker._native import ListAnalysis

_READS: Final = {
    Base.READ_UNCOMMITTED: 0,
    Base.READ_COMMITTED: 1,
    Base.CURSOR_STABILITY: 1,  # its only further condition, lost-update, does not involve the order
    Base.SNAPSHOT_ISOLATION: 2,
    Base.REPEATABLE_READ: 3,
    Base.SERIALIZABLE: 3,
}
"""The values of `Reads` in `native/transactions/inference.hpp`."""

_UNREQUESTED_MAX: Final = 20_000
"""A longer history goes to the reference only for the requested level, because that takes seconds."""


def native_analysis(history: History) -> "Native | None":
    """Return the analysis of a history of lists, or None if only the reference can make it.

    Raises:
        OperationError: the operations are not transactions on lists.
    """
    analyse, columns = native_part("ListAnalysis"), history.columns
    if analyse is None:
        return None
    if columns is None:
        columns = columns_of(list(history.operations), is_over)
    if columns is None or columns.native.key is not None or columns.native.seq is not None:
        return None
    with Watch() as watch:
        lists: ListAnalysis = analyse(columns.native, *columns.points[:2], watch)
    if lists.declined is None:
        return Native(history.operations, columns, lists)
    # If the input is wrong, these few transactions show it, and the reference words the error.
    Reference([history.operations[at] for at in sorted(set(lists.declined))], LIST_APPEND)
    return None


class Native:
    """An `Analysis`."""

    def __init__(
        self, operations: Sequence[Operation], columns: Columns, lists: "ListAnalysis"
    ) -> None:
        self._columns = columns  # `lists` borrows their memory
        self._lists = lists
        self.operations: Final = operations
        ok = bytes(columns.native.outcome).count(OUTCOMES.index(Outcome.OK))
        self.counts: Final = ok, *lists.counts()

    @cached_property
    def _reference(self) -> Reference:
        return Reference(self.operations, LIST_APPEND)

    def anomalies(self, mildest: CycleClass) -> Iterator[Found]:
        """See `Analysis`."""
        del mildest
        for name, total, examples in self._lists.anomalies():
            sightings = [
                Sighting(tuple(reads), at, tuple(others)) for reads, at, others in examples
            ]
            yield Found(name, total, sightings)
        yield from self._cycles(is_dirty=False)

    def write_cycles(self) -> Iterator[Found]:
        """See `Analysis`."""
        return self._cycles(is_dirty=True)

    def _cycles(self, *, is_dirty: bool) -> Iterator[Found]:
        with Watch() as watch:
            found = self._lists.cycles(is_dirty, watch)
        for cycle_class, ordering, total, examples in found:
            cycles = ([Edge(*e[:3], _key(e[3]), e[4]) for e in edges] for edges in examples)
            proofs = [Proof([simplified(cycle, len(self.operations))]) for cycle in cycles]
            yield Found(CycleClass(cycle_class).anomaly(Ordering(ordering)), total, proofs)

    def attempt(self, level: Level, effort: Effort) -> Scheduled | Found | Open:
        """See `Analysis`."""
        if level.base is Base.READ_UNCOMMITTED:
            key = _key(self._lists.contradictory())
            if key is not None:
                return contradiction(key)
        if level.base in _READS:
            with Watch() as watch:
                order = self._lists.schedule(_READS[level.base], level.ordering, watch)
            if order is not None:
                return Scheduled(memoryview(order).cast("i"))
        if effort is Effort.FULL or len(self.operations) <= _UNREQUESTED_MAX:
            return self._reference.attempt(level, effort)
        return Open("the order of the appends that no transaction read is unknown")


def _key(text: bytes) -> Hashable:
    return token(msgspec.json.decode(text))
