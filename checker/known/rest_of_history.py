"""Look for further violations in a history that has one, and say which operations stay unchecked.

A checker stops at one violation. Each object is therefore checked by itself. A register is then checked
again without the results that show its violation, until it has no more. Removing a result cannot cause
a violation, so each one that this finds is in the real history too.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import Any

from msgspec import structs

lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.follow_up.damage import counts_losses, misses_writes
lazy from gong.checker.follow_up.final_reads import anomaly_of_final_reads, final_reads_of
lazy from gong.checker.follow_up.final_state import is_in_real_time
lazy from gong.checker.follow_up.lost_writes import RegisterHistory, holds_values
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.model import ANYWHERE, Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.values import token
lazy from gong.checker.verdict import Counterexample, Invalid, NotLinearizable, Undecided, Verdict
lazy from gong.conclusion import MISSED_WRITE, UNDECIDED
lazy from gong.findings import Finding, Kind, Level
lazy from gong.history import History, Operation, Outcome

_WORK_MAX, _WORK_OF_A_CHECK = 400_000, 2_000
"""The repeated checks of a history may read so many operations, each counting as at least so many. That
takes a few seconds, and unlike a time limit it gives the same result on each machine."""


@dataclass(slots=True)
class Account:
    """What the checks after a known failure have covered, by the indices of the operations."""

    seen: set[int] = field(default_factory=set)
    unjudged: set[int] = field(default_factory=set)

    def add(self, part: Iterable[Operation], *, unjudged: Iterable[Operation]) -> None:
        """Note that a part has been judged, apart from some of its operations."""
        self.seen.update(each.index for each in part)
        self.unjudged.update(each.index for each in unjudged)

    def describe_unjudged(self, history: History) -> str | None:
        """Count the operations that no check has covered, if there are any."""
        first = next((each for each in history.operations if each.index in self.unjudged), None)
        if first is None:
            return None
        place = (
            f"line {first.line:,} of the history" if first.line else f"number {first.index + 1:,}"
        )
        return (
            f"{len(self.unjudged):,} of {len(history.operations):,} operations were not checked, "
            "because the check cannot go on after the known failure, so they may hide another. "
            f"The first is {place}"
        )


def end_of(operation: Operation) -> int:
    """Return when the client stopped waiting for an operation."""
    return int(operation.return_time or operation.call_time)


def anomaly(name: str, text: str = "") -> Finding:
    """Return one anomaly of a history, which a declaration may accept."""
    return Finding(Level.VIOLATION, text, kind=Kind.VIOLATION, subject=str(name))


def sightings_in(verdict: Verdict, history: History, model: Model | None) -> Iterator[Finding]:
    """Yield the anomalies that a verdict names, beginning with that of its counterexample."""
    if isinstance(verdict, Undecided) and not verdict.lacks_operations:
        yield anomaly(UNDECIDED)
    if not isinstance(verdict, NotLinearizable | Invalid):
        return
    found = verdict.counterexample
    cited = _cited(found, history.operations)
    evidence = found.without_faults  # a regular expression must not match the name of a fault
    is_dated = model is not None and holds_values(model) and found.anomaly in MISSED_WRITE
    yield structs.replace(
        anomaly(found.anomaly, evidence),
        time=max(map(end_of, cited), default=None),
        since=min(each.call_time for each in cited) if is_dated and cited else None,
    )
    for each in _anomalies(verdict):
        text = str(each.get("explanation", evidence))
        yield structs.replace(anomaly(each["name"], text), count=each.get("count", 1))


@dataclass(slots=True)
class RestOfHistory:
    """The further checks of one history."""

    history: History
    model: Model
    guarantees: Sequence[str]
    check: Callable[[History, str], Verdict]
    """Checks a part of the history for one of the guarantees."""
    account: Account = field(default_factory=Account)
    """It is complete when `sightings` is exhausted."""
    _work: int = 0

    def sightings(self) -> Iterator[Finding]:
        """Yield all anomalies that can be found. The caller may stop at one that it does not accept."""
        firsts: dict[str, Finding] = {}
        for guarantee, part in self._parts(self.history.operations):
            for each in self._examine(part, guarantee):
                firsts.setdefault(each.name, each)
                yield each
        if firsts and Anomaly.LOST_WRITE not in firsts and (last := self._final_anomaly(firsts)):
            # As for any lost write, a regular expression is compared with the explanation.
            yield anomaly(last, next(iter(firsts.values())).text)

    def _final_anomaly(self, seen: Collection[str]) -> str | None:
        """Return what the final reads show. Their own checks may take a loss for another stale read."""
        history, model, since = self.history, self.model, final_reads_of(self.history)
        if not is_in_real_time(self.guarantees):
            return None
        if counts_losses(model):
            return Anomaly.LOST_WRITE if misses_writes(history, model, since) else None
        return anomaly_of_final_reads(history, model, since) if Anomaly.STALE_READ in seen else None

    def sightings_before(self, time: float) -> Iterator[Finding]:
        """Yield the anomalies that the history already had at this time."""
        for guarantee, part in self._parts(_before(self.history.operations, time)):
            for each in sightings_in(*self._check(part, guarantee), self.model):
                yield structs.replace(
                    each, time=int(time if each.time is None else min(each.time, time))
                )

    def _parts(self, operations: Sequence[Operation]) -> Iterator[tuple[str, list[Operation]]]:
        """Only linearizability is local, so other guarantees need the whole history."""
        for guarantee in self.guarantees:
            is_local = guarantee == "linearizable" and not isinstance(self.model, GuaranteeModel)
            parts: dict[Hashable, list[Operation]] = {}
            for each in operations:
                name = self.model.partition(each) if is_local else None
                parts.setdefault(name, []).append(each)
            yield from ((guarantee, part) for part in parts.values())

    def _check(self, part: Sequence[Operation], guarantee: str) -> tuple[Verdict, History]:
        """Return the verdict, and the history to which its indices refer."""
        history = History(
            operations=[structs.replace(each, index=index) for index, each in enumerate(part)],
            # Given the faults, an explanation may prefer an earlier violation that has no name.
            annotations=[each for each in self.history.annotations if each.f == "heal"],
            header=self.history.header,
        )
        if not any(each.outcome is Outcome.OK for each in part):
            reason = "no operation succeeded"
            return Undecided(reason, lacks_operations=True, doubt=Kind.NO_RESULT), history
        return self.check(history, guarantee), history

    def _examine(self, part: list[Operation], guarantee: str) -> Iterator[Finding]:
        remaining = part
        while True:
            verdict, checked = self._check(remaining, guarantee)
            if not isinstance(verdict, NotLinearizable | Invalid):
                yield from sightings_in(verdict, checked, self.model)
                self.account.add(part, unjudged=())
                return
            found = verdict.counterexample
            culprit = remaining[found.operation]
            cited = _cited(found, remaining)
            if remaining is not part and found.anomaly == Anomaly.NO_VALID_ORDER:
                cited = []
                break  # it may be another failure, or what is left of the last one
            yield from sightings_in(verdict, checked, self.model)
            if _lists_all_anomalies(verdict, self.model):
                self.account.add(part, unjudged=())
                return
            self._work += max(len(remaining), _WORK_OF_A_CHECK)
            may_go_on = guarantee == "linearizable" and self._work <= _WORK_MAX
            blamed = remaining[found.culprit]
            if not (may_go_on and (fewer := self._without(blamed, cited, remaining))):
                break
            remaining = fewer
        # The checker need not have named the first violation.
        until = end_of(culprit)
        earlier, _ = self._check(_before(remaining, until), guarantee)
        if isinstance(earlier, NotLinearizable | Invalid) or guarantee != "linearizable":
            until = 0
        evidence = {each.index for each in cited if each.call_time <= culprit.call_time}
        unjudged = [e for e in remaining if end_of(e) >= until and e.index not in evidence]
        self.account.add(part, unjudged=unjudged)

    def _without(
        self, culprit: Operation, cited: Sequence[Operation], part: Sequence[Operation]
    ) -> list[Operation] | None:
        """Remove the results that are wrong in the same way as the culprit's, if that is possible.

        A cas that may have written becomes a plain write, because later operations depend on its effect.
        """
        is_plain = holds_values(self.model) and not traits_of(self.model).has_versions
        if not is_plain or any(each.f == "append" for each in part):
            return None
        if culprit.is_mismatch:
            return [each for each in part if each is not culprit]
        register = RegisterHistory(self.history, self.model.reading(()), ())
        if (value := register.found(culprit)) is ANYWHERE:
            return None
        later = (e for e in part if e.call_time > end_of(culprit) and register.changes(e))
        rewrites = (e for e in later if e.outcome is Outcome.OK and register.written(e) == value)
        since = min(each.call_time for each in cited)
        until = min((each.call_time for each in rewrites), default=inf)
        kept = []
        for each in part:
            is_cas = (
                each.f == "cas" and each.outcome is not Outcome.FAILED and register.changes(each)
            )
            found = token(each.value[0]) if is_cas else register.found(each)
            if found != value or not since <= each.call_time < until:
                kept.append(each)
            elif is_cas:
                new = each.value[1]
                output = new if each.outcome is Outcome.OK else None
                kept.append(structs.replace(each, f="write", value=new, output=output))
        return kept


def _cited(found: Counterexample, operations: Sequence[Operation]) -> list[Operation]:
    """Return the evidence. The steps of the explanation may have more than the proof needs."""
    indices = {*found.operations, *(step.operation for step in found.timeline)}
    return [operations[index] for index in sorted(indices)]


def _anomalies(verdict: NotLinearizable | Invalid) -> Sequence[dict[str, Any]]:
    return verdict.findings.as_json().get("anomalies", ()) if isinstance(verdict, Invalid) else ()


def _lists_all_anomalies(verdict: NotLinearizable | Invalid, model: Model) -> bool:
    if not (isinstance(verdict, Invalid) and isinstance(model, GuaranteeModel)):
        return False
    has_gap = isinstance(verdict.findings, Tally) and verdict.findings.undecided is not None
    return bool(_anomalies(verdict)) and not has_gap


def _before(operations: Iterable[Operation], time: float) -> list[Operation]:
    """Return the history as it was at this time, when some outcomes were still unknown."""
    pending = {"outcome": Outcome.UNKNOWN, "output": None, "return_": None, "return_time": None}
    return [
        each if end_of(each) < time else structs.replace(each, **pending, error=None, stamp=None)
        for each in operations
        if each.call_time < time
    ]
