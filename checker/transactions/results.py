"""`Isolation`: everything that a check of transactions found, in addition to its verdict."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import cache
from typing import Any, Final

from msgspec import UNSET
from msgspec.structs import replace

lazy from gong.checker.explain.optional import optional
lazy from gong.checker.explain.wording.phrases import all_of
lazy from gong.checker.models.isolation import ANOMALIES, LEVELS, IsolationClaim, KeyRule, Level
lazy from gong.checker.models.predicates import initial_rows
lazy from gong.checker.transactions.found import Assumption, BadRow, Proof, ReadAnomaly
lazy from gong.checker.transactions.graph import NOBODY, WW, Edge
lazy from gong.checker.transactions.row_wording import label
lazy from gong.checker.transactions.survey import Survey
lazy from gong.checker.transactions.wording import KIND_NAMES, TransactionAnomaly, Wording
lazy from gong.checker.values import Value, value_of
lazy from gong.checker.verifier.transactions.evidence import (
    BadReads,
    Cycles,
    Dependency,
    Evidence,
    MissingRow,
    Precedes,
    Premise,
    Schedule,
)
lazy from gong.history import Operation, Outcome
lazy from gong.history.positions import line_in_file
lazy from gong.plurals import count_of

_VERDICTS: Final = {True: "holds", False: "is violated", None: "is undecided"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Isolation:
    """The `findings` of a verdict on transactions."""

    anomalies: tuple[TransactionAnomaly, ...]
    """Examples of the anomalies that the requested level forbids, the simplest first."""
    counts: dict[str, int]
    """How often each anomaly was found, whether or not the requested level forbids it."""
    ruled_out: tuple[Level, ...]
    """The levels that the history violates."""
    satisfied: tuple[Level, ...]
    """The levels that a replayed schedule proves."""
    committed: int
    """The number of ok transactions, and of those with unknown outcome whose writes were read."""
    is_unproved: bool
    """True if the search for anomalies ended without one, but no schedule was found either."""
    evidence: Callable[[], Evidence] = field(compare=False, repr=False)
    """Creates the evidence for a certificate. The verdict must not be undecided."""
    requested: dict[str, bool | None] = field(default_factory=dict)
    """Whether each requested level holds, or None if it is undecided."""
    assumed: tuple[KeyRule, ...] = ()
    """The assumptions on which these findings rest. Those that the levels imply are not used."""
    undecided: tuple[Level, ...] = ()
    """The levels that are neither ruled out nor proved."""

    @property
    def weakest_ruled_out(self) -> list[str]:
        """The violated levels that imply no other violated level."""
        return _weakest(self.ruled_out)

    @property
    def strongest_satisfied(self) -> list[str]:
        """The proved levels that no other proved level implies."""
        levels = self.satisfied
        return [str(a) for a in levels if not any(a != b and b.implies(a) for b in levels)]

    @property
    def summary(self) -> list[str]:
        """The lines of text that are shown with the verdict."""
        lines = []
        if len(self.requested) > 1:
            verdicts = [f"{name} {_VERDICTS[holds]}" for name, holds in self.requested.items()]
            lines.append(f"Requested: {all_of(verdicts)}.")
        if self.assumed:
            lines.append(f"Assumed for the order of each key's versions: {all_of(self.assumed)}.")
        forbidden = {anomaly.name for anomaly in self.anomalies}
        for heading, is_forbidden in (("Anomalies", True), ("Allowed at this level", False)):
            named = [
                f"{n} {name}"
                for name, n in self.counts.items()
                if (name in forbidden) == is_forbidden
            ]
            if named:
                lines.append(f"{heading}: {', '.join(named)}.")
        if self.ruled_out:
            lines.append(f"Ruled out: {all_of(self.weakest_ruled_out)}, and every stronger level.")
        if self.satisfied:
            committed = count_of(self.committed, "committed transaction")
            levels = all_of(self.strongest_satisfied)
            lines.append(f"Proved by replaying a schedule of {committed}: {levels}.")
        if self.undecided:
            weakest = _weakest(self.undecided)
            more = ", and some stronger levels" if len(weakest) < len(self.undecided) else ""
            lines.append(f"Not decided: {all_of(weakest)}{more}.")
        return lines

    def as_json(self) -> dict[str, Any]:
        """Return the fields that `--json` prints in addition to those of every verdict."""
        weakest = self.weakest_ruled_out
        return {
            "anomalies": [_anomaly_json(anomaly) for anomaly in self.anomalies],
            "anomaly_counts": self.counts,
            "not": weakest,
            "also_not": [str(one) for one in reversed(self.ruled_out) if str(one) not in weakest],
            "satisfies": self.strongest_satisfied,
            "committed": self.committed,
            "unproved": self.is_unproved,
            "levels": self.requested,
            "assumed": list(map(str, self.assumed)),
        }


def _weakest(levels: Sequence[Level]) -> list[str]:
    return [str(a) for a in reversed(levels) if not any(a != b and a.implies(b) for b in levels)]


def _micro_operations(operation: Operation) -> Value:
    if (rows := initial_rows(operation)) is not None:
        return [["w", key, value] for key, value in rows.items()]
    return (operation.outcome is Outcome.OK and operation.output) or operation.value


def _anomaly_json(anomaly: TransactionAnomaly) -> dict[str, Any]:
    transactions = [
        {
            "operation": (operation := member.operation).index,
            "label": label(operation),
            "process": operation.process,
            "line": line_in_file(operation.line),
            "outcome": operation.outcome.value,
            "text": member.text,
            "micro_operations": _micro_operations(operation),
        }
        for member in anomaly.transactions
    ]
    cycle = [
        {"from": s.source, "to": s.target, "kind": s.kind, "key": s.key, "reason": s.reason}
        for s in anomaly.cycle
    ]
    return {
        "name": anomaly.name,
        "meaning": anomaly.meaning,
        "transactions": transactions,
        "cycle": cycle,
        "summary": anomaly.summary,
        "reason": anomaly.explanation.reason,
        "explanation": str(anomaly.explanation),
    }


def isolation_of(
    survey: Survey, claim: IsolationClaim, model: str, initial: Value = None
) -> Isolation:
    """Explain what a survey found. With an `initial` value, its history is that of `starting_empty`."""
    operations, (_, committed, _) = survey.analysis.operations, survey.analysis.counts
    wording = Wording(operations, model, survey.analysis.transaction, initial)
    examples = examples_of(survey, claim)
    proofs = map(survey.proof, claim.levels)
    orders = {level: survey.schedules[level].order for level in proofs if level is not None}
    unproved = {level for level in claim.levels if not survey.holds(level)}

    def evidence() -> Evidence:
        if examples:
            return _refutation(*examples[0], operations)
        indices = [operation.index for operation in operations]
        first, *others = (
            Schedule(level=str(level), order=tuple(indices[at] for at in order))
            for level, order in orders.items()
        )
        return replace(first, others=tuple(others) or UNSET)

    return Isolation(
        anomalies=tuple(wording.explain(name, example) for name, example in examples),
        counts={name: survey.found[name].total for name in ANOMALIES if name in survey.found},
        ruled_out=tuple(level for level in LEVELS if survey.refutations(level)),
        satisfied=tuple(level for level in survey.levels if survey.proof(level) is not None),
        committed=committed,
        is_unproved=not examples and bool(unproved) and unproved <= survey.unknown.keys(),
        evidence=evidence,
        requested={str(level): survey.holds(level) for level in claim.levels},
        assumed=claim.needed_rules,
        undecided=tuple(level for level in survey.levels if survey.holds(level) is None),
    )


def examples_of(
    survey: Survey, claim: IsolationClaim
) -> list[tuple[str, ReadAnomaly | BadRow | Proof]]:
    """Return the examples that refute each requested level in turn, those of one anomaly together.

    The anomaly with the simplest example comes first, and among equally simple ones the most serious.
    """
    by_name: dict[str, list[ReadAnomaly | BadRow | Proof]] = {}
    for level in claim.levels:
        shortened = [
            (found.name, sorted((_shortened(each, survey) for each in found.examples), key=_size))
            for found in survey.refutations(level)
        ]
        for name, examples in sorted(shortened, key=lambda each: _size(each[1][0])):
            by_name.setdefault(name, examples)
    return [(name, example) for name, examples in by_name.items() for example in examples]


def _shortened(
    example: ReadAnomaly | BadRow | Proof, survey: Survey
) -> ReadAnomaly | BadRow | Proof:
    """Skip the writers of a write cycle that only lie between two others in one list.

    The appends of two transactions may interleave there, so the read must show each shortcut.
    """
    if not isinstance(example, Proof):
        return example
    transaction = cache(survey.analysis.transaction)

    def is_shown(edge: Edge) -> bool:
        first, second = (transaction(n).writes.get(edge.key, ()) for n in edge[:2])
        for _, read in transaction(edge.reader).reads():
            at = next((at for at, value in enumerate(read.values) if value in first), None)
            if read.key == edge.key and at is not None and {*second} - {*read.values[:at]}:
                return True
        return False

    def merged(cycle: list[Edge]) -> list[Edge]:
        if any(edge.kind != WW for edge in cycle):
            return cycle
        kept = cycle[:1]
        for edge in cycle[1:]:
            shortcut = kept[-1]._replace(target=edge.target)
            is_along_list = kept[-1][2:] == edge[2:] and edge.reader != NOBODY == edge.assumes
            if is_along_list and shortcut.source != shortcut.target and is_shown(shortcut):
                kept[-1] = shortcut
            else:
                kept.append(edge)
        return kept

    with optional("explain the verdict"):
        return example._replace(cycles=[*map(merged, example.cycles)])
    return example  # type: ignore[unreachable]


def _size(example: ReadAnomaly | BadRow | Proof) -> int:
    """Return the number of transactions that a reader must follow. Every anomaly counts at least two."""
    return max(2, len(members_of(example)))


def members_of(example: ReadAnomaly | BadRow | Proof) -> set[int]:
    """Return the transactions of an example, without those that only show the order of two appends."""
    if isinstance(example, ReadAnomaly):
        return {*example.writers, *(reader for reader, _ in example.reads)}
    if isinstance(example, BadRow):
        return {*example.writers, example.reader}
    return {edge.source for cycle in example.cycles for edge in cycle}


def _refutation(
    name: str, example: ReadAnomaly | BadRow | Proof, operations: Sequence[Operation]
) -> Evidence:
    def index(number: int) -> int:
        return operations[number].index

    if isinstance(example, ReadAnomaly):
        return BadReads(anomaly=name, reads=tuple((index(n), at) for n, at in example.reads))
    if isinstance(example, BadRow):
        reads = tuple((index(example.reader), step) for step in example.steps)
        return BadReads(anomaly=name, reads=reads, key=value_of(example.key))
    cycles = tuple(
        tuple(
            Dependency(
                source=index(edge.source),
                target=index(edge.target),
                kind=KIND_NAMES[edge.kind],
                key=value_of(edge.key),
                reader=None if edge.reader == NOBODY else index(edge.reader),
                assumes=None if edge.assumes == NOBODY else index(edge.assumes),
                scan=None if edge.scan == NOBODY else edge.scan,
            )
            for edge in cycle
        )
        for cycle in example.cycles
    )

    def precedes(order: Assumption) -> Precedes:
        return Precedes(value_of(order[0]), index(order[1]), index(order[2]))

    lemmas = tuple(tuple(map(precedes, lemma)) for lemma in example.lemmas)
    premises = tuple(
        Premise(order=precedes(order), rule=rule, first=index(first), second=index(second))
        for order, rule, first, second in example.given
    )
    missing = tuple(
        MissingRow(
            reader=index(miss.reader),
            position=miss.step,
            key=value_of(miss.key),
            writer=index(miss.writer),
            before=tuple(map(index, miss.before)),
        )
        for miss in example.misses
    )
    return Cycles(
        anomaly=name,
        cycles=cycles,
        lemmas=lemmas,
        premises=premises or UNSET,
        missing=missing or UNSET,
    )
