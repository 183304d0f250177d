"""The analysis in plain Python. It handles both models and every level."""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final

lazy from gong.checker.errors import UnsupportedError
lazy from gong.checker.models.isolation import (
    VISIBILITY_LEVELS,
    BaseLevel,
    CycleClass,
    KeyRule,
    Level,
)
lazy from gong.checker.transactions.absences import Absences
lazy from gong.checker.transactions.cycles import find_cycles
lazy from gong.checker.transactions.found import (
    EXAMPLES_MAX,
    Effort,
    Occurrences,
    Proof,
    Scheduled,
    Unresolved,
    contradiction,
    unordered,
)
lazy from gong.checker.transactions.inference import Inferred, infer, infer_writes
lazy from gong.checker.transactions.key_rules import with_rules
lazy from gong.checker.transactions.missing_rows import MissingRows
lazy from gong.checker.transactions.parsing import Transaction, parse_all
lazy from gong.checker.transactions.proofs import assumed_by, completed, refutation
lazy from gong.checker.transactions.reads import Observations
lazy from gong.checker.transactions.search import ScheduleSearch
lazy from gong.checker.transactions.visibility import Visibility
lazy from gong.checker.verifier.transactions.key_rules import verify_rules
lazy from gong.checker.verifier.transactions.recorded import RecordedTransactions, Unsound
lazy from gong.checker.verifier.transactions.schedules import verify_schedule
lazy from gong.history import Operation


class ReferenceAnalysis:
    """An `Analysis`."""

    def __init__(
        self, operations: Iterable[Operation], model: str, rules: Sequence[KeyRule] = ()
    ) -> None:
        """Parse the history, and examine its reads.

        Raises:
            OperationError: the operations are not transactions of the model.
            UnsupportedError: there are rules, and the history has deletes or predicates.
        """
        self._rules = rules
        self._history = history = parse_all(operations, model)
        if rules and history.has_absences:
            raise UnsupportedError(
                f"the assumption {rules[0]} does not apply to a history with an init, deletes or "
                "predicate reads; check a level that implies it instead"
            )
        self._absences = Absences(history) if history.has_absences else None
        self._observations = Observations(history)
        if self._absences is not None:
            self._absences.report_to(self._observations)
        self.operations: Final = [transaction.operation for transaction in history.all]
        ok = [number for number, transaction in enumerate(history.all) if transaction.is_ok]
        self._by_completion = sorted(ok, key=lambda number: self.operations[number].return_ or 0)
        self.counts: Final = len(ok), sum(self._observations.committed), len(history.writers)

    @cached_property
    def _committed(self) -> Inferred:
        inferred = infer(self._history, self._observations)
        if self._absences is not None:
            inferred.graph.edges += self._absences.edges
        inferred = with_rules(inferred, self._history, self._rules)
        if not self._history.has_lists:  # `infer_writes` needs only the reads of lists
            self._observations.reads.clear()
        return inferred

    @cached_property
    def _uncommitted(self) -> Inferred:
        return with_rules(
            infer_writes(self._history, self._observations), self._history, self._rules
        )

    @cached_property
    def _recorded(self) -> RecordedTransactions:
        return RecordedTransactions(self.operations, has_lists=self._history.has_lists)

    def transaction(self, number: int) -> Transaction:
        """See `Analysis`."""
        return self._history.all[number]

    def anomalies(self, mildest: CycleClass) -> Iterator[Occurrences]:
        """See `Analysis`."""
        yield from self._observations.anomalies()
        yield from self._cycles(self._committed, mildest)

    def write_cycles(self) -> Iterator[Occurrences]:
        """See `Analysis`."""
        return self._cycles(self._uncommitted, CycleClass.G0)

    def _cycles(self, inferred: Inferred, mildest: CycleClass) -> Iterator[Occurrences]:
        if reverted := list(inferred.reverted.values()):
            yield Occurrences("cyclic-versions", len(reverted), reverted[:EXAMPLES_MAX])
        for found in find_cycles(inferred.graph, mildest):
            proofs = (
                _with_given(one, inferred) for one in found.examples if isinstance(one, Proof)
            )
            has_lists = self._history.has_lists
            yield found._replace(
                examples=[completed(p, self.transaction, has_lists=has_lists) for p in proofs]
            )

    def attempt(self, level: Level, effort: Effort) -> Scheduled | Occurrences | Unresolved:
        """See `Analysis`."""
        inferred = (
            self._uncommitted if level.base is BaseLevel.READ_UNCOMMITTED else self._committed
        )
        if inferred.contradictory:
            return contradiction(inferred.contradictory[0])
        history, absences, missing = self._history, self._absences, None
        if absences is not None and absences.are_open and level.base is BaseLevel.CONSISTENT_VIEW:
            return Unresolved(
                "with absent rows, consistent-view is proved only by way of snapshot-isolation"
            )
        if absences is not None and level.forbids("G-nonadjacent-item"):
            missing = MissingRows(history, level)
        steps = effort.steps(len(self.operations))
        result = (
            Visibility(history, inferred, level, self._by_completion).run()
            if level in VISIBILITY_LEVELS
            else ScheduleSearch(inferred, level, self._by_completion, missing).run(steps)
        )
        del missing  # the replay reuses its memory
        if result is None:
            return unordered(sum(map(len, inferred.unordered.values())), len(inferred.unordered))
        if isinstance(result, Proof):
            proof = _with_given(result, inferred)
            return refutation(level, proof, self.transaction, has_lists=history.has_lists)
        order = [self.operations[at].index for at in result]
        try:
            verify_schedule(self._recorded, level, order)
        except Unsound:
            # Only the search chooses the versions that absent rows had. Where it has done so, or no
            # choice exists, a schedule that does not replay is a bug in gong.
            if absences is None or not absences.are_open or level.forbids("G-single"):
                raise
            return Unresolved(
                "it is unknown which versions the reads saw of the rows that they lack"
            )
        verify_rules(self._recorded, self._rules, order)
        return Scheduled(result)


def _with_given(proof: Proof, inferred: Inferred) -> Proof:
    orders = dict.fromkeys(assumed_by(*proof.cycles))
    return proof._replace(given=[inferred.given[one] for one in orders if one in inferred.given])
