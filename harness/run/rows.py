"""What was due in a run or a search, and whether it was done. This is what a pass rests on.

A run reports a `Row` for each thing that was due. A search adds up the rows of its runs with `merged`,
and `findings_of` turns the missed rows of either into findings. A sign of a defect is a finding and not
a row, so that no other run can cancel it.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from typing import Final, Literal, NamedTuple, Self

from msgspec import Struct, field
from msgspec.structs import replace

from gong.findings import UNLESS_FAILED, Finding, Kind, Level, Outcome
from gong.harness.formatting.plurals import count_of

type CheckState = Literal["passed", "failed", "skipped"]
type Key = tuple[Due, str]

_CALLS_SHOWN: Final = 5


class Due(StrEnum):
    """What a row is about. `_RULES` says what becomes of a miss."""

    OPERATION = "operation"
    """A kind of operation has succeeded often enough."""
    CHECK = "check"
    """A check has run to its end."""
    RECOVERY = "recovery"
    """A kind of operation has succeeded after healing."""
    PROGRESS = "progress"
    """A majority has served writes while a minority was broken."""
    INJECTION = "injection"
    """A kind of fault was injected at all."""
    FAULT = "fault"
    """A kind of fault or an admin operation has tested all that it is meant to test."""
    NAMED_FAULT = "named fault"
    """A run of a search was required to inject a fault that the user has named."""
    ESSENTIAL = "essential"
    """A run of a search has had a partition, a crash or a restart of all nodes."""
    STEP = "step"
    """A planned step has reached its point."""
    ROLE = "role"
    """A role of an application has taken part."""
    CALL = "call"
    """A fault has hit a call between services."""
    ASSERTION = "assertion"
    """An assertion that must sometimes hold was satisfied."""


class Row(Struct, frozen=True, omit_defaults=True):
    """One thing that was due."""

    kind: Due
    subject: str
    """With the kind, it is the same in all runs of a test."""
    state: CheckState = field(name="result")
    """It is "skipped" for a miss, and only a check can have "failed". Masking leaves a `result` alone."""
    why: str = ""
    """The message about a miss."""
    untested: str = ""
    """If a miss only limits a pass, a few words on what was not tested."""
    is_required: bool = False
    """Whether a miss prevents a pass, because the user has asked for the thing."""
    time: int | None = None
    """When the history shows the miss."""
    runs: int = 0
    """In a search, how many runs have had such a miss. It is 0 for what the search itself demands."""

    @classmethod
    def done(cls, kind: Due, subject: str) -> Self:
        """Return the row for something that was done."""
        return cls(kind, subject, "passed")

    @classmethod
    def missed(
        cls,
        kind: Due,
        subject: str,
        why: str = "",
        untested: str = "",
        *,
        is_required: bool = False,
    ) -> Self:
        """Return the row for something that was not done."""
        return cls(kind, subject, "skipped", why, untested, is_required)

    @property
    def key(self) -> Key:
        """What identifies the thing."""
        return self.kind, self.subject

    @property
    def is_done(self) -> bool:
        """Whether the thing was done."""
        return self.state != "skipped"

    @property
    def needs_pass(self) -> bool:
        """Whether a search counts the row only if its run has passed."""
        return _RULES[self.kind].finding is not None


def merged(rows: Iterable[Row]) -> dict[Key, Row]:
    """Return one row for each thing, whatever the order of the rows: done wins, and misses are counted.

    Of different misses, only the most serious sort remains, so that its count fits its message.
    """
    found: dict[Key, Row] = {}
    for row in rows:
        other = found.get(row.key)
        if other is None or _rank(row) > _rank(other):
            found[row.key] = row
        elif _rank(row) == _rank(other):
            first = min(row, other, key=lambda each: (each.why, each.time or 0))
            found[row.key] = replace(first, runs=row.runs + other.runs)
    return found


def _rank(row: Row) -> tuple[bool, bool, bool, bool, str]:
    """A miss without `untested` suggests a mistake in the test, and so outranks one with it."""
    return row.is_done, row.state == "failed", row.is_required, not row.untested, row.untested


def states_of(rows: Iterable[Row], kind: Due) -> dict[str, CheckState]:
    """Return what has become of each thing of one kind."""
    return {row.subject: row.state for row in merged(r for r in rows if r.kind is kind).values()}


type _Summary = Callable[[Sequence[Row], int], tuple[str, str] | None]
"""Returns the text and `untested` for all misses of one kind, given the number of its things."""


def _of_calls(missed: Sequence[Row], count: int) -> tuple[str, str]:
    total, more = count_of(count, "call"), len(missed) - _CALLS_SHOWN
    lines = [f"no fault hit {len(missed)} of the {total} that may change something:"]
    lines += (f"{r.subject} ({r.why})" if r.why else r.subject for r in missed[:_CALLS_SHOWN])
    if more > 0:
        lines.append(f"and {more} more")
    return "\n    ".join(lines), f"faults at {len(missed)} of {total}"


def _of_named_faults(missed: Sequence[Row], _: int) -> tuple[str, str]:
    names = ", ".join(row.subject for row in missed)
    return f"too quiet: --faults names {names}, which {missed[0].why}", ""


def _of_essentials(missed: Sequence[Row], _: int) -> tuple[str, str] | None:
    if not (required := [row for row in missed if row.is_required]):
        return None
    *others, last = (row.subject for row in required)
    names = f"{', '.join(others)} or {last}" if others else last
    return f"the search has not tested {names}{required[0].why}", ""


class _Rule(NamedTuple):
    finding: Kind | None
    """The kind of the finding for a miss. Without one, the result only lists the miss."""
    misses_min: int = 4
    """A search is undecided if so many runs have missed a required thing. Fewer may be chance."""
    is_basic: bool = False
    """Whether fewer misses suffice if all runs had one, or if a whole round has not done the thing."""
    summary: _Summary | None = None
    outcomes: tuple[Outcome, ...] | None = UNLESS_FAILED


_RULES: Final[Mapping[Due, _Rule]] = {
    # A short search may end just after the first, sparse run of a further workload.
    Due.OPERATION: _Rule(Kind.NO_SUCCESS, misses_min=2, is_basic=True),
    Due.CHECK: _Rule(Kind.SKIPPED_CHECK),
    Due.RECOVERY: _Rule(Kind.NO_RECOVERY),
    Due.PROGRESS: _Rule(Kind.NO_PROGRESS),
    Due.INJECTION: _Rule(None),
    # A gap in a named fault suggests a mistake in the test.
    Due.FAULT: _Rule(Kind.FAULT_GAP, misses_min=1),
    Due.NAMED_FAULT: _Rule(Kind.TOO_QUIET, summary=_of_named_faults),
    Due.ESSENTIAL: _Rule(Kind.MISSED_ESSENTIAL, summary=_of_essentials),
    Due.STEP: _Rule(Kind.NOT_REACHED),
    Due.ROLE: _Rule(Kind.UNUSED_ROLE, outcomes=None),  # it may explain a failure
    Due.CALL: _Rule(Kind.UNTRIED_CALLS, summary=_of_calls, outcomes=("passed",)),
    Due.ASSERTION: _Rule(None),
}


def findings_of(
    reported: Iterable[Finding | Row],
    *,
    chances: int | None = None,
    examples: Mapping[Key, str] = {},
) -> Iterator[Finding]:
    """Put a finding in the place of each miss that no row makes up for, and keep the other findings.

    Args:
        reported: what the checks of a run have reported, or the merged rows of a search.
        chances: in a search, the number of misses after which a basic thing has had all its chances.
        examples: in a search, the directory of a run with each miss.
    """
    reported = list(reported)
    things = merged(each for each in reported if isinstance(each, Row))
    summed: set[Due] = set()
    for each in reported:
        if isinstance(each, Finding):
            yield each
            continue
        rule = _RULES[each.kind]
        if things[each.key].is_done or rule.finding is None or each.kind in summed:
            continue
        if rule.summary is None:
            yield _finding(each, rule, chances, examples.get(each.key, ""))
            continue
        summed.add(each.kind)
        rows = [row for row in things.values() if row.kind is each.kind]
        missed = [row for row in rows if not row.is_done]
        if summary := rule.summary(missed, len(rows)):
            is_required = any(row.is_required for row in missed)
            yield _finding(Row.missed(each.kind, "", *summary, is_required=is_required), rule)


def _finding(row: Row, rule: _Rule, chances: int | None = None, example: str = "") -> Finding:
    assert rule.finding is not None
    note = Finding(
        Level.NOTE,
        row.why,
        rule.outcomes,
        kind=rule.finding,
        subject=row.subject,
        untested=row.untested,
        time=row.time,
    )
    if not row.runs:
        return replace(note, level=Level.INCONCLUSIVE) if row.is_required else note
    misses_min = min(rule.misses_min, chances) if rule.is_basic and chances else rule.misses_min
    if not row.is_required or row.runs < misses_min:
        return replace(note, runs=row.runs, example=example)
    runs = count_of(row.runs, "run") + (f", such as {example}" if example else "")
    text = f"no run made up for this gap of {runs}: {row.why}"
    return replace(note, level=Level.INCONCLUSIVE, text=text, example=example)
