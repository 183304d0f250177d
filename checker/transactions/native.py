"""The analysis in C++, which works on columns and creates no object per transaction.

Whatever it does not decide goes to the reference: input that is unusual or wrong, the search that
consistent view needs, and a history with deletes or predicates that does not satisfy every level.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise, starmap
from operator import le
from typing import Final

import msgspec
from msgspec.structs import replace

from gong.checker.models.isolation import BaseLevel, CycleClass, Level, Ordering
lazy from gong.checker._native import TransactionAnalysis, _EdgeLists
lazy from gong.checker.limits import Watch, is_over, watched
lazy from gong.checker.support.native_part import native_part
lazy from gong.checker.transactions.cycles import simplified
lazy from gong.checker.transactions.found import (
    UNLIMITED,
    Effort,
    Occurrences,
    Proof,
    ReadAnomaly,
    Scheduled,
    Unresolved,
    contradiction,
    unordered,
)
lazy from gong.checker.transactions.graph import Edge
lazy from gong.checker.transactions.parsing import LIST_APPEND, Transaction, parse
lazy from gong.checker.transactions.proofs import completed, refutation
lazy from gong.checker.transactions.reference import ReferenceAnalysis
lazy from gong.checker.values import token
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import OUTCOMES, Columns
lazy from gong.history.files.columnar import columns_of, in_call_order

_VISIBLE: Final = {
    BaseLevel.MONOTONIC_ATOMIC_VIEW: 0,
    BaseLevel.READ_ATOMIC: 1,
    BaseLevel.CAUSAL: 2,
}
"""The values of `Visible` in `native/transactions/inference.hpp`."""

_READS: Final = {
    BaseLevel.READ_UNCOMMITTED: 0,
    BaseLevel.READ_COMMITTED: 1,
    **dict.fromkeys(_VISIBLE, 1),
    BaseLevel.CURSOR_STABILITY: 1,  # its only further condition, lost-update, does not involve the order
    BaseLevel.SNAPSHOT_ISOLATION: 2,
    BaseLevel.REPEATABLE_READ: 3,
    BaseLevel.SERIALIZABLE: 3,
}
"""The values of `Reads` in `native/transactions/inference.hpp`."""

_SPEEDUP: Final = 40
"""The native search gets this many times the steps of the reference, because they take less time."""

_UNREQUESTED_MAX: Final = 5_000
"""A longer history goes to the reference only for the requested level, because that takes seconds."""


def native_analysis(history: History, model: str) -> NativeAnalysis | SerialAnalysis | None:
    """Return the analysis of a history, or None if only the reference can make it.

    Raises:
        OperationError: the operations are not transactions of the model.
    """
    analyse, columns = native_part("TransactionAnalysis"), history.columns
    if analyse is None:
        return None
    operations = history.operations
    if columns is None:
        operations = sorted(watched(operations), key=lambda operation: operation.call)
        columns = columns_of([replace(o, index=at) for at, o in enumerate(operations)], is_over)
    elif not all(starmap(le, pairwise(columns.points[0]))):
        operations, columns = in_call_order(operations, columns, watched, is_over)
    if columns is None or columns.native.key is not None or columns.native.seq is not None:
        return None
    with Watch() as watch:
        native: TransactionAnalysis = analyse(
            columns.native,
            *columns.points[:2],
            history.has_invocations,
            model == LIST_APPEND,
            watch,
        )
    if native.declined is not None:
        # If the input is wrong, these few transactions show it, and the reference words the error.
        ReferenceAnalysis([operations[at] for at in sorted(set(native.declined))], model)
        return None
    if not native.has_absences():
        return NativeAnalysis(operations, columns, native, model)
    ordering = Ordering.REALTIME if history.has_invocations else Ordering.PROCESS
    steps = _SPEEDUP * Effort.EXTRA.steps(len(operations))
    with Watch() as watch:
        order = native.serial_schedule(ordering, steps, watch)
    if order is None:
        return None
    return SerialAnalysis(operations, _counts(columns, native), memoryview(order).cast("i"), model)


def _counts(columns: Columns, native: TransactionAnalysis) -> tuple[int, int, int]:
    ok = bytes(columns.native.outcome).count(OUTCOMES.index(Outcome.OK))
    return ok, *native.counts()


@dataclass(frozen=True, slots=True)
class SerialAnalysis:
    """The `Analysis` of a history with a replayed schedule for the strongest level, and so for all."""

    operations: Sequence[Operation]
    counts: tuple[int, int, int]
    order: Sequence[int]
    model: str

    def transaction(self, number: int) -> Transaction:
        """See `Analysis`."""
        return parse(self.operations[number], self.model)

    def anomalies(self, mildest: CycleClass) -> Iterator[Occurrences]:
        """There are none."""
        return iter(())

    def write_cycles(self) -> Iterator[Occurrences]:
        """There are none."""
        return iter(())

    def attempt(self, level: Level, effort: Effort) -> Scheduled:
        """At snapshot isolation, a schedule has each transaction where it begins and where it commits."""
        if level.base is BaseLevel.SNAPSHOT_ISOLATION:
            return Scheduled([number for number in self.order for _ in range(2)])
        return Scheduled(self.order)


class NativeAnalysis:
    """An `Analysis`."""

    def __init__(
        self,
        operations: Sequence[Operation],
        columns: Columns,
        native: TransactionAnalysis,
        model: str,
    ) -> None:
        self._columns = columns  # `native` borrows their memory
        self._native, self._model = native, model
        self.operations: Final = operations
        self.counts: Final = _counts(columns, native)

    @cached_property
    def _reference(self) -> ReferenceAnalysis:
        return ReferenceAnalysis(self.operations, self._model)

    def transaction(self, number: int) -> Transaction:
        """See `Analysis`."""
        return parse(self.operations[number], self._model)

    def anomalies(self, mildest: CycleClass) -> Iterator[Occurrences]:
        """See `Analysis`."""
        for name, total, examples in self._native.anomalies():
            sightings = [
                ReadAnomaly(tuple(reads), at, tuple(others)) for reads, at, others in examples
            ]
            yield Occurrences(name, total, sightings)
        yield from self._cycles(mildest, is_dirty=False)

    def write_cycles(self) -> Iterator[Occurrences]:
        """See `Analysis`."""
        return self._cycles(CycleClass.G0, is_dirty=True)

    def _cycles(self, mildest: CycleClass, *, is_dirty: bool) -> Iterator[Occurrences]:
        with Watch() as watch:
            found = self._native.cycles(is_dirty, mildest, watch)
        for cycle_class, ordering, total, examples in found:
            proofs = [
                completed(Proof([cycle]), self.transaction, has_lists=self._model == LIST_APPEND)
                for cycle in self._simplified(examples)
            ]
            yield Occurrences(CycleClass(cycle_class).anomaly(Ordering(ordering)), total, proofs)

    def _simplified(self, cycles: _EdgeLists) -> list[list[Edge]]:
        decoded = ([Edge(*e[:3], _key(e[3]), *e[4:]) for e in edges] for edges in watched(cycles))
        return [simplified(cycle, len(self.operations)) for cycle in decoded]

    def attempt(self, level: Level, effort: Effort) -> Scheduled | Occurrences | Unresolved:
        """See `Analysis`."""
        if level.base is BaseLevel.READ_UNCOMMITTED:
            key = _key(self._native.contradictory())
            if key is not None:
                return contradiction(key)
        if level.base not in _READS:
            if effort is Effort.FULL or len(self.operations) <= _UNREQUESTED_MAX:
                return self._reference.attempt(level, effort)
            return unordered(*self._native.unordered())
        steps = _SPEEDUP * effort.steps(len(self.operations))
        if level.base in _VISIBLE and effort is Effort.FULL:
            steps = UNLIMITED  # these levels take polynomial time
        with Watch() as watch:
            order, cycles, lemmas = self._native.attempt(
                _READS[level.base], _VISIBLE.get(level.base), level.ordering, steps, watch
            )
        if order is not None:
            return Scheduled(memoryview(order).cast("i"))
        if not cycles:
            return unordered(*self._native.unordered())
        assumptions = [[(_key(e[3]), *e[:2]) for e in lemma] for lemma in watched(lemmas)]
        proof = Proof(self._simplified(cycles), assumptions)
        return refutation(level, proof, self.transaction, has_lists=self._model == LIST_APPEND)


def _key(text: bytes) -> Hashable:
    return token(msgspec.json.decode(text))
