"""Find the times in which a node was down, as far as the requests to it show.

A request is *served* if it succeeds within the threshold of an outage. A node is *down* from an unserved
request until it succeeds again, or else until its last response.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from functools import cached_property
from itertools import compress, count
from math import inf
from operator import and_, sub
from typing import Final, NamedTuple

from gong.harness.timeline.clients import Sources
from gong.history import Outcome
from gong.history.analysis import Timings


class Downtime(NamedTuple):
    """The period from the first call to the last response of consecutive unserved requests of a node."""

    start: float
    end: float
    has_shared_load: bool
    """Whether another node served after this one had last begun to serve, and before it went down."""


class Downtimes:
    """The downtimes that a set of requests shows. A *place* is a position in `timings`."""

    def __init__(self, timings: Timings, sources: Sources, *, threshold: float) -> None:
        self.timings: Final = timings
        self.threshold: Final = threshold
        self.nodes: Final[Sequence[Hashable]] = [*map(sources.__getitem__, timings.positions)]
        self.is_ok: Final = timings.has(Outcome.OK)
        is_prompt = map(float(threshold).__ge__, map(sub, timings.returns, timings.calls))
        self.is_served: Final = bytes(map(and_, self.is_ok, is_prompt))
        self.served: Final = [*compress(count(), self.is_served)]
        """The places of the served requests."""
        self._found: dict[int, Downtime] = {}

    def at(self, place: int) -> Downtime:
        """Return the downtime that an unserved request is a part of."""
        if place not in self._found:
            places, timings = self._places[self.nodes[place]], self.timings
            down = self._run_at(places, bisect_left(places, place))
            up = self._run_at(places, down.start - 1) if down.start else range(0)
            since = bisect_left(self.served, places[up.start]) if up else 0
            for requests in self._between_successes(places[down.start : down.stop]):
                downtime = Downtime(
                    start=timings.calls[requests[0]],
                    end=max(map(timings.returns.__getitem__, requests)),
                    has_shared_load=bisect_left(self.served, requests[0]) - since > len(up),
                )
                self._found.update(dict.fromkeys(requests, downtime))
        return self._found[place]

    def place_of(self, position: int, call: float) -> int:
        """Return the place of the request that has this position in the history, and this call."""
        places = count(bisect_left(self.timings.calls, call))
        return next(place for place in places if self.timings.positions[place] == position)

    @cached_property
    def _places(self) -> dict[Hashable, list[int]]:
        places = defaultdict[Hashable, list[int]](list)
        for place, node in enumerate(self.nodes):
            places[node].append(place)
        return places

    def _run_at(self, places: Sequence[int], number: int) -> range:
        """Return the numbers around one of a node's requests that were all served, or all unserved."""
        is_served, first, last = self.is_served, number, number
        while first and is_served[places[first - 1]] == is_served[places[number]]:
            first -= 1
        while last + 1 < len(places) and is_served[places[last + 1]] == is_served[places[number]]:
            last += 1
        return range(first, last + 1)

    def _between_successes(self, unserved: Sequence[int]) -> Iterator[Sequence[int]]:
        """Split a node's requests where a late success has shown that it was only slow."""
        first, success = 0, inf
        for number, place in enumerate(unserved):
            if self.timings.calls[place] >= success:
                yield unserved[first:number]
                first, success = number, inf
            if self.is_ok[place]:
                success = min(success, self.timings.returns[place])
        yield unserved[first:]
