"""Work out how long the recovery from each fault took."""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import accumulate, islice, takewhile
from math import inf
from typing import Final, NamedTuple

from gong.harness.timeline.faults import Fault
from gong.history import Outcome
from gong.history.analysis import NS_PER_S, Timings, Wait

_GRACE_OF_STOP_S: Final = 1.0
"""A killed or paused node stops serving at once. Only its earlier responses may still arrive."""
_GRACE_S: Final = 5.0
"""Under another fault, a leader may serve until a lease or an election timeout runs out.

This is a guess that covers the usual defaults. A longer one would blame more unrelated outages.
"""


def recoveries_of(
    faults: Sequence[Fault],
    waits: Sequence[Wait],
    successes: Sequence[float],
    *,
    threshold_s: float,
) -> list[float | None]:
    """Return the seconds from each fault's start to the end of the first outage that it began.

    A fault that began none, but started during an outage, has the time until that one ended. The
    result is 0 if there was no outage, and None if the outage had no end. All lists are in the
    order of time.
    """
    # An outage begins with the last success, which may be a moment before the fault that caused it.
    slack = threshold_s * NS_PER_S

    def has_begun(number: int, wait: Wait) -> bool:
        """Return whether `faults[number]` is the latest fault that may have caused the outage."""
        fault = faults[number]
        if wait.start <= fault.start + slack:
            return True
        # With few requests, an outage shows only long after the last success.
        count = bisect_right(successes, wait.start)
        served = successes[count - 1] if count else fault.start
        later = takewhile(lambda f: f.start <= wait.start + slack, islice(faults, number + 1, None))
        return _may_cause(fault, wait, served, slack) and not any(
            each.start > fault.start + slack and _may_cause(each, wait, served, slack)
            for each in later
        )

    found: list[float | None] = []
    for number, fault in enumerate(faults):
        chosen = None
        for place in range(bisect_right(waits, fault.start, key=lambda w: w.end), len(waits)):
            wait = waits[place]
            if wait.start > max(fault.end, fault.in_place + slack):
                break
            if wait.start < fault.start - slack:
                chosen = wait
            elif has_begun(number, wait):
                chosen = wait
                break
        if chosen is None:
            found.append(0.0)
        else:
            found.append((chosen.end - fault.start) / NS_PER_S if chosen.has_ended else None)
    return found


def requests_met(faults: Sequence[Fault], timings: Timings, *, threshold_s: float) -> list[bool]:
    """Return for each fault whether a request was in flight at some time while it lasted."""
    if not faults:
        return []
    # A request without a response may have been given up at any time.
    ends = timings.returns
    if inf in ends:
        ends = [call if end == inf else end for call, end in zip(timings.calls, ends, strict=True)]
    found, latest, seen = {}, -inf, 0
    untils = [max(each.end, each.in_place + threshold_s * NS_PER_S) for each in faults]
    for until in sorted(untils):
        called = bisect_right(timings.calls, until)
        latest = found[until] = max(latest, max(ends[seen:called], default=-inf))
        seen = called
    return [found[until] >= fault.start for fault, until in zip(faults, untils, strict=True)]


def first_successes(faults: Sequence[Fault], timings: Timings) -> list[float | None]:
    """Return the seconds from each fault's start to the response of the first later success."""
    is_ok = timings.has(Outcome.OK)
    places = (is_ok.find(1, bisect_left(timings.calls, fault.start)) for fault in faults)
    return [
        None if place < 0 else (timings.returns[place] - fault.start) / NS_PER_S
        for fault, place in zip(faults, places, strict=True)
    ]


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
    faults: Sequence[Fault], waits: Sequence[Wait], timings: Timings, *, threshold_s: float
) -> list[Aftermath | None]:
    """Return what followed each fault's end, or None if it had none, or no request followed it.

    The outage may also begin with the healing, as it does if a restarted node causes an election. It
    is not counted beyond the start of the next fault. If another fault is in place, the outage is left
    to that one, unless it ends before any other fault begins or ends, or that fault may be over.
    """
    starts, successes = [fault.start for fault in faults], timings.ok_returns
    latest_ends = [-inf, *accumulate((fault.end for fault in faults), max)]
    certain_ends = [-inf, *accumulate((min(f.end, f.certain_until) for f in faults), max)]
    ends = [*sorted(fault.end for fault in faults), inf]

    def after(end: float) -> Aftermath | None:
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

    return [None if fault.end == inf else after_healing(fault) for fault in faults]


def _may_cause(fault: Fault, wait: Wait, served: float, slack: float) -> bool:
    """Return whether a fault can explain an outage, before which the last success was at `served`.

    The fault must have been in place. If the system kept serving under it beyond the grace period,
    the outage must also have lasted for as long as the fault.
    """
    if wait.start > max(fault.end, fault.in_place + slack):
        return False
    is_stop = (fault.is_crash or fault.is_pause) and not fault.declared.stops_gradually
    grace = (_GRACE_OF_STOP_S if is_stop else _GRACE_S) * NS_PER_S
    struck = max(time for time in (fault.start, *fault.steps) if time <= wait.start + slack)
    if served <= max(struck, fault.in_place) + grace:
        return True
    # An outage that begins only as the fault ends is the work of the restart or the healing.
    return wait.start < fault.end - slack and (wait.end >= fault.end or not wait.has_ended)
