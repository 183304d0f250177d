"""Find the outages during and after each fault. An overlap in time proves no cause."""

from bisect import bisect_right
from collections.abc import Sequence
from itertools import accumulate
from math import inf
from typing import NamedTuple

lazy from gong.harness.timeline.faults import Fault
lazy from gong.harness.timeline.load import Load
lazy from gong.history.analysis import NS_PER_S, Timings, Wait


class Recovery(NamedTuple):
    """For how long some requests went unserved because of one fault."""

    seconds: float | None
    """It is 0 without an outage, and None if the outage had no end, or if the fault met no request."""
    has_met: bool
    """Whether the fault met a request."""


def recovery_of(
    fault: Fault, waits: Sequence[Wait], timings: Timings, *, has_met: bool, threshold_s: float
) -> Recovery:
    """Return the longest outage that overlaps a fault. `has_met` is its entry in `requests_met`."""
    longest = longest_within(waits, fault.start, _reach(fault, threshold_s))
    if longest is None:
        return Recovery(0.0 if has_met else None, has_met)
    if not longest.has_ended:
        return Recovery(None, has_met=True)
    # An outage counts from the fault's start, unless something was served in between. Responses that
    # were sent before a fault may arrive a moment after its start.
    served_at_start = bisect_right(timings.ok_returns, fault.start + threshold_s * NS_PER_S)
    has_served = bisect_right(timings.ok_returns, longest.start) > served_at_start
    start = longest.start if has_served else fault.start
    return Recovery((longest.end - start) / NS_PER_S, has_met=True)


def _reach(fault: Fault, threshold_s: float) -> float:
    """Return until when requests meet a fault. Even an instant one needs a moment to show."""
    return max(fault.end, fault.in_place + threshold_s * NS_PER_S)


def longest_within(waits: Sequence[Wait], start: float, end: float) -> Wait | None:
    """Return the longest outage that overlaps a period. What precedes the period does not count."""
    first = bisect_right(waits, start, key=lambda wait: wait.end)
    last = bisect_right(waits, end, key=lambda wait: wait.start)
    return max(waits[first:last], key=lambda wait: wait.end - max(wait.start, start), default=None)


def requests_met(faults: Sequence[Fault], timings: Timings, *, threshold_s: float) -> list[bool]:
    """Return for each fault whether a request was in flight at some time while it lasted."""
    if not faults:
        return []
    # A request without a response may have been given up at any time.
    ends = timings.returns
    if inf in ends:
        ends = [call if end == inf else end for call, end in zip(timings.calls, ends, strict=True)]
    found, latest, seen = {}, -inf, 0
    untils = [_reach(each, threshold_s) for each in faults]
    for until in sorted(untils):
        called = bisect_right(timings.calls, until)
        latest = found[until] = max(latest, max(ends[seen:called], default=-inf))
        seen = called
    return [found[until] >= fault.start for fault, until in zip(faults, untils, strict=True)]


class Aftermath(NamedTuple):
    """How long an outage went on after a fault's healing completed. That is 0 if there was none."""

    seconds: float
    has_ended: bool = True
    is_overlapped: bool = False
    """Whether another fault was in place for all that time, and may have been the cause."""
    since_invocation_s: float = 0.0
    """How long an outage went on after the healing was invoked, if that was earlier."""

    @property
    def most_s(self) -> float:
        """The length of the recovery if the healing took effect at the least favourable time."""
        return max(self.seconds, self.since_invocation_s)


def aftermaths_of(
    faults: Sequence[Fault], waits: Sequence[Wait], timings: Timings, load: Load, threshold_s: float
) -> list[Aftermath | None]:
    """Return what followed each fault's end, or None if no request of the load followed it.

    The outage may also begin with the healing, as it does if a restarted node causes an election. It
    is not counted beyond the start of the next fault. If another fault is in place, the outage is left
    to that one, unless it ends before any other fault begins or ends, or that fault may be over.
    """
    starts, successes = [fault.start for fault in faults], timings.ok_returns
    latest_ends = [-inf, *accumulate((fault.end for fault in faults), max)]
    certain_ends = [-inf, *accumulate((min(f.end, f.certain_until) for f in faults), max)]
    ends = [*sorted(fault.end for fault in faults), inf]

    def after(end: float) -> Aftermath | None:
        if end >= load.end:
            return None
        later = bisect_right(starts, end)
        until = starts[later] if later < len(starts) else inf
        place = bisect_right(waits, end, key=lambda wait: wait.end)
        if place < len(waits) and (wait := waits[place]).start < until:
            served = bisect_right(successes, wait.start)
            if not served or successes[served - 1] <= end + threshold_s * NS_PER_S:
                has_ended = wait.has_ended and wait.end <= until
                found = Aftermath((min(wait.end, until) - end) / NS_PER_S, has_ended)
                if latest_ends[later] <= end:
                    return found
                is_last = wait.end < min(until, ends[bisect_right(ends, end)])
                is_left_to_other = certain_ends[later] > end and not is_last
                return None if is_left_to_other else found._replace(is_overlapped=True)
        is_served = bisect_right(successes, until) > bisect_right(successes, end)
        return Aftermath(0.0) if is_served else None

    def after_healing(fault: Fault) -> Aftermath | None:
        late = after(fault.healed)
        if not fault.healing or (early := after(fault.end)) is None:
            return late
        return (late or early._replace(seconds=0.0))._replace(since_invocation_s=early.seconds)

    return [*map(after_healing, faults)]
