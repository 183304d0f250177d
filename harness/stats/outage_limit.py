"""Say which outages and failovers exceed `--max-unavailable`, for a run and for `gong stats`."""

from collections.abc import Iterable, Sequence
from math import inf
from typing import Final, NamedTuple

from gong.history.analysis import NS_PER_S, UNAVAILABLE_S
lazy from gong.harness.timeline.availability import Overlong, Service
lazy from gong.harness.timeline.failovers import Failover
lazy from gong.harness.timeline.timeline import Timeline

_ROUNDING_S: Final = 0.002
_MOMENT: Final = UNAVAILABLE_S * NS_PER_S
"""The times of one outage differ by about this much, depending on which requests one looks at."""


class Excess(NamedTuple):
    """A period that exceeds the limit, with the history's own times."""

    start: float
    end: float
    source: Failover | Overlong
    is_of_kind: bool
    """Whether only unserved reads or writes show it, and other requests may have been served."""
    is_due_to_gaps: bool
    """Whether it is too long only with the time in which gong itself did not run."""

    def describe(self, timeline: Timeline, limit_s: float) -> str:
        """Say how long it lasted, under which fault, and what the limit is."""
        text = f"{self._period(timeline)}; --max-unavailable allows {limit_s:g} s"
        if self.is_due_to_gaps:
            return f"{text}. {too_busy(timeline.gap_s(self.start, self.end))}"
        return text

    def _period(self, timeline: Timeline) -> str:
        if isinstance(found := self.source, Failover):
            return str(found)
        what = f"{found.requests} were not served" if found.kind else "no operation succeeded"
        text = f"{what} for {found.outage.seconds:.2f} s, starting at {found.outage.begin_s:.1f} s"
        faults = [
            f for f in timeline.faults if f.start < self.end and self.start < f.healed + _MOMENT
        ]
        # Of overlapping faults, the one that began closest to the outage is the likeliest cause.
        if fault := min(faults, key=lambda each: abs(each.start - self.start), default=None):
            return f"{text}, {'during' if self.start < fault.end else 'after'} {fault}"
        return f"{text}, while no fault was in place" if timeline.faults else text


def too_busy(gap_s: float) -> str:
    """Explain why a period that exceeds a limit is not blamed on the system."""
    gap_s = max(gap_s, 0.01)  # a shorter gap can decide too, and must not be printed as none
    return (
        f"The machine was too busy to tell: gong itself did not run for {gap_s:.2f} s of that "
        "time. Repeat the run on a machine with less load"
    )


def excesses_of(
    service: Service, failovers: Sequence[Failover], overlong: Iterable[Overlong], limit_s: float
) -> list[Excess]:
    """Return the late failovers and the outages. An outage of a failover has the failover's times."""

    def excess(source: Failover | Overlong, *, is_of_kind: bool, is_due_to_gaps: bool) -> Excess:
        if isinstance(source, Failover):
            start, seconds = service.timeline.faults[source.number].start, source.seconds
        else:
            start = service.load.start + source.outage.begin_s * NS_PER_S
            seconds = source.outage.seconds
        return Excess(start, start + seconds * NS_PER_S, source, is_of_kind, is_due_to_gaps)

    found = [
        excess(each, is_of_kind=False, is_due_to_gaps=each.stalled_s - each.gap_s <= limit_s)
        for each in failovers
        if each.stalled_s > limit_s
    ]
    for each in overlong:
        source = next((f for f in failovers if _is_part_of(each, f, limit_s)), each)
        found.append(excess(source, is_of_kind=bool(each.kind), is_due_to_gaps=each.is_due_to_gaps))
    return found


def _is_part_of(found: Overlong, failover: Failover, limit_s: float) -> bool:
    first, last = failover.start_s - _ROUNDING_S, failover.start_s + failover.seconds + _ROUNDING_S
    if found.shard != failover.shard or not first <= found.outage.begin_s < last:
        return False
    if failover.outcome == "missing":  # the outage went on until gong's healing took effect
        return failover.stalled_s > limit_s
    return not failover.reason and found.kind != "reads" and found.outage.end_s <= last


def longest_of(
    excesses: Sequence[Excess], timeline: Timeline, limit_s: float
) -> tuple[Excess, str]:
    """Return the longest with its description, which counts those that overlap as one outage."""
    longest = max(each.end - each.start for each in excesses)
    # A failover or an outage of all operations says more than one of the reads that is a bit longer.
    worst = max(
        (each for each in excesses if each.end - each.start >= longest - _MOMENT),
        key=lambda each: (
            isinstance(each.source, Failover),
            not each.is_of_kind,
            each.end - each.start,
        ),
    )
    count, reached = 0, -inf
    for each in sorted(excesses, key=lambda each: each.start):
        count += each.start >= reached
        reached = max(reached, each.end)
    text = worst.describe(timeline, limit_s)
    if worst.is_due_to_gaps:
        return worst, text
    if count == 1:
        return worst, f"{text}. No other outage exceeded that"
    others = "1 other" if count == 2 else f"{count - 1:,} others"
    return worst, f"{text}. This was the longest outage, and {others} exceeded the limit too"
