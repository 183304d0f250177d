"""Split the latencies of successful operations by the name of the operation."""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import compress, pairwise, repeat
from math import inf
from operator import add, ge, sub
from typing import Any, Final

from gong.harness.formatting.text import name_text
from gong.harness.timeline.successes import names_of
from gong.history import Operation, Outcome
from gong.history.analysis import Timings, nearest_rank

SERIES_MAX: Final = 6
"""The style sheet has this many colours. If there are more names, the rarest share the last one."""


@dataclass(frozen=True, slots=True)
class Series:
    """The successful operations with one name, in the order of their times on the chart."""

    name: str
    times: Sequence[float]
    latencies: Sequence[float]

    def quantiles(self, first: int = 0, end: int | None = None) -> list[int] | None:
        """Return the p50, the p99 and the maximum of a slice, or None if it is empty."""
        taken = sorted(self.latencies[first:end])
        return [round(nearest_rank(taken, p)) for p in (50, 99, 100)] if taken else None

    def by_interval(self, bounds: Sequence[float]) -> list[list[int] | None]:
        """Return the quantiles of the operations before, between and after these times."""
        cuts = [0, *(bisect_left(self.times, bound) for bound in bounds), len(self.times)]
        return [self.quantiles(first, end) for first, end in pairwise(cuts)]


def latency_series(
    operations: Sequence[Operation], timings: Timings, fault_starts: Sequence[float] = ()
) -> list[Series]:
    """Return a series for each name, starting with the most frequent.

    An operation has the time of its call, or that of the first fault which began while it was in
    flight. Otherwise the chart would show the delay before its cause. `latency.js` does the same.
    """
    is_ok = timings.has(Outcome.OK)
    names = list(map(names_of(operations).__getitem__, compress(timings.positions, is_ok)))
    calls = list(compress(timings.calls, is_ok))
    latencies = list(map(sub, compress(timings.returns, is_ok), calls))
    if fault_starts:
        _move_to_faults(calls, latencies, names, sorted(fault_starts))
    ranked = [name for name, _ in Counter(names).most_common()]
    groups = [(name_text(name), {name}) for name in ranked[:SERIES_MAX]]
    if len(ranked) > SERIES_MAX:
        groups[-1] = ("all others", set(ranked[SERIES_MAX - 1 :]))
    found = []
    for label, members in groups:
        chosen = bytes(map(members.__contains__, names))
        found.append(Series(label, [*compress(calls, chosen)], [*compress(latencies, chosen)]))
    return found


def _move_to_faults(
    times: list[float], latencies: list[float], names: list[str], starts: Sequence[float]
) -> None:
    """Give the operations in flight at each of `starts` that time, and keep the columns sorted."""
    for previous, start in pairwise([-inf, *starts]):
        begin, end = bisect_right(times, previous), bisect_left(times, start)
        returns = map(add, times[begin:end], latencies[begin:end])
        in_flight = [*compress(range(begin, end), map(ge, returns, repeat(start)))]
        if not in_flight:
            continue
        for place in in_flight:
            times[place] = start
        order = sorted(range(in_flight[0], end), key=times.__getitem__)
        columns: tuple[list[Any], ...] = (times, latencies, names)
        for column in columns:
            column[in_flight[0] : end] = [column[place] for place in order]
