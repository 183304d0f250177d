"""Accept the failures that a test declares with `--known-failure`, and only those.

    ANOMALY[,ANOMALY…][: REGEX][ after FAULT[,FAULT…]]

A history cannot prove that a fault has caused a failure, so "after" means what it says: the fault has
begun before the failure. A checker stops at one violation, and an accepted one must not hide another.
The history is therefore checked again, key by key, and up to the start of each declared fault.
"""

import re
import warnings
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from math import inf
from typing import Final, Self

from msgspec import structs

from gong.checker import Invalid, Model, ModelWarning, NotLinearizable, Undecided, Verdict
from gong.checker.explain.explanation import Anomaly
from gong.checker.follow_up.lost_writes import holds_values
from gong.checker.input.suspect_answers import placeholders_as_values
from gong.checker.values import token
from gong.harness.diagnosis.failure import end_of, locate_failure
from gong.harness.faults.kinds import KINDS
from gong.harness.formatting.verdict_json import findings_json
from gong.harness.run.checks.findings import EndedRun, Finding, Level
from gong.harness.run.checks.history import budget_of, check_model, guarantees_of, model_used
from gong.harness.run.result import MISSED_WRITE, FindingKind, KnownFailure
from gong.harness.timeline.faults import Fault
from gong.history import History, Operation, Outcome
from gong.history.analysis import NS_PER_S

_FORM: Final = re.compile(
    r"(?s)(?P<anomalies>[^:]+?)(?:: (?P<text>.+?))?(?: after (?P<faults>\S+))?"
)
_UNDECIDED: Final = "a part of the history that gong could not check"
_ONLY_BY_NAME: Final = (Anomaly.LOST_WRITE, _UNDECIDED)
"""Declaring a `violation` does not accept these."""
_IN_LOGS: Final = (FindingKind.LOG_PATTERN, FindingKind.DEAD_THREAD)


@dataclass(frozen=True, slots=True)
class _Declaration:
    """One value of the option."""

    given: str
    anomalies: Collection[str]
    pattern: str
    faults: Collection[str]

    @classmethod
    def parse(cls, given: str) -> Self | None:
        if not (found := _FORM.fullmatch(re.sub(r", (?=\S+$)", ",", given.strip()))):
            return None
        anomalies = {each.strip() for each in found["anomalies"].split(",")}
        if Anomaly.LOST_WRITE in anomalies:  # a read that misses a lost write may get another name
            anomalies |= MISSED_WRITE
        faults = found["faults"].split(",") if found["faults"] else ()
        return cls(given, anomalies, found["text"] or "", faults)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Failure:
    """A failure of a run, in the terms of a declaration."""

    anomaly: str
    kind: str
    text: str
    seen_at: float


@dataclass(slots=True)
class KnownFailures:
    """Compares the failures of one run with the declarations of its test."""

    run: EndedRun
    accepted: list[KnownFailure] = field(default_factory=list)
    _refused: list[str] = field(default_factory=list)

    def accept_violation(self) -> bool:
        """Accept the violation of the history, if it has one and all its anomalies are declared."""
        verdict, run = self.run.verdict, self.run
        if not (isinstance(verdict, NotLinearizable | Invalid) and run.options.known_failures):
            return False
        found = verdict.counterexample
        kind = FindingKind.VIOLATION
        if run.observed.has_broken_invariant:
            kind = FindingKind.BROKEN_INVARIANT
        ends = (end_of(run.history.operations[index]) for index in found.operations)
        shown = _Failure(
            anomaly=str(found.anomaly),
            kind=kind,
            text=found.explanation,
            seen_at=max(ends, default=inf),
        )
        if (known := self._known(shown)) is None:
            return False
        with (
            placeholders_as_values(),
            warnings.catch_warnings(action="ignore", category=ModelWarning),
        ):
            if not all(map(self._known, self._hidden_by(shown, verdict))):
                return False
        self.accepted.append(known)
        return True

    def excused(self, found: Iterable[Finding]) -> Iterator[Finding]:
        """Yield the findings of the run, with a note in place of each failure that is declared."""
        run = self.run
        if self.accepted and run.observed.streaming.alarm:
            text = "--fail-fast stopped the run at a known failure, so the rest was not tested"
            yield Finding(Level.INCONCLUSIVE, text, kind=FindingKind.CUT_SHORT)
        for each in found:
            if each.level is not Level.FAILURE or not run.options.known_failures:
                yield each
                continue
            failure = _Failure(
                anomaly=each.kind, kind=each.kind, text=each.text, seen_at=self._seen_at(each)
            )
            if known := self._known(failure):
                self.accepted.append(known)
                yield replace(
                    each, level=Level.NOTE, text=f"Known failure: {each.text}", reason=None
                )
            else:
                yield replace(each, reason=None)  # that may list failures which are known
        if self._refused:
            listed = "; ".join(dict.fromkeys(self._refused))
            yield Finding(Level.NOTE, f"No known failure covers this: {listed}.", ["failed"])

    def _declarations(self) -> Iterator[_Declaration]:
        return filter(None, map(_Declaration.parse, self.run.options.known_failures))

    def _known(self, failure: _Failure) -> KnownFailure | None:
        """Return the entry for a failure if it is declared, or else remember that it is not."""
        for each in self._declarations():
            is_covered = failure.kind in each.anomalies and failure.anomaly not in _ONLY_BY_NAME
            if not (is_covered or failure.anomaly in each.anomalies):
                continue
            faults = [f for f in self._faults_of(each) if f.start < failure.seen_at]
            if (faults or not each.faults) and re.search(each.pattern, failure.text):
                return KnownFailure(
                    declaration=each.given,
                    anomaly=str(failure.anomaly),
                    fault=str(faults[-1]) if faults else "",
                    text=failure.text.partition("\n")[0],
                )
        before = (f.exact_name for f in self.run.timeline.faults if f.start < failure.seen_at)
        names = ",".join(dict.fromkeys(before))
        self._refused.append(
            f"{failure.anomaly} {f'after {names}' if names else 'before any fault'}"
        )
        return None

    def _faults_of(self, declaration: _Declaration) -> list[Fault]:
        """Return the faults of the run that a declaration names, unless they affected nothing."""
        layout = self.run.topology.layout(self.run.options.replicas)
        roles = {name: layout.role_of(node) for node, name in enumerate(layout.names, start=1)}
        found = []
        for fault in self.run.timeline.faults:
            kind = re.split("[:@]", fault.name)[0]
            kinds = {kind, re.split("[:@]", fault.exact_name)[0], fault.action}
            kinds.add(KINDS[kind].variant_of if kind in KINDS else "")
            places = {*fault.nodes, *(roles[node] for node in fault.nodes if node in roles)}
            names = {fault.name, fault.exact_name, *kinds}
            names |= {f"{each}:{place}" for each in kinds for place in places}
            if fault.has_effect and not names.isdisjoint(filter(None, declaration.faults)):
                found.append(fault)
        return found

    def _seen_at(self, finding: Finding) -> float:
        """Return the time by which a failure had occurred. It is infinite if only the end shows it."""
        run, limit_s = self.run, self.run.options.max_unavailable_s
        if finding.kind is FindingKind.UNAVAILABLE and limit_s is not None:
            first = next(each for each in run.figures.outages.windows if each.seconds > limit_s)
            return run.history.operations[0].call_time + first.end_s * NS_PER_S
        if finding.kind in _IN_LOGS:
            stored = structs.asdict(finding.stored(run.observed.last_words))
            judged = {"findings": [{name: stored[name] for name in ("kind", "quotes")}]}
            return locate_failure(run.directory.path, run.history, judged).time or inf
        exits = {each.text: each.noticed for each in run.observed.last_words.exits}
        return finding.time or exits.get(finding.text) or inf

    def _hidden_by(self, shown: _Failure, verdict: NotLinearizable | Invalid) -> Iterator[_Failure]:
        """Yield the other anomalies of the history, and those that precede a declared fault."""
        run, history = self.run, self.run.history
        for name in _names_in(verdict):
            yield replace(shown, anomaly=name, seen_at=inf)
        if (model := model_used(run.test.own_workload, history)) is None:
            return
        of_model = replace(shown, kind=FindingKind.VIOLATION, seen_at=inf)
        if verdict.counterexample.lost_writes:
            yield replace(of_model, anomaly=Anomaly.LOST_WRITE)
        # A history that breaks an invariant has not been checked with its model.
        if run.observed.has_broken_invariant or _has_separate_keys(history, model):
            yield from (
                replace(of_model, anomaly=n) for n in self._check(history.operations, model)
            )
        starts = (self._faults_of(each)[:1] for each in self._declarations())
        for time in sorted({fault.start for first in starts for fault in first}):
            for name in self._check(_before(history.operations, time), model):
                yield replace(of_model, anomaly=name, seen_at=time)

    def _check(self, operations: Sequence[Operation], model: Model) -> Iterator[str]:
        """Yield the anomalies of a part of the history."""
        history, budget = self.run.history, budget_of(self.run.options)
        for guarantee in guarantees_of(self.run.options, history.header, model):
            is_split = guarantee == "linearizable" and _has_separate_keys(history, model)
            parts: dict[object, list[Operation]] = {}
            for each in operations:
                part = parts.setdefault(token(each.key) if is_split else None, [])
                part.append(structs.replace(each, index=len(part)))
            for part in parts.values():
                if any(each.outcome is Outcome.OK for each in part):
                    checked = History(operations=part, header=history.header)
                    yield from _names_in(check_model(model, checked, guarantee, budget))


def _names_in(verdict: Verdict) -> Iterator[str]:
    if isinstance(verdict, NotLinearizable | Invalid):
        yield str(verdict.counterexample.anomaly)
        yield from (each["name"] for each in findings_json(verdict).get("anomalies", ()))
    elif isinstance(verdict, Undecided) and not verdict.lacks_operations:
        yield _UNDECIDED


def _has_separate_keys(history: History, model: Model) -> bool:
    return holds_values(model) and all(each.key is not None for each in history.operations)


def _before(operations: Iterable[Operation], time: float) -> list[Operation]:
    """Return the history as it was at this time, when some outcomes were still unknown."""
    pending = {"outcome": Outcome.UNKNOWN, "output": None, "return_": None, "return_time": None}
    return [
        each if end_of(each) < time else structs.replace(each, **pending, error=None, stamp=None)
        for each in operations
        if each.call_time < time
    ]
