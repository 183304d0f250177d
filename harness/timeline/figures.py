"""Compute the figures of a history: its rates, latencies, outages and recoveries.

The result of a run, its report and `gong stats` all take them from here. Rates, latencies and outages
are those of the operations that were called during the load.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import chain, compress, count, pairwise
from math import inf
from operator import not_, sub
from typing import Final

lazy from gong.harness.timeline.availability import Availability, Service
lazy from gong.harness.timeline.earlier_runs import unrecorded_load
lazy from gong.harness.timeline.load import Load, load_of
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.history import Outcome
lazy from gong.history.analysis import (
    NS_PER_S,
    UNAVAILABLE_S,
    Counts,
    Latency,
    Unavailability,
    counts,
    latency_of,
)
lazy from gong.history.columns import OUTCOMES

_Cell = tuple[str, str | None, int]
"""The name, the node and the index in `OUTCOMES` that some operations have in common."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Performance:
    """The outcomes, the rate and the latency of some operations of the load."""

    counts: Counts
    throughput: float
    """The successful operations per second of the load."""
    latency: Latency | None


class Figures:
    """The figures of one history. Each is computed when it is first needed."""

    def __init__(
        self,
        timeline: Timeline,
        *,
        time_limit_s: float | None = None,
        max_unavailable_s: float | None = None,
    ) -> None:
        """The limits are options of the history's run. A longer outage than it allows always counts."""
        self.timeline: Final = timeline
        self._time_limit_s = time_limit_s
        self.threshold_s: Final = min(UNAVAILABLE_S, max_unavailable_s or inf)
        """The length above which a wait is an outage."""

    @cached_property
    def counts(self) -> Counts:
        """The outcomes of all operations, including those after the load."""
        return counts(self.service.responses.recorded)

    @cached_property
    def load(self) -> Load:
        """The period of the load."""
        history, timings = self.timeline.history, self.timeline.timings
        return unrecorded_load(history, timings, self._time_limit_s) or load_of(history, timings)

    @cached_property
    def overall(self) -> Performance:
        """The performance of all operations of the load."""
        return self._performance(self._cells)

    @cached_property
    def by_operation(self) -> dict[str, Performance]:
        """The performance of the operations with each name, starting with the most frequent."""
        found = self._grouped(lambda cell: cell[0])
        return dict(sorted(found.items(), key=lambda item: -item[1].counts.total))

    @cached_property
    def by_node(self) -> dict[str | None, Performance]:
        """The performance of each node, or nothing if no operation names one."""
        if all(node is None for _, node, _ in self._cells):
            return {}
        found = self._grouped(lambda cell: cell[1])
        # Shorter names come first, so that n2 precedes n10.
        return {
            node: found[node]
            for node in sorted(found, key=lambda n: (n is None, len(n or ""), n or ""))
        }

    @cached_property
    def latencies(self) -> Sequence[float]:
        """The nanoseconds that each successful operation of the load took, in ascending order."""
        return self._latencies(self._cells)

    @cached_property
    def service(self) -> Service:
        """When the requests of the load went unserved."""
        return Service(self.timeline, self.load, threshold_s=self.threshold_s)

    @property
    def outages(self) -> Unavailability:
        """The periods in which clients waited, and no operation of any kind succeeded."""
        return self.service.outages

    @cached_property
    def served_share(self) -> float:
        """The share of the load that is not in `outages`."""
        if not (self.overall.counts.ok and self.load.seconds):
            return 0.0
        return max(0.0, 1 - self.outages.total_s / self.load.seconds)

    @property
    def by_kind(self) -> dict[str, Availability]:
        """The availability of each of `KINDS` that the load has."""
        return self.service.by_kind

    @property
    def by_shard(self) -> dict[str, dict[str, Availability]]:
        """The same for each shard, or nothing if the history does not have several."""
        return self.service.by_shard

    @cached_property
    def leaders(self) -> dict[str, list[str]]:
        """The nodes that led each shard, in order. Changes before the first call do not count."""
        found: dict[str, list[str]] = {}
        for leader in self.timeline.leaders:
            names = found.setdefault(leader.shard, [])
            if leader.time < self.load.start or not self.service.responses.size:
                names.clear()
            if names[-1:] != [leader.name]:
                names.append(leader.name)
        return found

    @property
    def leader_changes(self) -> int:
        """How often another node was seen to lead a shard."""
        return sum(len(names) - 1 for names in self.leaders.values())

    @cached_property
    def most_in_flight(self) -> int:
        """The largest number of operations that waited for the responses that they later got."""
        timings = self.service.responses.timings
        is_answered = bytes(map(inf.__ne__, timings.returns))
        ends = sorted(compress(timings.returns, is_answered))
        ended = (bisect_right(ends, call) for call in compress(timings.calls, is_answered))
        return max(map(sub, count(1), ended), default=0)

    @cached_property
    def during_faults(self) -> list[Performance]:
        """The performance of the operations of the load that were called during each fault.

        A fault that nothing ended counts until the next one starts.
        """
        faults, timings, found = self.timeline.faults, self.service.responses.timings, []
        for fault, following in pairwise([*faults, None]):
            assert fault is not None
            end = fault.until if fault.end < inf or following is None else following.start
            part = slice(bisect_left(timings.calls, fault.start), bisect_left(timings.calls, end))
            outcomes = timings.outcomes[part]
            took = map(sub, timings.returns[part], timings.calls[part])
            latencies = sorted(compress(took, map(not_, outcomes)))  # OK has the index 0
            ok, fail, unknown = map(outcomes.count, range(len(OUTCOMES)))
            seconds = (min(end, self.load.end) - max(fault.start, self.load.start)) / NS_PER_S
            found.append(
                Performance(
                    counts=Counts(ok=ok, fail=fail, unknown=unknown),
                    throughput=ok / seconds if seconds > 0 else 0.0,
                    latency=latency_of(latencies),
                )
            )
        return found

    def rates(self, intervals: int) -> dict[str, list[float]]:
        """Return the responses per second in equal intervals of the load.

        There is a series for the successes of each of `KINDS` that the load has, and one for `errors`.
        """
        load, timings = self.load, self.service.responses.served
        step = (load.end - load.start) / intervals
        ends = {kind: each.ok_returns for kind, each in self.service.kinds.items()}
        ends["errors"] = sorted(compress(timings.returns, timings.outcomes))  # OK has the index 0
        bounds = [load.start + step * number for number in range(1, intervals)]
        found = {}
        for name, times in ends.items():
            cuts = [0, *(bisect_left(times, at) for at in bounds), bisect_right(times, load.end)]
            found[name] = [(b - a) * NS_PER_S / (step or inf) for a, b in pairwise(cuts)]
        return found

    @cached_property
    def _cells(self) -> dict[_Cell, list[float]]:
        """The latencies in each cell. They are sorted once, so that any group only merges them."""
        responses = self.service.responses
        timings = responses.timings
        nodes = responses.in_order(responses.nodes)
        cells = defaultdict[_Cell, list[float]](list)
        labels = zip(responses.names, nodes, timings.outcomes, strict=True)
        for cell, latency in zip(labels, map(sub, timings.returns, timings.calls), strict=True):
            cells[cell].append(latency)
        for latencies in cells.values():
            latencies.sort()
        return cells

    def _grouped[T](self, group_of: Callable[[_Cell], T]) -> dict[T, Performance]:
        groups = defaultdict[T, list[_Cell]](list)
        for cell in self._cells:
            groups[group_of(cell)].append(cell)
        return {group: self._performance(cells) for group, cells in groups.items()}

    def _latencies(self, cells: Iterable[_Cell]) -> Sequence[float]:
        parts = [self._cells[cell] for cell in cells if OUTCOMES[cell[2]] is Outcome.OK]
        return parts[0] if len(parts) == 1 else sorted(chain.from_iterable(parts))

    def _performance(self, cells: Iterable[_Cell]) -> Performance:
        sizes = [0] * len(OUTCOMES)
        for cell in cells:
            sizes[cell[2]] += len(self._cells[cell])
        ok, fail, unknown = sizes
        has_times = self.timeline.history.has_times
        return Performance(
            counts=Counts(ok=ok, fail=fail, unknown=unknown),
            throughput=ok / self.load.seconds if has_times and self.load.seconds else 0.0,
            latency=latency_of(self._latencies(cells)) if has_times else None,
        )
