"""Decide when requests went unserved. The statistics, their limits and the checks of a run ask here.

A success proves that its own request was served, at some instant between its call and its return. It
says nothing about another kind of operation, shard, node or key, so `Service` looks at each of those
sets separately:

- `outages`, `by_kind` and `by_shard` have the periods in which a set waited for a success.
- `suspects` are the sets that worked, and then stopped permanently.
- `refused_writes` has what only a guess about an error's name keeps from being an outage.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import compress, count, pairwise
from math import inf
from typing import Any, Final, NamedTuple, TypeAlias, TypeVar

from gong.harness.timeline.access import TXN, Access, Accesses
from gong.harness.timeline.answers import Refusal, refusal_test
from gong.harness.timeline.load import Load
from gong.harness.timeline.lone_failures import LoneFailures, Sources, clients_of
from gong.harness.timeline.recoveries import (
    Aftermath,
    aftermaths_of,
    first_successes,
    recoveries_of,
    requests_met,
)
from gong.harness.timeline.shards import recorded_shards, shards_of
from gong.harness.timeline.steps import OF_STEPS, steps_of, writes_by_shard
from gong.harness.timeline.successes import column_of, names_of, operations_at
from gong.harness.timeline.suspects import Part, Requests, Suspect, suspects_in
from gong.harness.timeline.timeline import Timeline
from gong.history import Operation, Outcome
from gong.history.analysis import (
    NS_PER_S,
    UNAVAILABLE_S,
    Outage,
    Timings,
    Unavailability,
    Wait,
    waits_of,
)

KINDS: Final = {"reads": (Access.READ,), "writes": (Access.WRITE, Access.UNKNOWN)}
"""The kinds of operation whose outages are found separately."""

ShardOf: TypeAlias = Callable[[Any], object] | Mapping[Any, object]
"""Gives the shard of a key, or None if that is unknown."""

_T = TypeVar("_T")


@dataclass(frozen=True, slots=True, kw_only=True)
class Availability:
    """The outages of some operations of the load."""

    outages: Unavailability
    confirmed: Unavailability
    """The same, without the time from the last unserved request to the next success. If a set gets few
    requests, it may have been available in that time."""
    recoveries_s: list[float | None]
    """For each fault, the time until the end of its outage. It is None if there was no end, or if the
    fault met no request."""
    met_requests: list[bool]
    after_ends: list[Aftermath | None]
    """For each fault, what followed its end. It is None without an end or without requests."""
    confirmed_after_ends: list[Aftermath | None]
    """The same for the `confirmed` outages."""
    first_served_s: list[float | None]
    """For each fault, the time until the first request succeeded that was called after its start."""


class Overlong(NamedTuple):
    """An outage that exceeds a limit."""

    kind: str | None
    """One of `KINDS`, or None if no operation of any kind was served."""
    shard: str | None
    outage: Outage
    is_confirmed: bool
    """Whether it is too long even without the time in which no request was sent."""

    @property
    def requests(self) -> str:
        """The words for the requests that waited."""
        return (self.kind or "operations") + (f" of shard {self.shard}" if self.shard else "")


class Stall(NamedTuple):
    """A period without a successful write, with the history's own times."""

    start: float
    end: float
    shard: str | None
    nodes: Collection[str | None]
    """The nodes that left a write unserved although it was sent after the bound had passed."""


class Service:
    """How the requests of one period were served. A *place* is a position in the order of calls."""

    def __init__(
        self,
        timeline: Timeline,
        load: Load | None = None,
        *,
        threshold_s: float = UNAVAILABLE_S,
        shard_of: ShardOf | None = None,
        is_predicted: Callable[[Operation], bool] | None = None,
    ) -> None:
        """Look at the requests of the `load`, or else at the whole history.

        Args:
            timeline: the history.
            load: the period in which the requests were called.
            threshold_s: the length above which a wait is an outage.
            shard_of: replaces what the history says about its shards.
            is_predicted: says whether a model gives the same response as a failed operation got.
        """
        self.timeline: Final = timeline
        self.load: Final = load or Load.of_all(timeline.timings)
        self.threshold_s: Final = threshold_s
        self._shard_of = shard_of
        self._is_predicted = is_predicted
        self.size: Final = bisect_right(timeline.timings.calls, self.load.end)
        """The number of requests."""

    @cached_property
    def outages(self) -> Unavailability:
        """The periods in which clients waited, and no operation of any kind was served."""
        return self._outages([wait for wait, _ in self._waits(self.served)])

    @cached_property
    def by_kind(self) -> dict[str, Availability]:
        """The availability of each of `KINDS` that the load has."""
        return self._availabilities(self.kinds)

    @cached_property
    def by_shard(self) -> dict[str, dict[str, Availability]]:
        """The same for each shard, or nothing if the history does not have several."""
        return {
            shard: self.of(places, self._only_reading.get(shard, ()))
            for shard, places in self._shard_places.items()
        }

    def of(self, places: Sequence[int], reading: Collection[int] = ()) -> dict[str, Availability]:
        """Return `by_kind` for any set of requests, whose places are in ascending order.

        Those in `reading` count as reads, whatever they have written elsewhere.
        """
        accesses = bytes(map(self._accesses.__getitem__, places))
        if reading:
            pairs = zip(places, accesses, strict=True)
            accesses = bytes(Access.READ if place in reading else each for place, each in pairs)
        return self._availabilities(_split(self.served.at(places), accesses))

    @cached_property
    def refused_writes(self) -> Availability | None:
        """The availability of writes if `doubtful` refusals are errors. It is None without any."""
        if not (self.doubtful and self.timeline.history.has_times):
            return None
        return self._availability(self._writes[None])

    def overlong(self, limit_s: float) -> Iterator[Overlong]:
        """Yield the outages of the system, of each kind and of each shard that exceed a limit.

        Those of one set begin with the longest.
        """
        for outage in _longer_than(limit_s, self.outages):
            yield Overlong(None, None, outage, is_confirmed=True)
        for shard, kinds in ((None, self.by_kind), *self.by_shard.items()):
            for kind, each in kinds.items():
                confirmed = {outage.begin_s for outage in _longer_than(limit_s, each.confirmed)}
                for outage in _longer_than(limit_s, each.outages):
                    # One of many shards gets so few requests that the pauses between them are long.
                    if shard is None or outage.begin_s in confirmed:
                        yield Overlong(kind, shard, outage, outage.begin_s in confirmed)

    def stalls(
        self, start: float, end: float, *, bound_s: float, patience_s: float
    ) -> Iterator[Stall]:
        """Yield the parts of a period in which no write succeeded for longer than a bound.

        They are those of the system, and then of each shard. An operation of unknown kind ends a
        stall, because it may be a write. A request that waits is unserved after `patience_s`.
        """
        for shard, writes in self._writes.items():
            returns = writes.ok_returns
            times = returns[bisect_left(returns, start) : bisect_left(returns, end)]
            for left, right in pairwise([start, *times, end]):
                late = left + bound_s * NS_PER_S
                sent = range(bisect_left(writes.calls, late), bisect_left(writes.calls, right))
                if not sent:
                    continue
                has_waited = right - patience_s * NS_PER_S
                unserved = (  # OK has the index 0
                    n
                    for n in sent
                    if (
                        writes.outcomes[n]
                        if writes.returns[n] < right
                        else writes.calls[n] < has_waited
                    )
                )
                yield Stall(left, right, shard, {self.nodes[writes.positions[n]] for n in unserved})

    def unwritten_shard(self, keys: Collection[object]) -> str | None:
        """Return a shard of these keys in which no write has succeeded, if there is one."""
        column = self.in_order(column_of(self.timeline.history, "key"))
        for shard, places in self._shard_places.items():
            if not self._writes[shard].ok_returns and any(column[p] in keys for p in places):
                return shard
        return None

    def suspects(self, *, under_faults_s: float = inf) -> list[Suspect]:
        """Return the sets of requests that have stopped working while no fault explains that.

        A fault explains it only for `under_faults_s` seconds, unless the set is that of a node.
        """
        if not (self.timeline.history.has_times and self.failures):
            return []
        requests = Requests(
            timings=self._proven,
            kinds=self._operation_kinds,
            labels=self._labels,
            failures=self.failures,
        )
        faults = self.timeline.faults
        found = suspects_in(requests, faults, under_faults_s=under_faults_s)
        if TXN in self.timeline.names:
            steps = steps_of(requests, self.timeline.history, self._find_shard)
            found += suspects_in(steps, faults, under_faults_s=under_faults_s, parts=OF_STEPS)
        return found

    def serves_within(self, start: float, end: float) -> bool:
        """Return whether any request got a response between these times."""
        returns = self._proven.ok_returns
        return bisect_left(returns, start) < bisect_right(returns, end)

    def serves_after(self, time: float, f: str | None = None) -> bool:
        """Return whether a request was served that was called later, and has the name `f` if given."""
        outcomes, first = self._proven.outcomes, bisect_right(self._proven.calls, time)
        served = (place for place in range(first, self.size) if not outcomes[place])  # OK is 0
        return any(f is None or self.names[place] == f for place in served)

    def left_unserved(self) -> Iterator[Operation]:
        """Yield the last request of each key, if it was not served."""
        last = dict(zip(self._labels("key") or (), count(), strict=False))
        return (self.failures[place] for place in last.values() if self._proven.outcomes[place])

    @cached_property
    def recorded(self) -> Timings:
        """All operations. As in Jepsen's own statistics, a mismatch in its histories has failed."""
        history, timings = self.timeline.history, self.timeline.timings
        if not history.format.startswith("jepsen"):
            return timings
        names, accesses = names_of(history.operations), self.timeline.classified
        reading = compress(count(), map(Access.READ.__eq__, accesses))
        mismatches = [n for n in reading if names[n].lower() == "cas"]
        return timings.with_outcome(Outcome.FAILED, timings.places_of(mismatches))

    @cached_property
    def timings(self) -> Timings:
        """The requests, with their recorded outcomes."""
        timings = self.recorded
        return timings if self.size == len(timings.calls) else timings.chosen(b"\1" * self.size)

    @cached_property
    def failures(self) -> dict[int, Operation]:
        """The requests that did not succeed, by their places."""
        places = [*compress(count(), self.timings.outcomes)]  # OK has the index 0
        positions = map(self.timings.positions.__getitem__, places)
        found = operations_at(self.timeline.history.operations, positions)
        return dict(zip(places, found, strict=True))

    @cached_property
    def answers(self) -> list[int]:
        """The places of the `failures` that are, or look like, responses of a working system."""
        return [*self._refusals]

    @cached_property
    def doubtful(self) -> list[int]:
        """The places of the writes among the `answers` that only look like responses.

        They are no outage, but they count neither as served reads nor as served writes.
        """
        accesses = self.in_order(self.timeline.classified)
        return [
            place
            for place, refusal in self._refusals.items()
            if refusal is Refusal.LIKELY and accesses[place] != Access.READ
        ]

    @cached_property
    def served(self) -> Timings:
        """The requests, among which the `answers` have succeeded."""
        if not self.answers:
            return self.timings
        return self.timings.with_outcome(Outcome.OK, self.answers)

    @cached_property
    def kinds(self) -> dict[str, Timings]:
        """The part of `served` for each of `KINDS` that the load has."""
        return _split(self.served, self._accesses)

    @cached_property
    def names(self) -> Sequence[str]:
        """The name of each request's operation."""
        return self.in_order(names_of(self.timeline.history.operations))

    @cached_property
    def nodes(self) -> list[str | None]:
        """The node of each operation, by its position in the history."""
        return column_of(self.timeline.history, "node")

    def in_order(self, column: Sequence[_T]) -> Sequence[_T]:
        """Return the entries of a column of the history by the places of the requests."""
        positions = self.timeline.timings.positions
        if isinstance(positions, range):
            return column[: self.size]
        return [column[position] for position in positions[: self.size]]

    @cached_property
    def _refusals(self) -> dict[int, Refusal]:
        refusal_of, found = refusal_test(self.timeline.history), {}
        for place, operation in self.failures.items():
            if self._is_predicted and self._is_predicted(operation):
                found[place] = Refusal.KNOWN
            elif refusal := refusal_of(operation):
                found[place] = refusal
        return found

    @cached_property
    def _proven(self) -> Timings:
        """`served`, in which the `doubtful` refusals have failed."""
        if not self.doubtful:
            return self.served
        return self.served.with_outcome(Outcome.FAILED, self.doubtful)

    @cached_property
    def _accesses(self) -> bytes:
        """The `Access` of each request. A response without an effect has only read."""
        accesses = bytearray(self.in_order(self.timeline.classified))
        for place in self.answers:
            accesses[place] = Access.READ
        for place in self.doubtful:
            accesses[place] = Access.NONE
        return bytes(accesses)

    @cached_property
    def _operation_kinds(self) -> Sequence[str]:
        if TXN not in self.timeline.names:
            return self.names
        return [*map(Accesses.kind_of, self.names, self.in_order(self.timeline.classified))]

    @cached_property
    def _shards(self) -> Sequence[str | None] | None:
        history, shard_of = self.timeline.history, self._shard_of
        if shard_of is None:
            shards = shards_of(history)
            return None if shards is None else self.in_order(shards)
        return [*map(self._find_shard, self.in_order(column_of(history, "key")))]

    @cached_property
    def _find_shard(self) -> Callable[[object], str | None]:
        shard_of = self._shard_of
        if shard_of is None:
            recorded = recorded_shards(self.timeline.history)
            return lambda key: recorded.get(repr(key))
        find = shard_of.get if isinstance(shard_of, Mapping) else shard_of
        return lambda key: None if key is None or (shard := find(key)) is None else str(shard)

    @cached_property
    def _transactions(self) -> dict[int, dict[str | None, bool]]:
        """For each transaction, the shards for which it counts, and whether it writes there.

        One that fails may have been refused for its writes, so it says nothing about other shards.
        """
        if TXN not in self.timeline.names or self._shards is None:
            return {}
        operations, found = self.in_order([*self.timeline.history.operations]), {}
        for place in compress(count(), map(TXN.__eq__, self.names)):
            shards = writes_by_shard(operations[place].value, self._find_shard)
            if self._proven.outcomes[place] and any(shards.values()):  # OK has the index 0
                shards = {shard: True for shard, writes in shards.items() if writes}
            found[place] = shards
        return found

    @cached_property
    def _only_reading(self) -> dict[str | None, set[int]]:
        """For each shard, the places of the transactions that write only to others."""
        found = defaultdict[str | None, set[int]](set)
        for place, shards in self._transactions.items():
            for shard, writes in shards.items():
                if not writes and any(shards.values()):
                    found[shard].add(place)
        return found

    @cached_property
    def _shard_places(self) -> dict[str, list[int]]:
        places = defaultdict[str | None, list[int]](list)
        for place, shard in enumerate(self._shards or ()):
            for each in self._transactions.get(place) or (shard,):
                places[each].append(place)
        shards = sorted(filter(None, places), key=lambda name: (len(name), name))
        return {shard: places[shard] for shard in shards}

    @cached_property
    def _writes(self) -> dict[str | None, Timings]:
        """The writes of the system and of each shard, among which the `doubtful` ones have failed."""
        is_write = bytearray(access in KINDS["writes"] for access in self._accesses)
        for place in self.doubtful:
            is_write[place] = True
        found: dict[str | None, Timings] = {None: self._proven.chosen(bytes(is_write))}
        for shard, places in self._shard_places.items():
            reading = self._only_reading.get(shard, ())
            found[shard] = self._proven.at([p for p in places if is_write[p] and p not in reading])
        return found

    def _labels(self, part: Part) -> Sequence[Hashable] | None:
        """Return the shard, the node or the key of each request."""
        if part == "shard":
            return self._shards
        if part == "node":
            return self.in_order(self.nodes)
        keys = self.in_order(column_of(self.timeline.history, "key"))
        if _are_hashable({*map(type, keys)}):
            return keys
        return [None if key is None else repr(key) for key in keys]

    @cached_property
    def _sources(self) -> Sources:
        history, timings = self.timeline.history, self.timings
        if None not in self.nodes:
            return self.nodes
        processes = self.in_order(column_of(history, "process"))
        unknown = timings.has(Outcome.UNKNOWN)
        clients = clients_of(processes, unknown, history.header.get("concurrency"))
        pairs = [*zip(self.in_order(self.nodes), clients, strict=True)]
        # A client that names nodes does not stand for one. Its errors without a node would otherwise
        # form a single streak, which none of its successes ends. Each is a source of its own.
        naming = {client for node, client in pairs if node is not None}
        found = [
            node if node is not None else (client, place) if client in naming else client
            for place, (node, client) in enumerate(pairs)
        ]
        is_sorted = isinstance(self.timeline.timings.positions, range)
        return found if is_sorted else dict(zip(timings.positions, found, strict=True))

    def _availabilities(self, kinds: Mapping[str, Timings]) -> dict[str, Availability]:
        if not self.timeline.history.has_times:
            return {}
        return {kind: self._availability(timings) for kind, timings in kinds.items()}

    def _availability(self, timings: Timings) -> Availability:
        faults, threshold_s = self.timeline.faults, self.threshold_s
        found = self._waits(timings)
        waits = [wait for wait, _ in found]
        recoveries = recoveries_of(faults, waits, timings.ok_returns, threshold_s=threshold_s)
        met = requests_met(faults, timings, threshold_s=threshold_s)
        aftermaths = aftermaths_of(faults, waits, timings, threshold_s=threshold_s)
        pairs = list(zip(recoveries, met, strict=True))
        confirmed = [wait._replace(end=end) for wait, end in found]
        return Availability(
            outages=self._outages(waits),
            confirmed=self._outages(confirmed),
            confirmed_after_ends=aftermaths_of(faults, confirmed, timings, threshold_s=threshold_s),
            first_served_s=first_successes(faults, timings),
            recoveries_s=[s if has_met or s != 0 else None for s, has_met in pairs],
            met_requests=[has_met or s != 0 for s, has_met in pairs],
            after_ends=[
                after if has_met or (after and after.seconds) else None
                for after, has_met in zip(aftermaths, met, strict=True)
            ],
        )

    def _waits(self, timings: Timings) -> list[tuple[Wait, float]]:
        if not self.timeline.history.has_times:
            return []
        if not (waits := waits_of(timings, threshold_s=self.threshold_s, end=self.load.end)):
            return []
        lone = LoneFailures(timings, self._sources)
        return [*lone.without(waits, self.threshold_s * NS_PER_S)]

    def _outages(self, waits: Sequence[Wait]) -> Unavailability:
        """Keep the parts that lie within the load. A run's start-up lasts until its first success."""
        load, successes = self.load, self.timeline.timings.ok_returns
        first = successes[0] if load.is_of_run and successes else load.start
        return Unavailability.of(
            waits, origin=load.start, within=(first, load.end), threshold_s=self.threshold_s
        )


def _split(timings: Timings, accesses: bytes) -> dict[str, Timings]:
    """Return the timings of each of `KINDS` that occurs among the accesses."""
    masks = {
        kind: accesses.translate(bytes(code in members for code in range(256)))
        for kind, members in KINDS.items()
    }
    return {kind: timings.chosen(mask) for kind, mask in masks.items() if 1 in mask}


def _longer_than(limit_s: float, outages: Unavailability) -> list[Outage]:
    found = (outage for outage in outages.windows if outage.seconds > limit_s)
    return sorted(found, key=lambda outage: -outage.seconds)


def _are_hashable(types: Collection[type]) -> bool:
    return all(each in (str, int, bytes, type(None)) for each in types)
