"""Find the outages of a set of requests.

An outage is a period of more than 0.2 s from a request that fails or waits until the next success,
unless the failure of a few of the serving nodes explains all such requests in it. A request that later
ones have overtaken starts no outage: an earlier fault may have left it waiting while clients are idle.

A period counts as a whole or not at all, because in a real outage the nodes fail and recover one after
another, so that each of them may seem to be the only one.

If the nodes were already down when the last request before the period was served, the others went on
serving. If they failed later, nothing shows that: a follower leaves the same history as a leader whose
successor is elected before the next request reaches it. Such a period is a *possible* outage. It breaks
no limit and passes none, and the figures show it beside the outages.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterator, Sequence
from itertools import compress
from math import inf
from typing import Final, NamedTuple

lazy from gong.harness.timeline.downtimes import Downtimes
lazy from gong.history.analysis import Wait

_DOWN_MAX: Final = 2
"""How many nodes may seem to fail together. If a history names no nodes, each client stands for one,
and half of many clients would explain a long outage."""
_RECENT: Final = 32
"""How many of the last served requests show which nodes share the load."""
_ALONE: Final = 16
"""After how many requests in a row a node is their only server, and did not get them by chance."""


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
            last = self._last_served_call(gap)
            new = next((self._calls[p] for p in unserved if self._down_since(p) >= last), inf)
            found = [*self._parts_of(wider, gap, unserved)]
            if new < inf:
                confirmed = max(new, self._first_unexplained(unserved))
                confirmed = min([confirmed, *(each.confirmed_start for each in found)])
                recent = bisect_left(unserved, last - self._threshold, key=self._calls.__getitem__)
                start = self._calls[unserved[recent]] if confirmed < inf else new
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

    def _last_served_call(self, gap: Wait) -> float:
        """Return the call of the last request that was served before a gap."""
        # Those that were served after it were called close to its end.
        before = bisect_left(self._served, bisect_left(self._calls, gap.end - self._threshold))
        return self._calls[self._served[before - 1]] if before else -inf

    def _first_unexplained(self, unserved: Sequence[int]) -> float:
        """Return the first call that the failure of a few of the serving nodes does not explain."""
        down = set[Hashable]()
        for place in unserved:
            down.add(self._nodes[place])
            if len(down) > self._down_max or not self._had_shared_load(place):
                return self._calls[place]
        return inf

    def _had_shared_load(self, place: int) -> bool:
        """Return whether a request's node had served in turn with others until it went down.

        Otherwise, the clients depended on it, or on a node whose requests it has taken over.
        """
        node, since = self._nodes[place], self._down_since(place)
        own, everything = (s.last_servers(since, _RECENT) for s in (self._own, self._everything))
        if len({*everything}) < 2 or own[-_ALONE:].count(node) == _ALONE:
            return False
        # A few requests may have missed the node by chance.
        telling = (nodes for nodes in (own, everything) if len(nodes) == _RECENT)
        return all(_is_followed(node, nodes) for nodes in telling)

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

    def _down_since(self, place: int) -> float:
        """Return since when a request's node was down, for this set or for all requests."""
        own, everything = self._own.down_since(place), self._everything
        other = everything.place_of(self._own.timings.positions[place], self._calls[place])
        if everything.is_served[other]:  # a refusal that only looks like a response
            return own
        return min(own, everything.down_since(other))


def _is_followed(node: Hashable, servers: list[Hashable]) -> bool:
    """Return whether another node served after this one had served."""
    return node in servers and len({*servers[servers.index(node) :]}) > 1
