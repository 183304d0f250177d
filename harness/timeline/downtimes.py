"""Find since when a node was down, and which nodes served before, as far as the requests show.

A request is *served* if it succeeds within the threshold of an outage. A node is *down* from an unserved
request until it succeeds again.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Hashable, Sequence
from functools import cached_property
from itertools import compress, count
from math import inf
from operator import and_, sub
from typing import Final

lazy from gong.harness.timeline.clients import Sources
lazy from gong.history import Outcome
lazy from gong.history.analysis import Timings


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

    def down_since(self, place: int) -> float:
        """Return the first call of the downtime that an unserved request is a part of."""
        return self._starts[place]

    def last_servers(self, time: float, most: int) -> list[Hashable]:
        """Return the nodes of the last requests that were called before a time, and served."""
        end = bisect_left(self.served, bisect_left(self.timings.calls, time))
        return [self.nodes[place] for place in self.served[max(end - most, 0) : end]]

    def place_of(self, position: int, call: float) -> int:
        """Return the place of the request that has this position in the history, and this call."""
        places = count(bisect_left(self.timings.calls, call))
        return next(place for place in places if self.timings.positions[place] == position)

    @cached_property
    def _starts(self) -> dict[int, float]:
        """A downtime also ends where a late success has shown that the node was only slow."""
        starts = dict[int, float]()
        since, ends = dict[Hashable, float](), defaultdict[Hashable, float](lambda: -inf)
        for place, (node, is_served) in enumerate(zip(self.nodes, self.is_served, strict=True)):
            if is_served:
                ends[node] = -inf
                continue
            if (call := self.timings.calls[place]) >= ends[node]:
                since[node], ends[node] = call, inf
            if self.is_ok[place]:
                ends[node] = min(ends[node], self.timings.returns[place])
            starts[place] = since[node]
        return starts
