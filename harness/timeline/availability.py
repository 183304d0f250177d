"""Decide when requests went unserved. The statistics, their limits and the checks of a run ask here.

A success proves that its own request was served, at some instant between its call and its return. It
says nothing about another kind of operation, shard, node or key, so `Service` looks at each of those
sets separately:

- `outages`, `by_kind` and `by_shard` have the periods in which a set waited for a success.
- `failovers` has the result of each fault that a run has aimed at a leader.
- `suspects` are the sets that worked, and then stopped permanently.
- `refused_writes` has what only a guess about an error's name keeps from being an outage.

`outages.py` defines an outage, `responses` says which requests were served, and `parts` to which sets they belong.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import compress, count, pairwise
from math import inf
from typing import Final, NamedTuple

from gong.harness.timeline.access import TXN, Access
from gong.history.analysis import (
    NS_PER_S,
    UNAVAILABLE_S,
    Outage,
    Timings,
    Unavailability,
    Wait,
    waits_of,
)
lazy from gong.harness.timeline.downtimes import Downtimes
lazy from gong.harness.timeline.failovers import Failover, failovers_of
lazy from gong.harness.timeline.load import Load
lazy from gong.harness.timeline.outages import Found, OutageSearch
lazy from gong.harness.timeline.parts import KINDS, Parts
lazy from gong.harness.timeline.recoveries import (
    Aftermath,
    Recovery,
    aftermaths_of,
    recovery_of,
    requests_met,
)
lazy from gong.harness.timeline.responses import Responses
lazy from gong.harness.timeline.steps import OF_STEPS
lazy from gong.harness.timeline.successes import column_of, operations_at
lazy from gong.harness.timeline.suspects import Requests, Suspect, suspects_in
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.history import Operation, Outcome


@dataclass(frozen=True, slots=True, kw_only=True)
class Availability:
    """The outages of some operations of the load."""

    outages: Unavailability
    confirmed: Unavailability
    """The same, without the time in which requests went only to nodes that were down, and that from the
    last unserved request to the next success. The set may have been available in those times."""
    possible: Unavailability
    """The periods that are no outages, but in which no request went to a node that was up."""
    recoveries: list[Recovery]
    """For each fault, the time in its failover, or else the longest outage that overlaps it."""
    after_ends: list[Aftermath | None]
    """For each fault, what followed its end. It is None without an end or without requests."""
    confirmed_after_ends: list[Aftermath | None]
    """The same for the `confirmed` outages."""
    possible_after_ends: list[Aftermath | None]
    """The same if the `possible` periods were outages too."""

    @property
    def longest_possible_s(self) -> float:
        """The length of the longest outage if the `possible` periods were outages too."""
        return max(self.outages.longest_s, self.possible.longest_s)


class Overlong(NamedTuple):
    """An outage that exceeds a limit."""

    kind: str | None
    """One of `KINDS`, or None if no operation of any kind was served."""
    shard: str | None
    outage: Outage
    is_due_to_gaps: bool
    """Whether it is too long only with the time in which gong itself did not run."""

    @property
    def requests(self) -> str:
        """The words for the requests that waited."""
        return _requests_text(self.kind, self.shard)


class Stall(NamedTuple):
    """A period without a successful write, with the history's own times."""

    start: float
    end: float
    shard: str | None
    unserved: Sequence[int]
    """The positions in the history of the unserved writes that were sent after the bound had passed."""


class Service:
    """How the requests of one period were served. A *place* is a position in the order of calls."""

    def __init__(
        self,
        timeline: Timeline,
        load: Load | None = None,
        *,
        threshold_s: float = UNAVAILABLE_S,
        is_predicted: Callable[[Operation], bool] | None = None,
    ) -> None:
        """Look at the requests of the `load`, or else at the whole history.

        Args:
            timeline: the history.
            load: the period in which the requests were called.
            threshold_s: the length above which a wait is an outage.
            is_predicted: says whether a model gives the same response as a failed operation got.
        """
        self.timeline: Final = timeline
        self.load: Final = load or Load.of_all(timeline.timings)
        self.threshold_s: Final = threshold_s
        self.responses: Final = Responses(timeline, self.load.end, is_predicted)
        self._parts = Parts(timeline, self.responses)
        self._found: dict[str | None, dict[str, list[Found]]] = {}

    @cached_property
    def outages(self) -> Unavailability:
        """The periods in which clients waited, and no operation of any kind was served."""
        return self._outages([each.wait for each in self._overall if each.is_outage])

    @cached_property
    def longest_possible_s(self) -> float:
        """The length of the longest of these periods, even if a dead follower would explain it."""
        return self._outages([each.wait for each in self._overall]).longest_s

    @cached_property
    def _overall(self) -> list[Found]:
        return self._periods(self.responses.served, ())

    @cached_property
    def by_kind(self) -> dict[str, Availability]:
        """The availability of each of `KINDS` that the load has."""
        return self._availabilities(None)

    @cached_property
    def by_shard(self) -> dict[str, dict[str, Availability]]:
        """The same for each shard, or nothing if the history does not have several."""
        return {shard: self._availabilities(shard) for shard in self._parts.shard_places}

    @cached_property
    def failovers(self) -> list[Failover]:
        """The result for each fault of a run that has taken out a leader, and for each of its shards."""

        def outages(kind: str, shard: str | None) -> list[Wait]:
            return [each.wait for each in self._periods_of(shard).get(kind, ()) if each.is_outage]

        return [*failovers_of(self.timeline, self.load, self._parts, outages)]

    @cached_property
    def refused_writes(self) -> Availability | None:
        """The availability of writes if `doubtful` refusals are errors. It is None without any."""
        if not (self.responses.doubtful and self.timeline.history.has_times):
            return None
        writes = self._parts.writes[None]
        return self._availability("writes", writes, self._periods(writes, self._overall), ())

    def overlong(self, limit_s: float) -> Iterator[Overlong]:
        """Yield the outages of the system, of each kind and of each shard that exceed a limit.

        Those of one set begin with the longest.
        """
        for kind, shard, periods in self._sets():
            found = list[Overlong]()
            for each in periods:
                start, end = each.confirmed_start, self._end_of(each, kind, shard)
                if (seconds := self._seconds(start, end)) > limit_s:
                    is_due_to_gaps = seconds - self.timeline.gap_s(start, end) <= limit_s
                    found += (
                        Overlong(kind, shard, outage, is_due_to_gaps)
                        for outage in self._outages([each.wait]).windows
                    )
            yield from sorted(found, key=lambda each: -each.outage.seconds)

    def possibly_overlong(self, limit_s: float) -> str | None:
        """Describe a period that exceeds a limit only with the requests to nodes that were down."""
        for kind, shard, periods in self._sets():
            for each in periods:
                end = self._end_of(each, kind, shard)
                is_within = self._seconds(each.confirmed_start, end) <= limit_s
                if is_within and self._seconds(each.wait.start, end) > limit_s:
                    seconds = self._seconds(each.wait.start, each.wait.end)
                    begin_s = (each.wait.start - self.load.start) / NS_PER_S
                    return (
                        f"no {_requests_text(kind, shard)} were served for {seconds:.2f} s, "
                        f"starting at {begin_s:.1f} s, but too few went to nodes that were up "
                        f"to show whether that broke the limit of {limit_s:g} s; raise --rate or "
                        "--clients"
                    )
        return None

    def _sets(self) -> Iterator[tuple[str | None, str | None, Sequence[Found]]]:
        """Yield the kind, the shard and the periods of each set to which a limit applies."""
        yield None, None, self._overall
        for shard in (None, *self._parts.shard_places):
            yield from ((kind, shard, each) for kind, each in self._periods_of(shard).items())

    def _end_of(self, period: Found, kind: str | None, shard: str | None) -> float:
        """Return until when a period counts towards a limit."""
        # One of many shards gets so few requests that the pauses between them are long.
        has_pauses = shard is not None or (kind is not None and self.timeline.is_of_run)
        return period.confirmed_end if has_pauses else period.wait.end

    def _seconds(self, start: float, end: float) -> float:
        """Return the length of a period without the start-up of a run."""
        return (end - max(start, self._counted[0])) / NS_PER_S

    def without_success(self, limit_s: float) -> str | None:
        """Describe the longest period beyond a limit in which nothing succeeded, if it is no outage.

        A lock that is never released makes every request fail with a valid response.
        """
        responses = self.responses
        acquires = compress(count(), map("acquire".__eq__, responses.names))
        denied = [place for place in acquires if responses.accesses[place] == Access.READ]
        timings = responses.timings.with_outcome(Outcome.FAILED, denied)
        # A request that an earlier fault has left waiting shows nothing while the clients are idle.
        calls, waits = (
            [*timings.calls, inf],
            waits_of(timings, threshold_s=limit_s, end=self.load.end),
        )
        periods = self._outages(
            [w._replace(start=calls[bisect_left(calls, w.start)]) for w in waits]
        )
        # `possibly_overlong` has a more exact reason for those periods that are no outages.
        outages = _longer_than(limit_s, self._outages([each.wait for each in self._overall]))
        for period in _longer_than(limit_s, periods):
            if not any(abs(each.end_s - period.end_s) < limit_s for each in outages):
                return (
                    f"no operation succeeded for {period.seconds:.1f} s, starting at "
                    f"{period.begin_s:.1f} s; gong did not count those failures as an outage, so "
                    "check whether a working system may respond like that"
                )
        return None

    def stalls(
        self, start: float, end: float, *, bound_s: float, patience_s: float
    ) -> Iterator[Stall]:
        """Yield the parts of a period in which no write succeeded for longer than a bound.

        They are those of the system, and then of each shard. An operation of unknown kind ends a
        stall, because it may be a write. A request that waits is unserved after `patience_s`.
        """
        for shard, writes in self._parts.writes.items():
            returns = writes.ok_returns
            times = returns[bisect_left(returns, start) : bisect_left(returns, end)]
            for left, right in pairwise([start, *times, end]):
                late = left + bound_s * NS_PER_S
                if late >= right:
                    continue
                sent = range(bisect_left(writes.calls, late), bisect_left(writes.calls, right))
                has_waited = right - patience_s * NS_PER_S
                unserved = (n for n in sent if _is_unserved(writes, n, right, has_waited))
                positions = [writes.positions[n] for n in unserved]
                # If anything was served, a request that waits may be one that blocks on purpose.
                if shard is None and not self.serves_within(late, right):
                    positions += self._refused_later(late, has_waited, right)
                if positions:
                    yield Stall(left, right, shard, positions)

    def _refused_later(self, start: float, end: float, now: float) -> list[int]:
        """Return the positions of the writes of a period that got a refusal only after `now`.

        A cas that ends in a mismatch counts as a read, but until then it was an unserved write.
        """
        timeline, timings = self.timeline, self.responses.timings
        places = range(bisect_left(timings.calls, start), bisect_left(timings.calls, end))
        positions = [
            timings.positions[place]
            for place in places
            if timings.returns[place] >= now and self.responses.accesses[place] == Access.READ
        ]
        operations = operations_at(timeline.history.operations, positions)
        return [
            position
            for position, each in zip(positions, operations, strict=True)
            if timeline.accesses.of(each.f, each.value) is Access.WRITE
        ]

    def unwritten_shard(self, keys: Collection[object]) -> str | None:
        """Return a shard of these keys in which no write has succeeded, if there is one."""
        column = self.responses.in_order(column_of(self.timeline.history, "key"))
        for shard, places in self._parts.shard_places.items():
            if not self._parts.writes[shard].ok_returns and any(column[p] in keys for p in places):
                return shard
        return None

    def suspects(self, *, under_faults_s: float = inf) -> list[Suspect]:
        """Return the sets of requests that have stopped working while no fault explains that.

        A fault explains it only for `under_faults_s` seconds, unless the set is that of a node.
        """
        if not (self.timeline.history.has_times and self.responses.failures):
            return []
        requests = Requests(
            timings=self.responses.proven,
            kinds=self.responses.operation_kinds,
            labels=self._parts.labels,
            failures=self.responses.failures,
        )
        faults = self.timeline.faults
        found = suspects_in(requests, faults, under_faults_s=under_faults_s)
        if TXN in self.timeline.names:
            steps = self._parts.steps.as_requests(requests)
            found += suspects_in(steps, faults, under_faults_s=under_faults_s, parts=OF_STEPS)
        return found

    def serves_within(self, start: float, end: float) -> bool:
        """Return whether any request got a response between these times."""
        returns = self.responses.proven.ok_returns
        return bisect_left(returns, start) < bisect_right(returns, end)

    def serves_after(self, time: float, f: str | None = None) -> bool:
        """Return whether a request was served that was called later, and has the name `f` if given."""
        proven = self.responses.proven
        later = range(bisect_right(proven.calls, time), self.responses.size)
        served = (place for place in later if not proven.outcomes[place])  # OK has the index 0
        return any(f is None or self.responses.names[place] == f for place in served)

    def left_unserved(self) -> Iterator[Operation]:
        """Yield the last request of each key, if it was not served."""
        last = dict(zip(self._parts.labels("key") or (), count(), strict=False))
        outcomes = self.responses.proven.outcomes
        return (self.responses.failures[place] for place in last.values() if outcomes[place])

    @property
    def kinds(self) -> dict[str, Timings]:
        """The part of `Responses.served` for each of `KINDS` that the load has."""
        return self._kinds_of(None)

    def _kinds_of(self, shard: str | None) -> dict[str, Timings]:
        served = self._parts.served
        return {kind: served[kind][shard] for kind in KINDS if served[kind][shard].calls}

    def _periods_of(self, shard: str | None) -> dict[str, list[Found]]:
        """Return the outages and the possible ones of each kind, in a shard or in the system."""
        if shard not in self._found:
            wider = self._overall
            if shard is not None:
                of_any_kind = self.responses.served.at(self._parts.shard_places[shard])
                wider = self._periods(of_any_kind, wider)
            kinds = self._kinds_of(shard) if self.timeline.history.has_times else {}
            self._found[shard] = {kind: self._periods(each, wider) for kind, each in kinds.items()}
        return self._found[shard]

    def _availabilities(self, shard: str | None) -> dict[str, Availability]:
        kinds, failovers = self._kinds_of(shard), [f for f in self.failovers if f.shard == shard]
        return {
            kind: self._availability(kind, kinds[kind], periods, failovers)
            for kind, periods in self._periods_of(shard).items()
        }

    def _availability(
        self, kind: str, timings: Timings, periods: Sequence[Found], failovers: Sequence[Failover]
    ) -> Availability:
        faults, threshold_s = self.timeline.faults, self.threshold_s
        found = [each for each in periods if each.is_outage]
        waits = [each.wait for each in found]
        met = requests_met(faults, timings, threshold_s=threshold_s)
        recoveries = [
            recovery_of(fault, waits, timings, has_met=has_met, threshold_s=threshold_s)
            for fault, has_met in zip(faults, met, strict=True)
        ]
        for each in failovers:
            has_met = recoveries[each.number].has_met
            recoveries[each.number] = self._recovery_in(each, kind, timings, has_met=has_met)
        aftermaths = aftermaths_of(faults, waits, timings, self.load, threshold_s)
        possible = [each.wait for each in periods]
        confirmed = [wait._replace(start=start, end=end) for wait, start, end in found]
        return Availability(
            outages=self._outages(waits),
            confirmed=self._outages(confirmed),
            possible=self._outages([each.wait for each in periods if not each.is_outage]),
            confirmed_after_ends=aftermaths_of(faults, confirmed, timings, self.load, threshold_s),
            possible_after_ends=aftermaths_of(faults, possible, timings, self.load, threshold_s),
            recoveries=recoveries,
            after_ends=[
                after if has_met or (after and after.seconds) else None
                for after, has_met in zip(aftermaths, met, strict=True)
            ],
        )

    def _recovery_in(
        self, failover: Failover, kind: str, timings: Timings, *, has_met: bool
    ) -> Recovery:
        """Return the time of a failover as the recovery of its fault, so that there is one figure."""
        seconds = failover.first_read_s if kind == "reads" else failover.first_write_s
        if seconds is not None:
            return Recovery(seconds, has_met=True)
        successes, healing = timings.ok_returns, self.timeline.faults[failover.number].until
        has_resumed = bisect_left(successes, healing) < bisect_right(successes, self.load.end)
        has_no_end = failover.outcome == "missing" or not has_resumed
        return Recovery(None, has_met=has_met and has_no_end)

    def _periods(self, timings: Timings, wider: Sequence[Found]) -> list[Found]:
        if not self.timeline.history.has_times:
            return []
        if not (gaps := waits_of(timings, threshold_s=self.threshold_s, end=self.load.end)):
            return []
        everything = self._downtimes
        own = everything if timings is everything.timings else self._downtimes_of(timings)
        search = OutageSearch(own, everything)
        found = search.periods(gaps, [each for each in wider if each.is_outage])
        return [self._trimmed(each) for each in found if each.wait.start < self.load.end]

    def _trimmed(self, period: Found) -> Found:
        """End a period with the load, and begin it with the loss of a leader that follows at once.

        The requests that were in flight at that loss had been waiting, but not for an outage.
        """
        (start, end, has_ended), last = period.wait, self.load.end
        loss = self._losses[bisect_left(self._losses, start)]
        if loss < min(start + self.threshold_s * NS_PER_S, end, last):
            start = loss
        wait = Wait(start, min(end, last), has_ended and end <= last)
        return Found(wait, max(period.confirmed_start, start), min(period.confirmed_end, last))

    @cached_property
    def _losses(self) -> list[float]:
        """When each loss of a leader began, followed by infinity."""
        return [*(each.start for each in self.timeline.faults if each.leader_loss), inf]

    @cached_property
    def _downtimes(self) -> Downtimes:
        return self._downtimes_of(self.responses.served)

    def _downtimes_of(self, timings: Timings) -> Downtimes:
        return Downtimes(timings, self._parts.sources, threshold=self.threshold_s * NS_PER_S)

    @cached_property
    def _counted(self) -> tuple[float, float]:
        """The period in which outages count. A run's start-up lasts until its first success."""
        load, successes = self.load, self.timeline.timings.ok_returns
        return successes[0] if load.is_of_run and successes else load.start, load.end

    def _outages(self, waits: Sequence[Wait]) -> Unavailability:
        """Keep the parts that lie within the load."""
        return Unavailability.of(
            waits, origin=self.load.start, within=self._counted, threshold_s=self.threshold_s
        )


def _requests_text(kind: str | None, shard: str | None) -> str:
    return (kind or "operations") + (f" of shard {shard}" if shard else "")


def _is_unserved(timings: Timings, place: int, now: float, has_waited: float) -> bool:
    """Return whether a request has failed by `now`, or has been in flight since `has_waited`."""
    if timings.returns[place] < now:
        return bool(timings.outcomes[place])  # OK has the index 0
    return timings.calls[place] < has_waited


def _longer_than(limit_s: float, outages: Unavailability) -> list[Outage]:
    found = (outage for outage in outages.windows if outage.seconds > limit_s)
    return sorted(found, key=lambda outage: -outage.seconds)
