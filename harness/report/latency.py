"""Split the latencies of successful operations by the name of the operation."""

from bisect import bisect_left
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import compress, pairwise
from operator import sub
from typing import Final

from gong.harness.formatting.text import name_text
from gong.harness.timeline.successes import names_of
from gong.history import Operation, Outcome
from gong.history.analysis import Timings, nearest_rank

SERIES_MAX: Final = 6
"""The style sheet has this many colours. If there are more names, the rarest share the last one."""


@dataclass(frozen=True, slots=True)
class Series:
    """The successful operations with one name, in the order of their calls."""

    name: str
    calls: Sequence[float]
    latencies: Sequence[float]

    def quantiles(self, first: int = 0, end: int | None = None) -> list[int] | None:
        """Return the p50, the p99 and the maximum of a slice, or None if it is empty."""
        taken = sorted(self.latencies[first:end])
        return [round(nearest_rank(taken, p)) for p in (50, 99, 100)] if taken else None

    def by_interval(self, bounds: Sequence[float]) -> list[list[int] | None]:
        """Return the quantiles of the operations called before, between and after these times."""
        cuts = [0, *(bisect_left(self.calls, bound) for bound in bounds), len(self.calls)]
        return [self.quantiles(first, end) for first, end in pairwise(cuts)]


def latency_series(operations: Sequence[Operation], timings: Timings) -> list[Series]:
    """Return a series for each name, starting with the most frequent."""
    is_ok = timings.has(Outcome.OK)
    names = list(map(names_of(operations).__getitem__, compress(timings.positions, is_ok)))
    calls = list(compress(timings.calls, is_ok))
    latencies = list(map(sub, compress(timings.returns, is_ok), calls))
    ranked = [name for name, _ in Counter(names).most_common()]
    groups = [(name_text(name), {name}) for name in ranked[:SERIES_MAX]]
    if len(ranked) > SERIES_MAX:
        groups[-1] = ("all others", set(ranked[SERIES_MAX - 1 :]))
    found = []
    for label, members in groups:
        chosen = bytes(map(members.__contains__, names))
        found.append(Series(label, [*compress(calls, chosen)], [*compress(latencies, chosen)]))
    return found
