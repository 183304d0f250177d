"""Find the outages of a set of requests.

An outage is a period of more than 0.2 s from a request that fails or waits until the next success, not
counting the requests to a node that was down while others served.

A history shows the service only at its requests. If they are rare, a dead follower's error is followed
by a pause that looks like an outage, so the last clause needs evidence, which `_is_excused` defines.
Without that evidence a request counts, because a figure that is too low would pass a limit.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from itertools import compress
from math import inf
from typing import NamedTuple

from gong.harness.timeline.clients import Sources
from gong.history import Outcome
from gong.history.analysis import Timings, Wait


class Found(NamedTuple):
    """An outage, and the last time at which a request is known to have been unserved in it."""

    wait: Wait
    confirmed_end: float


class OutageSearch:
    """Finds the outages in the gaps between successes. A *place* is a position in `timings`."""

    def __init__(self, timings: Timings, sources: Sources, *, threshold: float) -> None:
        self._calls, self._returns, self._threshold = timings.calls, timings.returns, threshold
        self._nodes = [*map(sources.__getitem__, timings.positions)]
        self._is_ok = timings.has(Outcome.OK)
        self._ok_calls = [*compress(timings.calls, self._is_ok)]
        self._ok_returns = [*compress(timings.returns, self._is_ok)]
        self._places = defaultdict[Hashable, list[int]](list)
        for place, node in enumerate(self._nodes):
            self._places[node].append(place)
        self._streaks: dict[int, tuple[float, float]] = {}

    def outages(self, gaps: Sequence[Wait], wider: Sequence[Wait]) -> Iterator[Found]:
        """Yield the outages in the order of time.

        `wider` has the outages of a set that includes this one. No node served in those, so they
        count for this set too if one of its requests was unserved.
        """
        for gap, places in self._in_flight(gaps):
            unserved = [*filter(self._is_unserved, places)]
            down = self._down_throughout(gap, places, unserved)
            counted = (p for p in unserved if not self._is_excused(p, gap, down))
            start = max(gap.start, next(map(self._calls.__getitem__, counted), gap.end))
            for wait in self._with_wider(gap, start, unserved, wider):
                if wait.end - wait.start > self._threshold:
                    yield Found(wait, min(wait.end, max(self._returns[p] for p in unserved)))

    def _in_flight(self, gaps: Sequence[Wait]) -> Iterator[tuple[Wait, list[int]]]:
        """Yield each gap with the requests that were in flight at some time in it."""
        places, seen = list[int](), 0
        for gap in gaps:
            called = bisect_right(self._calls, gap.end)
            places = [p for p in (*places, *range(seen, called)) if self._lasts(p, gap.start)]
            seen = called
            yield gap, places

    def _lasts(self, place: int, time: float) -> bool:
        """A request without a response ends when a later one is served, or they would pile up."""
        call, end = self._calls[place], self._returns[place]
        return call >= time or (self._first_success(call) if end == inf else end) > time

    def _is_unserved(self, place: int) -> bool:
        return not self._is_ok[place] or self._returns[place] - self._calls[place] > self._threshold

    def _with_wider(
        self, gap: Wait, start: float, unserved: Sequence[int], wider: Sequence[Wait]
    ) -> Iterator[Wait]:
        """Yield the period from `start` to the gap's end, joined with the `wider` outages before it."""
        first = bisect_right(wider, gap.start, key=lambda wait: wait.end)
        for each in wider[first : bisect_left(wider, start, key=lambda wait: wait.start)]:
            calls = (self._calls[p] for p in unserved if self._returns[p] > each.start)
            since = max(gap.start, each.start, next(calls, inf))
            if each.end < start:
                yield each._replace(start=since)
            else:
                start = min(start, since)
        yield gap._replace(start=start)

    def _down_throughout(
        self, gap: Wait, places: Sequence[int], unserved: Sequence[int]
    ) -> set[Hashable]:
        """Return the nodes that were down while others served both before and after a gap."""
        behind = (p for p in unserved if self._first_success(self._streak(p)[0]) <= gap.start)
        ending = (p for p in places if self._is_ok[p] and self._returns[p] == gap.end)
        return {self._nodes[p] for p in behind} - {self._nodes[p] for p in ending}

    def _is_excused(self, place: int, gap: Wait, down: set[Hashable]) -> bool:
        """Return whether the history shows that others served while this request's node was down."""
        if self._nodes[place] in down or self._first_success(self._calls[place]) <= gap.start:
            return True
        # At a node's death and at its return, only the very next request can show that.
        if place + 1 == len(self._calls) or self._is_unserved(place + 1):
            return False
        since, until = self._streak(place)
        served = self._first_success(since)
        # When an outage ends, the requests that have waited for it return in any order.
        return served <= gap.start or served + self._threshold < until

    def _first_success(self, start: float) -> float:
        """Return when the first request succeeded that was called after `start`.

        This looks only at requests that are in flight together, so it does not grow with the history.
        """
        calls, earliest = self._ok_calls, inf
        for number in range(bisect_right(calls, start), len(calls)):
            if calls[number] >= earliest:
                break
            earliest = min(earliest, self._ok_returns[number])
        return earliest

    def _streak(self, place: int) -> tuple[float, float]:
        """Return the period of a success, or that of all the consecutive failures of a node."""
        calls, returns = self._calls, self._returns
        if self._is_ok[place]:
            return calls[place], returns[place]
        if place not in self._streaks:
            places = self._places[self._nodes[place]]
            first = last = bisect_left(places, place)
            while first and not self._is_ok[places[first - 1]]:
                first -= 1
            while last + 1 < len(places) and not self._is_ok[places[last + 1]]:
                last += 1
            streak = places[first : last + 1]
            period = calls[streak[0]], max(map(returns.__getitem__, streak))
            self._streaks.update(dict.fromkeys(streak, period))
        return self._streaks[place]
