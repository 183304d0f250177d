"""Compute the figures of a history: its rates, latencies, outages and recoveries.

The result of a run, its report and `gong stats` all take them from here. Rates, latencies and outages
are those of the operations that were called during the load.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import chain, compress, count, pairwise
from math import inf
from operator import not_, sub
from typing import Final, TypeVar

from gong.harness.timeline.access import Access
from gong.harness.timeline.answers import answer_test
from gong.harness.timeline.load import Load, load_of
from gong.harness.timeline.lone_failures import LoneFailures, clients_of
from gong.harness.timeline.recoveries import Aftermath, aftermaths_of, recoveries_of, requests_met
from gong.harness.timeline.shards import shards_of
from gong.harness.timeline.successes import column_of, names_of, operations_at
from gong.harness.timeline.timeline import Timeline
from gong.history import Operation, Outcome
from gong.history.analysis import (
    NS_PER_S,
    UNAVAILABLE_S,
    Counts,
    Latency,
    Timings,
    Unavailability,
    Wait,
    counts,
    latency_of,
    waits_of,
)
from gong.history.columns import OUTCOMES

KINDS: Final = {"reads": (Access.READ,), "writes": (Access.WRITE, Access.UNKNOWN)}
"""The kinds of operation whose outages are found separately."""

_T = TypeVar("_T")
_Cell = tuple[str, str | None, int]
"""The name, the node and the index in `OUTCOMES` that some operations have in common."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Performance:
    """The outcomes, the rate and the latency of some operations of the load."""

    counts: Counts
    throughput: float
    """The successful operations per second of the load."""
    latency: Latency | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Availability:
    """The outages of some operations of the load."""

    outages: Unavailability
    recoveries_s: list[float | None]
    """For each fault, the time until the end of its outage. It is None if there was no end, or if the
    fault met no request."""
    met_requests: list[bool]
    after_ends: list[Aftermath | None]
    """For each fault, what followed its end. It is None without an end or without requests."""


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
        return counts(self._recorded)

    @cached_property
    def load(self) -> Load:
        """The period of the load."""
        timeline = self.timeline
        return load_of(timeline.history, timeline.timings, time_limit_s=self._time_limit_s)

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
    def outages(self) -> Unavailability:
        """The periods in which clients waited, and no operation of any kind succeeded."""
        return self._outages(self._waits(self._served))

    @cached_property
    def served_share(self) -> float:
        """The share of the load that is not in `outages`."""
        if not (self.overall.counts.ok and self.load.seconds):
            return 0.0
        return max(0.0, 1 - self.outages.total_s / self.load.seconds)

    @cached_property
    def by_kind(self) -> dict[str, Availability]:
        """The availability of each of `KINDS` that the load has."""
        return self._availabilities(self._kinds)

    @cached_property
    def by_shard(self) -> dict[str, dict[str, Availability]]:
        """The same for each shard, or nothing if the history does not have several."""
        if (shards := shards_of(self.timeline.history)) is None:
            return {}
        places = defaultdict[str | None, list[int]](list)
        for place, shard in enumerate(self._of_load(shards)):
            places[shard].append(place)
        found = {}
        for shard in sorted(filter(None, places), key=lambda name: (len(name), name)):
            accesses = bytearray(bytes([Access.NONE]) * len(self._accesses))
            for place in places[shard]:
                accesses[place] = self._accesses[place]
            found[shard] = self._availabilities(self._split(bytes(accesses)))
        return found

    @cached_property
    def leader_changes(self) -> int:
        """How often another node was seen to lead a shard, counted from the first call."""
        leading: dict[str, str] = {}
        changes = 0
        for leader in self.timeline.leaders:
            is_new = leading.get(leader.shard, leader.name) != leader.name
            changes += is_new and leader.time >= self.load.start and self._size > 0
            leading[leader.shard] = leader.name
        return changes

    @cached_property
    def most_in_flight(self) -> int:
        """The largest number of operations that waited for the responses that they later got."""
        timings = self._timings
        is_answered = bytes(map(inf.__ne__, timings.returns))
        ends = sorted(compress(timings.returns, is_answered))
        ended = (bisect_right(ends, call) for call in compress(timings.calls, is_answered))
        return max(map(sub, count(1), ended), default=0)

    @cached_property
    def during_faults(self) -> list[Performance]:
        """The performance of the operations of the load that were called during each fault.

        A fault that nothing ended counts until the next one starts.
        """
        faults, timings, found = self.timeline.faults, self._timings, []
        for fault, following in pairwise([*faults, None]):
            assert fault is not None
            end = fault.end if fault.end < inf or following is None else following.start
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

    @cached_property
    def failures(self) -> dict[int, Operation]:
        """The operations of the load that did not succeed, by their places in the order of calls."""
        timings = self._timings
        places = [*compress(count(), timings.outcomes)]
        found = operations_at(
            self.timeline.history.operations, (timings.positions[n] for n in places)
        )
        return dict(zip(places, found, strict=True))

    @cached_property
    def answers(self) -> list[int]:
        """The keys of the `failures` that are responses of a working system."""
        is_answer = answer_test(self.timeline.history)
        return [
            place
            for place, each in self.failures.items()
            if each.is_mismatch or (each.outcome is Outcome.FAILED and is_answer(each))
        ]

    def rates(self, intervals: int) -> dict[str, list[float]]:
        """Return the responses per second in equal intervals of the load.

        There is a series for the successes of each of `KINDS` that the load has, and one for `errors`.
        """
        load, timings = self.load, self._served
        step = (load.end - load.start) / intervals
        ends = {kind: each.ok_returns for kind, each in self._kinds.items()}
        ends["errors"] = sorted(compress(timings.returns, timings.outcomes))  # OK has the index 0
        bounds = [load.start + step * number for number in range(1, intervals)]
        found = {}
        for name, times in ends.items():
            cuts = [0, *(bisect_left(times, at) for at in bounds), bisect_right(times, load.end)]
            found[name] = [(b - a) * NS_PER_S / (step or inf) for a, b in pairwise(cuts)]
        return found

    @cached_property
    def _size(self) -> int:
        """The number of operations that were called during the load."""
        return bisect_right(self.timeline.timings.calls, self.load.end)

    @cached_property
    def _recorded(self) -> Timings:
        """All operations. As in Jepsen's own statistics, a mismatch in its histories has failed."""
        history, timings = self.timeline.history, self.timeline.timings
        if not history.format.startswith("jepsen"):
            return timings
        names, accesses = names_of(history.operations), self.timeline.classified
        reading = compress(count(), map(Access.READ.__eq__, accesses))
        mismatches = [n for n in reading if names[n].lower() == "cas"]
        return timings.with_outcome(Outcome.FAILED, timings.places_of(mismatches))

    @cached_property
    def _timings(self) -> Timings:
        timings = self._recorded
        return timings if self._size == len(timings.calls) else timings.chosen(b"\1" * self._size)

    def _of_load(self, column: Sequence[_T]) -> Sequence[_T]:
        """Put a column of the history into the order of `_timings`."""
        positions = self.timeline.timings.positions
        if isinstance(positions, range):
            return column[: self._size]
        return [column[position] for position in positions[: self._size]]

    @cached_property
    def _names(self) -> Sequence[str]:
        return self._of_load(names_of(self.timeline.history.operations))

    @cached_property
    def _cells(self) -> dict[_Cell, list[float]]:
        """The latencies in each cell. They are sorted once, so that any group only merges them."""
        timings, nodes = self._timings, self._of_load(self._nodes)
        cells = defaultdict[_Cell, list[float]](list)
        labels = zip(self._names, nodes, timings.outcomes, strict=True)
        for cell, latency in zip(labels, map(sub, timings.returns, timings.calls), strict=True):
            cells[cell].append(latency)
        for latencies in cells.values():
            latencies.sort()
        return cells

    def _grouped(self, group_of: Callable[[_Cell], _T]) -> dict[_T, Performance]:
        groups = defaultdict[_T, list[_Cell]](list)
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

    @cached_property
    def _served(self) -> Timings:
        """The operations of the load, among which the `answers` have succeeded."""
        timings = self._timings
        return timings.with_outcome(Outcome.OK, self.answers) if self.answers else timings

    @cached_property
    def _accesses(self) -> bytes:
        accesses = bytearray(self._of_load(self.timeline.classified))
        for place in self.answers:
            accesses[place] = Access.READ
        return bytes(accesses)

    @cached_property
    def _clients(self) -> dict[int, Hashable] | list[Hashable]:
        """The client of each operation of the load, by its position in the history."""
        history, timings = self.timeline.history, self._timings
        processes = self._of_load(column_of(history, "process"))
        unknown = timings.has(Outcome.UNKNOWN)
        found = clients_of(processes, unknown, history.header.get("concurrency"))
        is_sorted = isinstance(self.timeline.timings.positions, range)
        return found if is_sorted else dict(zip(timings.positions, found, strict=True))

    @cached_property
    def _nodes(self) -> list[str | None]:
        return column_of(self.timeline.history, "node")

    @cached_property
    def _kinds(self) -> dict[str, Timings]:
        return self._split(self._accesses)

    def _split(self, accesses: bytes) -> dict[str, Timings]:
        """Return the timings of each of `KINDS` that occurs among the accesses."""
        masks = {
            kind: accesses.translate(bytes(code in members for code in range(256)))
            for kind, members in KINDS.items()
        }
        return {kind: self._served.chosen(mask) for kind, mask in masks.items() if 1 in mask}

    def _availabilities(self, kinds: dict[str, Timings]) -> dict[str, Availability]:
        found = {}
        for kind, timings in kinds.items() if self.timeline.history.has_times else ():
            faults, waits = self.timeline.faults, self._waits(timings)
            recoveries = recoveries_of(
                faults, waits, timings.ok_returns, threshold_s=self.threshold_s
            )
            met = requests_met(faults, timings, threshold_s=self.threshold_s)
            after = aftermaths_of(faults, waits, timings, threshold_s=self.threshold_s)
            pairs = list(zip(recoveries, met, strict=True))
            found[kind] = Availability(
                outages=self._outages(waits),
                recoveries_s=[s if has_met or s != 0 else None for s, has_met in pairs],
                met_requests=[has_met or s != 0 for s, has_met in pairs],
                after_ends=[
                    a if has_met or (a and a.seconds) else None
                    for a, has_met in zip(after, met, strict=True)
                ],
            )
        return found

    def _waits(self, timings: Timings) -> list[Wait]:
        if not self.timeline.history.has_times:
            return []
        if not (waits := waits_of(timings, threshold_s=self.threshold_s, end=self.load.end)):
            return []
        lone = LoneFailures(timings, self._nodes, self._clients)
        return [*lone.without(waits, self.threshold_s * NS_PER_S)]

    def _outages(self, waits: Sequence[Wait]) -> Unavailability:
        """Keep the parts that lie within the load. A run's start-up lasts until its first success."""
        load, successes = self.load, self.timeline.timings.ok_returns
        first = successes[0] if load.is_of_run and successes else load.start
        return Unavailability.of(
            waits, origin=load.start, within=(first, load.end), threshold_s=self.threshold_s
        )
