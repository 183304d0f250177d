"""Explain an anomaly: name it, list its transactions, and give the reason for each edge."""

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Final

from gong.checker.models.isolation import (
    CYCLES,
    MISSED_WRITES,
    PHANTOMS,
    BaseLevel,
    CycleClass,
    KeyRule,
)
from gong.checker.transactions.graph import NOBODY, PROCESS, REALTIME, RW, WR, WW, Edge
from gong.history import Operation, Outcome
lazy from gong.checker.explain.explanation import Explanation, TimelineStep, unexplained
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.explain.wording.timeline import place
lazy from gong.checker.models.predicates import Deleted
lazy from gong.checker.transactions.found import AssumedOrder, BadRow, Proof, ReadAnomaly
lazy from gong.checker.transactions.initial import swapped
lazy from gong.checker.transactions.parsing import (
    LIST_APPEND,
    MicroOperation,
    Scan,
    Transaction,
    parse,
)
lazy from gong.checker.transactions.row_wording import MEANINGS, RowWording, label, scan_text, shown
lazy from gong.checker.values import Value, token, value_of
lazy from gong.checker.verifier.transactions.evidence import EdgeKind

KIND_NAMES: Final[dict[int, EdgeKind]] = {
    WW: "ww", WR: "wr", RW: "rw", PROCESS: "process", REALTIME: "realtime",
}  # fmt: skip

_CYCLE_MEANINGS: Final = (
    "write cycle", "circular information flow", "read skew", "long fork", "write skew",
)  # fmt: skip

_MISS_MEANINGS: Final = {
    BaseLevel.MONOTONIC_ATOMIC_VIEW: "observed transaction vanishes",
    BaseLevel.READ_ATOMIC: "fractured read",
    BaseLevel.CAUSAL: "effect seen without its cause",
}

_OUTCOMES: Final = {
    Outcome.OK: "",
    Outcome.FAILED: "failed, ",
    Outcome.UNKNOWN: "outcome unknown, ",
}

_ELEMENTS_MAX: Final = 6
"""A longer list is shown by its end, which is where reads differ."""

_MICROS_MAX: Final = 8
"""Of a longer transaction, only the micro-operations on the keys of the anomaly are shown."""

_MISSES_MAX: Final = 3
"""The number of missing rows that an explanation names. The certificate has all of them."""


@dataclass(frozen=True, slots=True)
class Member:
    """A transaction that takes part in an anomaly."""

    operation: Operation
    text: str
    """Its micro-operations in Jepsen's notation, such as `[r 1 [4 5]] [append 2 6]`."""


@dataclass(frozen=True, slots=True)
class CycleStep:
    """An edge of a cycle. `source` and `target` are indices of operations."""

    source: int
    target: int
    kind: EdgeKind
    key: Value
    reason: str


@dataclass(frozen=True, slots=True, kw_only=True)
class TransactionAnomaly:
    """One occurrence of an anomaly."""

    name: str
    """Elle's name for it, such as "G2-item"."""
    meaning: str
    """Its usual name, such as "write skew"."""
    transactions: tuple[Member, ...]
    cycle: tuple[CycleStep, ...]
    """Empty if one or two reads show the anomaly."""
    explanation: Explanation
    summary: str = ""
    """The headline of the explanation, without the name of the anomaly."""


class Wording:
    """Explains the anomalies of one history. It parses only the transactions that it mentions."""

    def __init__(
        self,
        operations: Sequence[Operation],
        model: str,
        transaction: Callable[[int], Transaction] | None = None,
        initial: Value = None,
    ) -> None:
        """`transaction` is that of the `Analysis`, which knows the delete that a read saw.

        In the operations, nil and an `initial` value are `swapped`.
        """
        self._operations, self._initial = operations, initial
        self._transaction = cache(transaction or (lambda n: parse(operations[n], model)))
        self._rows = RowWording(self._transaction)
        self._has_lists = model == LIST_APPEND
        self._wrote = "appended" if self._has_lists else "wrote"

    def explain(self, name: str, example: ReadAnomaly | BadRow | Proof) -> TransactionAnomaly:
        """Return an example of an anomaly in words."""
        with optional("explain the verdict"):
            return self._in_words(name, example)
        return self._without_words(name, example)  # type: ignore[unreachable]

    def _without_words(
        self, name: str, example: ReadAnomaly | BadRow | Proof
    ) -> TransactionAnomaly:
        if isinstance(example, ReadAnomaly):
            numbers = [reader for reader, _ in example.reads]
        elif isinstance(example, BadRow):
            numbers = [example.reader]
        else:
            numbers = [edge.source for edge in example.cycles[0] if edge.source != NOBODY]
        members = tuple(Member(self._operations[number], "") for number in sorted({*numbers}))
        explanation = unexplained(name)
        return TransactionAnomaly(
            name=name, meaning=name, transactions=members, cycle=(), explanation=explanation
        )

    def _in_words(self, name: str, example: ReadAnomaly | BadRow | Proof) -> TransactionAnomaly:
        cycle: tuple[CycleStep, ...] = ()
        witnesses: dict[int, Member] = {}
        if isinstance(example, ReadAnomaly):
            numbers = [*example.writers, *(reader for reader, _ in example.reads)]
            keys = {self._read(example).key}
            meaning, words = self._words_for(name)
            summary, reason = words(example)
        elif isinstance(example, BadRow):
            numbers, keys = [*example.writers, example.reader], {example.key}
            meaning = MEANINGS.get(name) or self._words_for(name)[0]
            summary, reason = self._rows.bad_row(name, example)
        else:
            edges = example.cycles[0]
            # A missed write has few cases, so the explanation gives all of them.
            others = example.cycles[1:] if name in MISSED_WRITES else []
            cited = [edge for one in (edges, *others) for edge in one]
            numbers = [n for e in cited for n in (e.source, e.assumes) if n != NOBODY]
            numbers += (n for e in cited if (given := _given(e, example)) for n in given[2:])
            misses = example.misses[:_MISSES_MAX]
            numbers += (number for miss in misses for number in (miss.reader, miss.writer))
            keys = {edge.key for edge in cited} | {miss.key for miss in misses}
            readers = (e.reader for e in edges if e.reader not in (NOBODY, *numbers))
            witnesses = {reader: self._witness(reader, edges) for reader in readers}
            cycle = tuple(self._step(edge, Proof([]) if others else example) for edge in edges)
            meaning = _meaning(name, edges)
            chain = " before ".join(f"T{step.source}" for step in (*cycle, cycle[0]))
            summary = f"the history requires {chain}, which is impossible."
            cases = self._why_overwritten(example) if others else _cases(example)
            reason = "\n".join((*map(self._rows.miss, misses), *map(_line_of, cycle), *cases))
        listed = {number: self._member(number, keys) for number in numbers} | witnesses
        members = tuple(listed[number] for number in sorted(listed))
        title = name if name.replace("-", " ") == meaning else f"{name} ({meaning})"
        explanation = Explanation(
            anomaly=name,
            headline=f"{title}: {summary}",
            steps=tuple(map(_timeline_step, members)),
            reason=reason,
        )
        return TransactionAnomaly(
            name=name,
            meaning=meaning,
            transactions=members,
            cycle=cycle,
            summary=summary,
            explanation=explanation,
        )

    def _verb(self, value: Hashable) -> str:
        return "deleted" if isinstance(value, Deleted) else self._wrote

    def _name(self, number: int) -> str:
        return label(self._transaction(number).operation)

    def _version(self, value: Hashable) -> str:
        """Format what a read returned, as it was recorded."""
        initial = token(self._initial)
        return shown(initial if value is None else None if value == initial else value)

    def _result(self, values: Sequence[Hashable], end: int | None = None) -> str:
        """Format a result. A long list is shown by its last elements before `end`."""
        if not self._has_lists:
            return self._version(values[0] if values else None)
        end = len(values) if end is None or len(values) <= _ELEMENTS_MAX else end
        start = max(end - _ELEMENTS_MAX, 0)
        before, after = ["…"] if start else [], ["…"] if end < len(values) else []
        return f"[{' '.join((*before, *map(shown, values[start:end]), *after))}]"

    def _member(self, number: int, keys: set[Hashable]) -> Member:
        transaction = self._transaction(number)
        parts: list[str] = []
        steps: dict[int, MicroOperation | Scan] = {
            transaction.step(at): micro for at, micro in enumerate(transaction.micros)
        }
        steps |= {scan.step: scan for scan in transaction.scans}
        for _, step in sorted(steps.items()):
            if isinstance(step, Scan):
                parts.append(scan_text(step, keys))
                continue
            is_write, key, values = step
            if len(steps) > _MICROS_MAX and key not in keys:
                parts += [] if parts[-1:] == ["…"] else ["…"]
            elif is_write and isinstance(values[0], Deleted):
                parts.append(f"[delete {shown(key)}]")
            elif is_write:
                name = "append" if self._has_lists else "w"
                parts.append(f"[{name} {shown(key)} {shown(values[0])}]")
            else:
                result = self._result(values) if transaction.is_ok else "?"
                parts.append(f"[r {shown(key)} {result}]")
        return Member(swapped(transaction.operation, self._initial), " ".join(parts))

    # Cycles

    def _witness(self, number: int, cycle: Sequence[Edge]) -> Member:
        """Show a transaction outside the cycle by the reads that put the cycle's appends in order."""
        transaction = self._transaction(number)
        cited = {
            (edge.key, value)
            for edge in cycle
            if edge.reader == number
            for writer in (edge.source, edge.target)
            for value in self._transaction(writer).writes.get(edge.key, ())
        }
        parts: list[str] = []
        for _, key, values in transaction.micros:
            ends = [end for end, value in enumerate(values, start=1) if (key, value) in cited]
            if ends:
                parts.append(f"[r {shown(key)} {self._result(values, ends[-1])}]")
            elif parts[-1:] != ["…"]:
                parts.append("…")
        return Member(transaction.operation, " ".join(parts))

    def _step(self, edge: Edge, proof: Proof) -> CycleStep:
        source, target = (self._transaction(number).operation for number in edge[:2])
        reason = f"{self._reason(edge)}.{self._why_assumed(edge, proof)}"
        return CycleStep(
            source.index, target.index, KIND_NAMES[edge.kind], value_of(edge.key), reason
        )

    def _reads(self, number: int, key: Hashable) -> list[tuple[Hashable, ...]]:
        return [read.values for _, read in self._transaction(number).reads() if read.key == key]

    def _reason(self, edge: Edge) -> str:
        source, target = self._name(edge.source), self._name(edge.target)
        if edge.kind == REALTIME:
            return f"{source} completed before {target} started"
        if edge.kind == PROCESS:
            return f"process {self._operations[edge.source].process} ran {source} before {target}"
        if edge.scan != NOBODY or (edge.assumes == edge.source and edge.kind != WW):
            return self._rows.reason(edge)
        if edge.key is None:
            return f"{source} is the init, which precedes every transaction"
        return self._item_reason(edge)

    def _item_reason(self, edge: Edge) -> str:
        source, target = self._name(edge.source), self._name(edge.target)
        key = f"key {shown(edge.key)}"
        first, second = (self._transaction(n).writes.get(edge.key, []) for n in edge[:2])
        if edge.kind == WR:
            reads = self._reads(edge.target, edge.key)
            value = next(value for read in reads for value in reversed(read) if value in first)
            return f"{target} read {shown(value)} from {key}, which {source} {self._verb(value)}"
        if edge.kind == RW:
            return self._missed_write(edge, second)
        if isinstance(first[-1], Deleted) or isinstance(second[0], Deleted):
            return (
                f"{source} {self._verb(first[-1])} {key} before {target} {self._verb(second[0])} it"
            )
        if edge.assumes != NOBODY:
            return (
                f"{source} {self._wrote} {shown(first[-1])} to {key} before {target} "
                f"{self._wrote} {shown(second[0])}"
            )
        read, earlier, later = next(
            (read, value, other)
            for read in self._reads(edge.reader, edge.key)
            for at, value in enumerate(read)
            if value in first
            for other in second
            if other not in read[:at]
        )
        shows = "before" if later in read else "but not"
        return (
            f"{self._name(edge.reader)} read {key} with {source}'s element {shown(earlier)} "
            f"{shows} {target}'s element {shown(later)}"
        )

    def _missed_write(self, edge: Edge, written: list[Hashable]) -> str:
        source, target = self._name(edge.source), self._name(edge.target)
        read = f"{source} read key {shown(edge.key)} as"
        if self._has_lists:
            reads = self._reads(edge.source, edge.key)
            values, missed = next((r, v) for r in reads for v in written if v not in r)
            return f"{read} {self._result(values)}, without {target}'s element {shown(missed)}"
        version = [] if edge.assumes == NOBODY else self._transaction(edge.assumes).writes[edge.key]
        last = written[-1]
        change = "deleted" if isinstance(last, Deleted) else f"overwrote with {shown(last)}"
        return f"{read} {self._result(version[-1:])}, which {target} {change}"

    def _why_overwritten(self, proof: Proof) -> Iterator[str]:
        """Say why the write that a read missed is newer than the version that it returned."""
        *misses, cycle = proof.cycles
        forced = {}
        for miss in misses:
            read, *path = _starting_at(miss, next(edge for edge in miss if edge.kind == RW))
            forced[Edge(read.target, read.assumes, WW, read.key, assumes=read.target)] = read, path
        reversal, *chain = _starting_at(cycle, next(iter(forced)))
        yield f"{self._name(reversal.source)}'s write came after {self._name(reversal.target)}'s:"
        for edge in chain:
            line = _line_of(self._step(edge, proof._replace(cycles=[])))
            if edge in forced:
                read, path = forced[edge]
                line += (
                    f" {self._name(read.source)} read the latter although "
                    f"{self._name(edge.source)} was visible to it: "
                    f"{'; '.join(map(self._reason, path))}."
                )
            yield f"  {line}"

    def _why_given(self, given: AssumedOrder) -> str:
        (key, earlier, later), rule, first, second = given
        uses = [
            f"{self._name(user)} {'wrote' if user == writer else 'read'} "
            f"{shown(self._transaction(writer).writes[key][-1])}"
            for user, writer in ((first, earlier), (second, later))
        ]
        if rule is KeyRule.WFR:
            return " before ".join(uses)
        order = Edge(first, second, PROCESS if rule is KeyRule.SEQUENTIAL else REALTIME)
        return f"{', '.join(uses)}, and {self._reason(order)}"

    def _why_assumed(self, edge: Edge, proof: Proof) -> str:
        """Say why two writes cannot have happened in the other order."""
        if given := _given(edge, proof):
            return f" That order follows from {given.rule}, because {self._why_given(given)}."
        if edge.assumes == edge.source and edge.kind != WW:
            return ""
        reversal = edge.key, edge.target, edge.assumes
        others = [
            (cycle, other)
            for cycle in (proof.cycles if edge.assumes != NOBODY else ())
            for other in cycle
            if (other.key, other.assumes, other.target) == reversal and edge not in cycle
        ]
        if not others:
            return ""
        cycle, other = min(others, key=lambda pair: len(pair[0]))
        earlier, later = self._name(edge.assumes), self._name(edge.target)
        if len(cycle) == 2 and other.kind == WW and cycle[cycle[0] is other].assumes == NOBODY:
            because = self._reason(cycle[cycle[0] is other])
            return f" {later}'s write came after {earlier}'s, because {because}."
        path = "".join(f"{self._name(e.source)} -{KIND_NAMES[e.kind]}-> " for e in cycle)
        return (
            f" If {later}'s write came before {earlier}'s, there would be another cycle: "
            f"{path}{self._name(cycle[0].source)}."
        )

    # Anomalies that one or two reads show. Each method returns a summary and a reason.

    def _words_for(self, name: str) -> tuple[str, Callable[[ReadAnomaly], tuple[str, str]]]:
        """Return the usual name of an anomaly, and the method that explains it."""
        return {
            "garbage-read": ("read of a value never written", self._garbage),
            "duplicate-elements": ("duplicate write", self._duplicate),
            "misordered-appends": ("reordered writes", self._misordered),
            "cyclic-versions": ("stale read", self._reverted),
            "G1a": ("aborted read", self._aborted),
            "dirty-update": ("write on top of an aborted write", self._dirty_update),
            "G1b": ("intermediate read", self._intermediate),
            "incompatible-order": ("diverging reads", self._incompatible),
            "future-read": ("read from the future", self._future),
            "lost-update": ("lost update", self._lost_update),
            "internal": ("inconsistency within a transaction", self._internal),
        }[name]

    def _read(self, sighting: ReadAnomaly, which: int = 0) -> MicroOperation:
        reader, position = sighting.reads[which]
        return self._transaction(reader).micros[position]

    def _saw(self, sighting: ReadAnomaly) -> str:
        read = self._read(sighting)
        value = self._version(read.values[sighting.element])
        return f"{self._name(sighting.reads[0][0])} read {value} from key {shown(read.key)}"

    def _garbage(self, sighting: ReadAnomaly) -> tuple[str, str]:
        reason = "Every key must start empty, so record any preloaded data as a transaction."
        if self._initial is not None:
            reason = f"Every key starts at {self._version(None)}."
        elif not self._has_lists:
            reason = (
                "Every key starts empty. If the test preloads data, pass --initial or record it "
                "as a transaction."
            )
        return f"{self._saw(sighting)}, but no transaction wrote that value to it.", reason

    def _duplicate(self, sighting: ReadAnomaly) -> tuple[str, str]:
        return f"{self._saw(sighting)} twice in one list.", "The value was appended only once."

    def _misordered(self, sighting: ReadAnomaly) -> tuple[str, str]:
        (writer,) = sighting.writers
        appends = self._transaction(writer).writes[self._read(sighting).key]
        return (
            f"{self._saw(sighting)} ahead of a value that {self._name(writer)} appended earlier.",
            f"{self._name(writer)} appended {self._result(appends)}, in that order.",
        )

    def _reverted(self, sighting: ReadAnomaly) -> tuple[str, str]:
        first, second = (self._name(number) for number, _ in sighting.reads)
        is_write, key, values = self._read(sighting)
        used = f"{'written' if is_write else 'read'} {self._result(values)}"
        nil = self._version(None)
        return (
            f"{second} read key {shown(key)} as {nil} after {first} had {used}.",
            f"The assumed order puts {nil} after that value, but {nil} is the first version.",
        )

    def _aborted(self, sighting: ReadAnomaly) -> tuple[str, str]:
        writer = self._name(sighting.writers[0])
        wrote = self._verb(self._read(sighting).values[sighting.element])
        return (
            f"{self._saw(sighting)}, which the failed transaction {writer} {wrote}.",
            "The writes of a failed transaction must never be visible.",
        )

    def _dirty_update(self, sighting: ReadAnomaly) -> tuple[str, str]:
        failed, committed = map(self._name, sighting.writers)
        return (
            f"{self._saw(sighting)}, which {committed} appended after an element of {failed}.",
            f"{failed} failed, so {committed} committed a list that contains an aborted write.",
        )

    def _intermediate(self, sighting: ReadAnomaly) -> tuple[str, str]:
        (writer,) = sighting.writers
        final = shown(self._transaction(writer).writes[self._read(sighting).key][-1])
        return (
            f"{self._saw(sighting)}, which is not {self._name(writer)}'s last write to that key.",
            f"{self._name(writer)} went on to write {final}, and only that state may be visible.",
        )

    def _future(self, sighting: ReadAnomaly) -> tuple[str, str]:
        return f"{self._saw(sighting)} before it {self._wrote} that value itself.", ""

    def _incompatible(self, sighting: ReadAnomaly) -> tuple[str, str]:
        one, other = (self._name(reader) for reader, _ in sighting.reads)
        first, second = self._read(sighting), self._read(sighting, 1)
        pairs = enumerate(zip(first.values, second.values, strict=False), start=1)
        at, (mine, theirs) = next((at, pair) for at, pair in pairs if pair[0] != pair[1])
        return (
            f"two reads of key {shown(first.key)} disagree on the order of its appends.",
            f"Element {at} is {shown(mine)} for {one}, but {shown(theirs)} for {other}.",
        )

    def _lost_update(self, sighting: ReadAnomaly) -> tuple[str, str]:
        one, other = (self._name(reader) for reader, _ in sighting.reads)
        _, key, values = self._read(sighting)
        return (
            (
                f"{one} and {other} both read key {shown(key)} as {self._result(values)}, and "
                f"both {self._wrote} to it."
            ),
            "Both committed, so the later of the two did not see the write of the earlier.",
        )

    def _internal(self, sighting: ReadAnomaly) -> tuple[str, str]:
        ((reader, position),) = sighting.reads
        _, key, values = self._read(sighting)
        expected: tuple[Hashable, ...] = ()
        is_exact = not self._has_lists
        for is_write, other, earlier in self._transaction(reader).micros[:position]:
            if other == key:
                expected = expected + earlier if is_write and self._has_lists else earlier
                is_exact = is_exact or not is_write
        return (
            f"{self._name(reader)} read key {shown(key)} as {self._result(values)}.",
            (
                "After its own earlier reads and writes, the result had to "
                f"{'be' if is_exact else 'end in'} {self._result(expected)}."
            ),
        )


def _given(edge: Edge, proof: Proof) -> AssumedOrder | None:
    return next((g for g in proof.given if g.order == (edge.key, edge.assumes, edge.target)), None)


def _starting_at(cycle: list[Edge], edge: Edge) -> list[Edge]:
    at = cycle.index(edge)
    return cycle[at:] + cycle[:at]


def _meaning(name: str, cycle: Sequence[Edge]) -> str:
    kinds = {edge.kind for edge in cycle}
    if name in MISSED_WRITES:
        return _MISS_MEANINGS[MISSED_WRITES[name].base] if WR in kinds else "stale read"
    cycle_class, _ = CYCLES[name]
    if name in PHANTOMS:
        is_single = cycle_class is CycleClass.G_SINGLE
        return "phantom" if is_single else f"{_CYCLE_MEANINGS[cycle_class]} through a predicate"
    is_one_key = len({edge.key for edge in cycle if edge.key is not None}) == 1
    if cycle_class is CycleClass.G_SINGLE and is_one_key:
        if kinds & {PROCESS, REALTIME}:
            return "stale read"
        return "non-repeatable read" if WR in kinds else "lost update"
    if (
        cycle_class is CycleClass.G1C
        and kinds <= {WR, PROCESS, REALTIME}
        and is_one_key
        and len(kinds) > 1
    ):
        return "read from the future"
    return _CYCLE_MEANINGS[cycle_class]


def _line_of(step: CycleStep) -> str:
    return f"T{step.source} before T{step.target} ({step.kind}): {step.reason}"


def _cases(proof: Proof) -> list[str]:
    """Mention the other cases of a proof, if the reasons of the edges do not cover them."""
    first, *others = ([e for e in cycle if e.assumes != NOBODY] for cycle in proof.cycles)
    if proof.misses:
        cases = (
            f"Every other case leads to a cycle too. The certificate lists all {len(others) + 1}."
        )
        return [cases] if others else []
    if not first or all(len({(e.key, e.assumes, e.target) for e in one}) <= 1 for one in others):
        return []
    return [
        (
            "The history does not show the order of these writes, but every order leads to such a "
            f"cycle. The certificate lists all {len(proof.cycles)} cases."
        )
    ]


def _timeline_step(member: Member) -> TimelineStep:
    operation = member.operation
    node = "" if operation.node is None else f"node {operation.node}, "
    where = f"{_OUTCOMES[operation.outcome]}process {operation.process}, {node}{place(operation)}"
    return TimelineStep(
        text=f"{label(operation)}: {member.text} ({where})",
        operation=operation.index,
        process=operation.process,
        node=operation.node,
        line=operation.line,
    )
