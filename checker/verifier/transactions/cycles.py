"""Verify that every possible order of the writes leads to a dependency cycle.

Each edge is justified by the two transactions that it joins and at most one more. An edge may stand
for a path that continues with `ww` edges, which can only make the true cycle a more serious one.
"""

from collections.abc import Hashable, Iterable, Sequence

lazy from gong.checker.models.isolation import (
    CYCLES,
    MISSED_WRITES,
    PHANTOMS,
    BaseLevel,
    CycleClass,
    KeyRule,
    Level,
    Ordering,
)
lazy from gong.checker.values import token
lazy from gong.checker.verifier.transactions.absences import is_shown_by_scan, ruled_out_by
lazy from gong.checker.verifier.transactions.evidence import Cycles, Dependency
lazy from gong.checker.verifier.transactions.key_rules import verify_premise
lazy from gong.checker.verifier.transactions.recorded import RecordedTransactions, require

_Assumption = tuple[Hashable, int, int]
"""A key, and two transactions in the order in which they wrote it."""


def verify_cycles(
    history: RecordedTransactions, evidence: Cycles, level: Level, rules: Sequence[KeyRule]
) -> None:
    """Raise `Unsound` unless the cycles prove the anomaly, or a more serious one, at this level."""
    require(evidence.anomaly in (*CYCLES, *MISSED_WRITES), f"{evidence.anomaly} is not a cycle")
    ruled_out = _Combinations()
    for premise in evidence.premises or ():
        require(premise.rule in rules, f"the verdict does not assume {premise.rule}")
        verify_premise(history, premise, level)
        ruled_out.add([(token(premise.order.key), premise.order.later, premise.order.earlier)])
    for missing in evidence.missing or ():
        require(_allows_choices(evidence.anomaly), f"a missing row cannot prove {evidence.anomaly}")
        ruled_out.add(ruled_out_by(history, missing, is_phantom=evidence.anomaly in PHANTOMS))
    for number, cycle in enumerate(evidence.cycles, start=1):
        is_closed = all(cycle[at - 1].target == edge.source for at, edge in enumerate(cycle))
        require(cycle and is_closed, f"the edges of cycle {number} do not form a cycle")
        for edge in cycle:
            history.require_committed(edge.source, level)
            if history.init is not None and edge.assumes == history.init != edge.target:
                ruled_out.add([(token(edge.key), edge.target, history.init)])
        for edge in cycle:
            require(
                edge.source != edge.target and _is_justified(history, edge, level),
                f"the history does not show the {edge.kind} edge from transaction {edge.source} "
                f"to transaction {edge.target}",
            )
        _require_anomaly(history, cycle, evidence.anomaly, number)
        ruled_out.add((token(e.key), e.assumes, e.target) for e in cycle if e.assumes is not None)
    for number, lemma in enumerate(evidence.lemmas, start=1):
        assumptions = [(token(one.key), one.earlier, one.later) for one in lemma]
        require(ruled_out.contradict(assumptions), f"lemma {number} does not follow")
        ruled_out.add(assumptions)
    require(evidence.cycles, "the evidence has no cycle")
    require(ruled_out.contradict([]), "the cycles do not cover every order of the writes")


def _allows_choices(anomaly: str) -> bool:
    """Whether every level that forbids the anomaly lets a transaction see a prefix of each key's writes."""
    return anomaly in CYCLES and CYCLES[anomaly][0] >= CycleClass.G_SINGLE


def _is_choice(edge: Dependency) -> bool:
    """Whether the edge only assumes that a transaction saw a write, or that it did not."""
    return edge.kind in ("wr", "rw") and edge.assumes == edge.source


def _require_anomaly(
    history: RecordedTransactions, cycle: Sequence[Dependency], anomaly: str, number: int
) -> None:
    """Raise `Unsound` unless the cycle is the anomaly or a more serious one."""
    found_class, ordering = _classify([edge.kind for edge in cycle])
    is_phantom = any(edge.kind == "rw" and edge.scan is not None for edge in cycle)
    require(
        _allows_choices(anomaly) or not any(map(_is_choice, cycle)),
        f"cycle {number} assumes what a transaction saw, which cannot prove {anomaly}",
    )
    if anomaly in CYCLES:
        claimed_class, claimed_ordering = CYCLES[anomaly]
    else:
        base, claimed_ordering = MISSED_WRITES[anomaly]
        is_miss = found_class is CycleClass.G_SINGLE and _is_visible(history, cycle, base)
        claimed_class = CycleClass.G_SINGLE if is_miss else CycleClass.G1C
    require(
        found_class <= claimed_class
        and ordering <= claimed_ordering
        and (anomaly in PHANTOMS or not is_phantom),
        f"cycle {number} is {found_class.anomaly(ordering, is_phantom=is_phantom)}, not {anomaly}",
    )


def _is_visible(
    history: RecordedTransactions, cycle: Sequence[Dependency], base: BaseLevel
) -> bool:
    """Whether the rest of a cycle makes the target of its only `rw` edge visible to that read."""
    path = [edge.kind for edge in cycle if edge.kind != "rw"]
    if any(edge.scan is not None for edge in cycle):
        return False
    if base is not BaseLevel.MONOTONIC_ATOMIC_VIEW:
        return "ww" not in path and (base is BaseLevel.CAUSAL or len(path) == 1)
    missed = next(edge for edge in cycle if edge.kind == "rw")
    observed_at = None
    for position, (is_write, key, values) in enumerate(history.accesses[missed.source]):
        writers = [history.writer.get((key, value)) for value in values]
        step = history.step(missed.source, position)
        if observed_at not in (None, step) and not is_write and key == token(missed.key):
            version = [] if missed.assumes is None else [missed.assumes]
            if missed.target not in writers if history.has_lists else writers == version:
                return True
        if observed_at is None and missed.target in writers:
            observed_at = step
    return False


def _is_justified(history: RecordedTransactions, edge: Dependency, level: Level) -> bool:
    if edge.scan is not None:
        return edge.assumes is None and is_shown_by_scan(history, edge)
    if _is_choice(edge):
        wrote = [token(edge.key) in history.writes[one] for one in (edge.source, edge.target)]
        return history.has_absences and wrote == [edge.kind == "wr", edge.kind == "rw"]
    if (edge.kind, edge.source, edge.assumes) == ("ww", history.init, None):
        return True
    return _is_shown_by_items(history, edge, level)


def _is_shown_by_items(history: RecordedTransactions, edge: Dependency, level: Level) -> bool:
    key = token(edge.key)
    reads = list(history.reads(edge.source, key))
    of_source = set(history.writes[edge.source].get(key, ()))
    of_target = set(history.writes[edge.target].get(key, ()))
    if edge.assumes is not None:
        history.require_committed(edge.assumes, level)
        assumed = history.writes[edge.assumes].get(key, ())
        is_shown = (edge.kind == "ww" and edge.assumes == edge.source) or (
            edge.kind == "rw" and not history.has_lists and assumed[-1:] in reads
        )
        return is_shown and bool(assumed and of_target) and edge.assumes != edge.target
    match edge.kind:
        case "wr":
            return any(of_source.intersection(read) for read in history.reads(edge.target, key))
        case "rw" if history.has_lists:
            return any(of_target.difference(read) for read in reads)
        case "rw":
            return bool(of_target) and [] in reads
        case "ww":
            if not history.has_lists or edge.reader not in history.operations:
                return False
            return any(
                _shows(read, of_source, of_target) for read in history.reads(edge.reader, key)
            )
        case _:
            return history.precedes(edge.source, edge.target, in_process=edge.kind == "process")


def _shows(read: Sequence[Hashable], first: set[Hashable], second: set[Hashable]) -> bool:
    """Whether the list has an element of `first`, and one of `second` later or not at all."""
    at = next((at for at, value in enumerate(read) if value in first), None)
    return at is not None and bool(second.difference(read[:at]))


def _classify(kinds: Sequence[str]) -> tuple[CycleClass, Ordering]:
    ordering = Ordering(2 if "realtime" in kinds else 1 if "process" in kinds else 0)
    if "rw" not in kinds:
        return CycleClass.G1C if "wr" in kinds else CycleClass.G0, ordering
    if kinds.count("rw") == 1:
        return CycleClass.G_SINGLE, ordering
    is_adjacent = any(kinds[at - 1] == kind == "rw" for at, kind in enumerate(kinds))
    return CycleClass.G2 if is_adjacent else CycleClass.G_NONADJACENT, ordering


class _Combinations:
    """Combinations of assumptions that cannot all hold. Of two writes, exactly one comes first."""

    def __init__(self) -> None:
        self._short: list[set[_Assumption]] = []
        """The combinations of at most one assumption, from which propagation can start."""
        self._containing: dict[_Assumption, list[set[_Assumption]]] = {}

    def add(self, assumptions: Iterable[_Assumption]) -> None:
        combination = set(assumptions)
        if len(combination) <= 1:
            self._short.append(combination)
        for assumption in combination:
            self._containing.setdefault(assumption, []).append(combination)

    def contradict(self, assumptions: Sequence[_Assumption]) -> bool:
        """Whether unit propagation from these assumptions completes one of the combinations."""
        known = set(assumptions)
        pending = [*self._short, *(c for one in assumptions for c in self._containing.get(one, ()))]
        while pending:
            missing = pending.pop() - known
            if not missing:
                return True
            if len(missing) == 1:
                key, earlier, later = missing.pop()
                if (opposite := (key, later, earlier)) not in known:
                    known.add(opposite)
                    pending += self._containing.get(opposite, ())
        return False
