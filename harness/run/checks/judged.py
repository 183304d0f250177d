"""Account for each operation of a run: a check has judged it, or a finding lists it as unjudged.

This is the only place that compares what was recorded with what was checked. `judge` calls it for
every run, however that was started.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from gong.checker import Undecided, Verdict
from gong.harness.run.checks.findings import UNLESS_FAILED, Finding, Level
from gong.harness.run.result import FindingKind
from gong.history import History, Operation


@dataclass(slots=True)
class Account:
    """What the checks after a known failure have covered, by the indices of the operations."""

    seen: set[int] = field(default_factory=set)
    unjudged: set[int] = field(default_factory=set)

    def add(self, part: Iterable[Operation], *, unjudged: Iterable[Operation]) -> None:
        """Note that a part has been judged, apart from some of its operations."""
        self.seen.update(each.index for each in part)
        self.unjudged.update(each.index for each in unjudged)


def check_judged(history: History, verdict: Verdict, rest: Account | None) -> Iterator[Finding]:
    """List what no check has judged. `rest` is given if the test accepts the verdict's violation."""
    if isinstance(verdict, Undecided):  # the run cannot pass, and its reason says why
        return
    total, kind = len(history.operations), FindingKind.UNJUDGED
    if (late := total - verdict.statistics.operations) > 0:
        text = f"{late:,} of {total:,} operations were not checked, because they came too late"
        yield Finding(Level.INCONCLUSIVE, f"{text}; stop all clients first", kind=kind)
    if rest is None:
        return
    assert len(rest.seen) == total, "each operation is judged, or is listed as unjudged"
    if rest.unjudged:
        first = history.operations[min(rest.unjudged)]
        place = (
            f"line {first.line:,} of the history" if first.line else f"number {first.index + 1:,}"
        )
        text = (
            f"{len(rest.unjudged):,} of {total:,} operations were not checked, because the check "
            f"cannot go on after the known failure, so they may hide another. The first is {place}"
        )
        yield Finding(Level.NOTE, text, UNLESS_FAILED, kind=kind)  # the user has chosen that
