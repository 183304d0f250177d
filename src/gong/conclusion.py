"""Turn findings into an outcome, given those that the user has declared with `--known-failure`.

Checks, runs and searches all use `conclude`, and nothing else computes an outcome.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple, Self

from msgspec.structs import replace

from gong.findings import Column, Finding, Kind, Level, Outcome

LOST_WRITE: Final = "lost write"
MISSED_WRITE: Final = frozenset({"stale read", LOST_WRITE, "lost update"})
"""The anomalies in which an operation misses a write. The nearby operations decide which it is."""
UNDECIDED: Final = "a part of the history that gong could not check"
"""This counts as an anomaly, because it may hide one behind a known failure."""

_FORM: Final = (
    r"(?s)(?P<anomalies>[^:]+?)(?:: (?P<text>.+?))?(?: after (?P<faults>\S+(?:(?<=,) \S+)*))?"
)


class Declaration(NamedTuple):
    """One value of `--known-failure`: `NAME[,NAME…][: REGEX][ after FAULT[,FAULT…]]`."""

    given: str
    anomalies: Sequence[str]
    pattern: str
    faults: Sequence[str]

    @classmethod
    def parse(cls, given: str) -> Self | None:
        """Split a value, whatever names it has. A user's model may define its own anomalies."""
        if not (found := re.fullmatch(_FORM, given.strip())):
            return None
        anomalies = [each.strip() for each in found["anomalies"].split(",")]
        faults = [each.strip() for each in (found["faults"] or "").split(",") if each.strip()]
        return cls(given, anomalies, found["text"] or "", faults)

    def describes(self, finding: Finding) -> bool:
        """Return whether it names a finding or its kind, and matches its text."""
        names, name = self.anomalies, finding.name
        # A read that misses a lost write may get another name.
        is_missed = LOST_WRITE in names and name in MISSED_WRITE
        is_covered = finding.kind in names and name not in {LOST_WRITE, UNDECIDED}
        is_named = name in names or is_missed or is_covered
        return is_named and re.search(self.pattern, finding.text) is not None


type After = Callable[[Declaration, Finding], bool]
"""Returns whether one of the faults that a declaration names can have caused a finding."""


def may_accept(finding: Finding, where: Column = Column.RUN) -> bool:
    """Return whether any declaration can accept a finding, in a `CHECK` or in a `RUN`."""
    match finding.level:
        case Level.VIOLATION:
            return bool(finding.subject)  # a history has to be accepted anomaly by anomaly
        case Level.MEANINGLESS:
            return where is Column.CHECK and finding.kind in where.kinds
        case Level.INCOMPLETE | Level.WARNING | Level.NOTE:
            return False
        case _:
            return finding.kind in where.kinds


def declaration_for(
    finding: Finding,
    declarations: Iterable[Declaration],
    *,
    after: After | None = None,
    where: Column = Column.RUN,
) -> Declaration | None:
    """Return the first declaration that accepts a finding. Without `after`, no fault explains it."""
    for each in declarations if may_accept(finding, where) else ():
        if each.describes(finding) and (not each.faults or (after and after(each, finding))):
            return each
    return None


class Conclusion(NamedTuple):
    """What follows from the findings of a check, a run or a search."""

    findings: Sequence[Finding]
    """All of them, with the most serious first. The accepted ones have become notes."""
    accepted: Sequence[tuple[Declaration, Finding]] = ()

    @property
    def deciding(self) -> Finding | None:
        """The finding that stands in the way of a pass."""
        return next((each for each in self.findings if each.level.outcome != "passed"), None)

    @property
    def outcome(self) -> Outcome:
        """The outcome, which the exit status reports."""
        return deciding.level.outcome if (deciding := self.deciding) else "passed"

    @property
    def reason(self) -> str | None:
        """Why there is no pass. A violation has a counterexample instead."""
        if (deciding := self.deciding) is None:
            return None
        # A finding's own `reason` may list failures that have been accepted.
        return (not self.accepted and deciding.reason) or deciding.text or None

    @property
    def is_verdict_void(self) -> bool:
        """Whether the history was cut short or too quiet. Other doubts leave its verdict alone."""
        if (deciding := self.deciding) is None:
            return False
        is_quiet = deciding.level is Level.INCONCLUSIVE and deciding.kind in Column.QUIET.kinds
        return is_quiet or deciding.level in {Level.MEANINGLESS, Level.INCOMPLETE}

    def with_notes(self, notes: Iterable[Finding]) -> Self:
        """Add notes about the conclusion itself."""
        return self._replace(findings=[*self.findings, *notes])

    def shown(self) -> list[Finding]:
        """Return the findings that bear on the outcome, as a result stores them."""
        outcome = self.outcome
        return [
            each.stored()
            for each in self.findings
            # A sign of a second defect, such as an outage, must not wait behind the failure.
            if each.outcomes is None or outcome in each.outcomes or each.level is Level.SUSPECT
        ]


def conclude(
    findings: Iterable[Finding],
    declarations: Sequence[Declaration] = (),
    *,
    after: After | None = None,
    where: Column = Column.RUN,
) -> Conclusion:
    """Accept the declared findings, and let the most serious of the others decide.

    Of two findings with the same level, the earlier one comes first.
    """
    found, accepted = [], []
    for each in findings:
        assert each.kind is not Kind.REMARK or each.level.outcome == "passed", "it needs a kind"
        if declared := declaration_for(each, declarations, after=after, where=where):
            accepted.append((declared, each))
            found.append(replace(each, level=Level.NOTE, text=f"Known failure: {each.text}"))
        else:
            found.append(each)
    found.sort(key=lambda each: (each.level.rank, not each.comes_first))
    return Conclusion(found, accepted)
