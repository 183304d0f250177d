"""Find the outages of a set of requests.

An outage is a period of more than 0.2 s from a request that fails or waits until the next success,
unless all such requests in it went to nodes that were down while the others went on serving.

A period counts as a whole or not at all, because in a real outage the nodes fail and recover one after
another, so that each of them may seem to be the only one.

The history shows that the others went on serving in one of two ways:

- The nodes were already down when the last request before the period was served.
- One or two nodes, and at most half, had shared the load with others, and were still down after
  another node had served the first request after the period. A leader leaves the same history if no
  request reaches another node before the election is over. Such a period is therefore no outage, but
  it passes no limit either.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterator, Sequence
from itertools import compress
from math import inf
from typing import Final, NamedTuple

from gong.harness.timeline.downtimes import Downtime, Downtimes
from gong.history.analysis import Wait

_DOWN_MAX: Final = 2
"""How many nodes may seem to fail together. If a history names no nodes, each client stands for one,
and half of many clients would explain a long outage."""


class Found(NamedTuple):
    """A period without a success that is an outage, or that may have been one."""

    wait: Wait
    confirmed_start: float
    """From when nodes that were down do not explain it. This is infinite if they explain all of it."""
    confirmed_end: float
    """The last time at which a request is known to have been unserved in it."""

    @property
    def is_outage(self) -> bool:
        """Whether it meets the definition."""
        return self.confirmed_start < inf


class OutageSearch:
    """Finds the outages in the gaps between successes. A *place* is a position among the requests."""

    def __init__(self, requests: Downtimes, everything: Downtimes) -> None:
        """Only the set's own `requests` show that others served, but `everything` that a node was down."""
        self._own, self._everything, self._threshold = requests, everything, requests.threshold
        self._calls, self._returns = requests.timings.calls, requests.timings.returns
        self._nodes, self._served = requests.nodes, requests.served
        size = len({*compress(everything.nodes, everything.is_served)})
        self._down_max = min(size // 2, _DOWN_MAX)

    def periods(self, gaps: Sequence[Wait], wider: Sequence[Found]) -> Iterator[Found]:
        """Yield the outages and the periods that may have been outages, in the order of time.

        `wider` has the outages of a set that includes this one. No node served in those, so they count
        for this set too, even where its own requests went only to nodes that were down.
        """
        for gap, unserved in self._unserved_in(gaps):
            if not unserved:
                continue
            new = self._first_not_down_before(gap, unserved)
            found = [*self._parts_of(wider, gap, unserved)]
            if new < inf:
                confirmed = max(new, self._first_not_down_after(gap, unserved))
                confirmed = min([confirmed, *(each.confirmed_start for each in found)])
                start = self._calls[unserved[0]] if confirmed < inf else new
                found = [self._found(gap, start, confirmed, unserved)]
            yield from (each for each in found if each.wait.end - each.wait.start > self._threshold)

    def _found(self, wait: Wait, start: float, confirmed: float, unserved: Sequence[int]) -> Found:
        """Return the part of a period from `start` on."""
        start, last = max(wait.start, start), max(map(self._returns.__getitem__, unserved))
        return Found(wait._replace(start=start), max(start, confirmed), min(wait.end, last))

    def _unserved_in(self, gaps: Sequence[Wait]) -> Iterator[tuple[Wait, list[int]]]:
        """Yield each gap with the unserved requests that were in flight at some time in it."""
        places, seen = list[int](), 0
        for gap in gaps:
            called = bisect_right(self._calls, gap.end)
            later = (place for place in range(seen, called) if not self._own.is_served[place])
            places = [place for place in (*places, *later) if self._lasts(place, gap.start)]
            seen = called
            yield gap, places

    def _lasts(self, place: int, time: float) -> bool:
        """A request without a response ends when the next success does, or they would pile up."""
        end = self._returns[place]
        if end == inf:
            later = self._own.is_ok.find(1, place + 1)
            return later < 0 or self._returns[later] > time
        return end > time or self._calls[place] >= time

    def _first_not_down_before(self, gap: Wait, unserved: Sequence[int]) -> float:
        """Return the first call to a node that was not yet down at the last service before a gap."""
        number = self._served_by(gap.end) - 1
        last = self._calls[self._served[number]] if number >= 0 else -inf
        return next((self._calls[p] for p in unserved if self._downtime(p).start >= last), inf)

    def _first_not_down_after(self, gap: Wait, unserved: Sequence[int]) -> float:
        """Return the first call that shows more than a few nodes that stayed down after a gap."""
        number = self._served_by(gap.end)
        if number == len(self._served):
            return -inf
        following, down = self._served[number], set[Hashable]()
        # When an outage ends, the requests that have waited for it return in any order.
        settled = self._returns[following] + self._threshold
        for place in unserved:
            downtime = self._downtime(place)
            down.add(self._nodes[place])
            is_few = self._nodes[following] not in down and len(down) <= self._down_max
            if not (is_few and downtime.has_shared_load and downtime.end > settled):
                return self._calls[place]
        return inf

    def _parts_of(
        self, wider: Sequence[Found], gap: Wait, unserved: Sequence[int]
    ) -> Iterator[Found]:
        """Yield each `wider` outage in a gap from when one of these requests was unserved in it."""
        first = bisect_right(wider, gap.start, key=lambda each: each.wait.end)
        last = bisect_left(wider, gap.end, key=lambda each: each.wait.start)
        for wait, confirmed, _ in wider[first:last]:
            waiting = [
                p for p in unserved if self._calls[p] < wait.end and self._returns[p] > wait.start
            ]
            if waiting:
                yield self._found(wait, max(gap.start, self._calls[waiting[0]]), confirmed, waiting)

    def _served_by(self, gap_end: float) -> int:
        """Count the served requests that came before a gap. Later ones were called close to its end."""
        return bisect_left(self._served, bisect_left(self._calls, gap_end - self._threshold))

    def _downtime(self, place: int) -> Downtime:
        """Return for how long a request's node was down, for this set or for all requests."""
        own, everything = self._own.at(place), self._everything
        other = everything.place_of(self._own.timings.positions[place], self._calls[place])
        if everything.is_served[other]:  # a refusal that only looks like a response
            return own
        start, end, _ = everything.at(other)
        return own._replace(start=min(own.start, start), end=max(own.end, end))
