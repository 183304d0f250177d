"""Give the one account of each leader that a fault of a run has taken out.

The run records what such a fault has hit. The table of failovers, the recoveries, the charts, the limits
and the JSON all show the `Failover` from here, and compute none of its times again.

A shard has failed over if gong saw a successor, and a write that was sent after the fault's start
succeeded before its healing. An isolated leader may go on serving, and behind a router a client cannot
tell which node has responded. Under a partition, only the writes after the election therefore count.
"""

from bisect import bisect_left
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from math import inf
from typing import Final, Literal, NamedTuple

from msgspec import structs

lazy from gong.harness.formatting.text import name_text
lazy from gong.harness.timeline.access import Access
lazy from gong.harness.timeline.bands import NUMBERED_SHARD, nodes_text
lazy from gong.harness.timeline.faults import Fault, LeaderLoss, cluster_size
lazy from gong.harness.timeline.load import Load
lazy from gong.harness.timeline.parts import Parts
lazy from gong.harness.timeline.recoveries import longest_within
lazy from gong.harness.timeline.rejoins import Rejoins
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.history.analysis import NS_PER_S, UNAVAILABLE_S, Wait

_KILL_WAIT_S: Final = 9.999
"""For how long each kill of a leader waits for an election, less the error of rounding."""
_NO_LEADER: Final = "gong saw no new leader"

type Outages = Callable[[str, str | None], Sequence[Wait]]
"""Returns the outages of the "reads" or the "writes" of a shard, or of the whole system."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Failover:
    """What became of one shard while a fault kept its leader out. Times count from `start_s`."""

    fault: str
    number: int
    nodes: tuple[str, ...]
    start_s: float
    """The kind of fault, its position among the history's faults from 0, its nodes and its start."""
    shard: str | None
    """It is None if the system has one leader."""
    outcome: Literal["served", "missing", "not measured"]
    seconds: float
    """Whether other nodes served a write, and after how long. Otherwise, how long gong waited."""
    reason: str
    """Why the failover is missing or not measured, or why `seconds` is only the time of the election."""
    election_s: float | None
    """When gong saw the successor, or the successor served, whichever was earlier."""
    stalled_s: float
    """For how long writes are known to have gone unserved while there was no new leader."""
    is_required: bool
    """Whether the test has named the fault, and that fault aims at the leader."""
    successor: str | None = None
    """The node that took the lead."""
    rejoin_s: float | None = None
    """How long after the start of the healing the old leader was healthy, and served as a follower."""
    absent: tuple[str, ...] = ()
    """The nodes that had not rejoined after an earlier fault, if a majority needed them."""
    first_write_s: float | None = None
    first_read_s: float | None = None
    """When writes and reads were served again, whatever the outcome. For a missing failover, service
    after the healing does not count."""
    ended_s: float | None = None
    """When the healing began."""
    gap_s: float = 0.0
    """For how much of `seconds` gong itself did not run."""

    @property
    def has_election(self) -> bool:
        """Whether a successor led before the healing began."""
        return self.election_s is not None and self.election_s <= (self.ended_s or inf)

    @property
    def result(self) -> str:
        """The outcome in a few words."""
        if self.outcome == "not measured":
            return f"not measured, because {self.reason}"
        if self.outcome == "missing":
            return f"no failover within {self.seconds:.1f} s"
        return f"{'new leader' if self.reason else 'served again'} after {self.seconds:.2f} s"

    @property
    def shard_name(self) -> str:
        """The adapter's name for the shard, or ""."""
        shard = self.shard or ""
        return "" if shard.startswith(NUMBERED_SHARD) else shard and name_text(shard)

    def __str__(self) -> str:
        subject = f"shard {self.shard_name}" if self.shard_name else "the system"
        fault = f"{self.fault} on {nodes_text(self.nodes)} at {self.start_s:.1f} s"
        if self.outcome == "served":
            return f"{subject} took {self.seconds:.2f} s to fail over from {fault}"
        return f"{subject} had no failover within {self.seconds:.1f} s of {fault}: {self.reason}"


def never_failed_over(failovers: Sequence[Failover]) -> list[Failover]:
    """Return the required failovers that are missing, if no fault of their kind led to one there."""
    served = {(each.fault, each.shard) for each in failovers if each.outcome == "served"}
    missing = (each for each in failovers if each.is_required and each.outcome == "missing")
    return [each for each in missing if (each.fault, each.shard) not in served]


def unconfirmed_delays(failovers: Sequence[Failover], limit_s: float) -> Iterator[str]:
    """Explain why a required failover that seems to exceed a limit does not break it."""
    for each in failovers:
        if (
            each.is_required
            and each.outcome == "served"
            and each.stalled_s <= limit_s < each.seconds
        ):
            yield (
                f"{each}, but too few writes went unserved to confirm that it broke the limit of "
                f"{limit_s:g} s; raise --rate or --clients"
            )


def failovers_of(
    timeline: Timeline, load: Load, parts: Parts, outages: Outages
) -> Iterator[Failover]:
    """Yield a result for each fault on a leader, and for each shard that it has hit."""
    rejoins, results = Rejoins(timeline, parts), list[tuple[_Trial, Failover]]()
    # Without leaders, gong has withdrawn its guess that the system has any.
    for number, fault in enumerate(timeline.faults if timeline.leaders else ()):
        if (loss := fault.leader_loss or _unrecorded_loss(fault, timeline, load)) is not None:
            trial = _Trial(number, loss, timeline=timeline, load=load, parts=parts, outages=outages)
            rejoined, absent = rejoins.time_of(fault, loss), rejoins.absent_at(fault, loss)
            rejoin_s = _seconds(max(rejoined - loss.until, 0)) if rejoined < inf else None
            lacks_majority = 2 * len({*absent, *fault.nodes}) >= cluster_size(timeline.history)
            for shard in loss.shards or (None,):
                found = replace(trial.failover(shard), rejoin_s=rejoin_s)
                if absent and lacks_majority:
                    found = _without(absent, found)
                results.append((trial, found))
    elected = {(each.fault, each.shard) for _, each in results if each.has_election}
    for trial, each in results:
        is_open = each.outcome == "not measured" and (each.fault, each.shard) not in elected
        found = trial.after_whole_wait(each) if is_open else each
        yield _until_healing(found) if found.outcome == "missing" else found


def _until_healing(missing: Failover) -> Failover:
    """Forget the service that returned with the old leader, because gong has chosen when that was."""
    write_s, read_s = (
        None if seconds is None or seconds > (missing.ended_s or inf) else seconds
        for seconds in (missing.first_write_s, missing.first_read_s)
    )
    return replace(missing, first_write_s=write_s, first_read_s=read_s)


def _unrecorded_loss(fault: Fault, timeline: Timeline, load: Load) -> LeaderLoss | None:
    """Return what a fault on a leader had hit if its run was killed before the fault could record that."""
    is_on_leader = fault.value.get("leader") is True and fault.declared.is_confined
    if fault.end < inf or not is_on_leader:
        return None
    if any(each.f == "heal" for each in timeline.history.annotations):
        return None
    loss = LeaderLoss(
        nodes=fault.nodes, shards=(), until=int(load.end), bound_s=inf, is_tolerable=True
    )
    leaders = {each.shard: each.name for each in timeline.leaders if each.time <= fault.start}
    shards = (shard for shard, name in leaders.items() if loss.includes(name))
    return structs.replace(loss, shards=(*shards,)) if len(leaders) > 1 else loss


def _without(absent: Sequence[str], failover: Failover) -> Failover:
    """Return the result of a failover that may have waited for these nodes."""
    reason = f"{nodes_text(absent)} had not rejoined"
    return replace(
        failover, outcome="not measured", reason=reason, stalled_s=0.0, absent=(*absent,)
    )


class _Write(NamedTuple):
    call: float
    end: float
    key: Hashable
    is_ok: bool
    is_at_victim: bool


class _Trial:
    """The period from the start of one fault until its healing or the end of the load."""

    def __init__(
        self,
        number: int,
        loss: LeaderLoss,
        *,
        timeline: Timeline,
        load: Load,
        parts: Parts,
        outages: Outages,
    ) -> None:
        fault = self._fault = timeline.faults[number]
        self._number, self._loss, self._timeline = number, loss, timeline
        self._load, self._parts, self._outages = load, parts, outages
        self._end: Final = max(fault.start, min(loss.until, load.end))
        is_stop = (fault.is_crash or fault.is_pause) and not fault.declared.stops_gradually
        self._is_stop: Final = is_stop
        may_be_reads = Access.UNKNOWN in map(timeline.accesses.of, timeline.names)
        self._is_write_proof: Final = is_stop and not may_be_reads
        """Whether any successful write of the shard shows that its successor serves."""

    def failover(self, shard: str | None) -> Failover:
        fault, until, has_keys = self._fault, self._loss.until, shard in self._parts.writes
        writes = [*self._writes(shard)] if has_keys else []
        successor = self._timeline.successor(self._number, shard)
        seen = successor.time if successor else inf
        stopped, served = self._interruption(writes, seen)
        elected = min(seen, served)  # gong may have asked for the leader only after the healing
        outcome, reason = self._outcome(shard, elected, served, has_writes=bool(writes))
        ended = served if served < inf else elected if outcome == "served" else self._end
        first_write = self._steady_since(writes) if reason == _NO_LEADER else served
        if reason == _NO_LEADER and first_write < inf:
            reason += ", although other nodes served writes"
        elif reason == _NO_LEADER and successor:
            reason += " before the healing"
        elif outcome != "missing" and served == inf:
            first_write = self._end_of_outage("writes", shard, until) or inf
        first_read = self._first_read(shard, min(served, until)) if has_keys else inf
        if not has_keys:
            writes = [*self._writes_of_stopped_keys(shard)]
        waited = max((each.end for each in writes if _is_unserved(each)), default=stopped)
        named = self._timeline.history.header.get("nemesis") or ()
        return Failover(
            fault=fault.name,
            number=self._number,
            nodes=fault.nodes,
            start_s=_seconds(fault.start - self._load.start),
            shard=shard,
            outcome=outcome,
            seconds=_seconds(ended - fault.start),
            reason=reason,
            election_s=self._since_start(elected),
            stalled_s=_seconds(max(min(waited, elected, self._end) - stopped, 0)),
            is_required=fault.name in named and fault.value.get("leader") is True,
            successor=successor.name if successor else None,
            first_write_s=self._since_start(first_write),
            first_read_s=self._since_start(first_read),
            ended_s=self._since_start(fault.until),
            gap_s=round(self._timeline.gap_s(fault.start, ended), 3),
        )

    def _since_start(self, time: float) -> float | None:
        return _seconds(time - self._fault.start) if time < inf else None

    def _outcome(
        self, shard: str | None, elected: float, served: float, *, has_writes: bool
    ) -> tuple[Literal["served", "missing", "not measured"], str]:
        has_election = elected <= self._loss.until
        if served < inf:
            return "served", ""
        if has_election and not has_writes:
            if self._load.end < elected:
                return "not measured", "the load ended first"
            return "served", "gong knows of no write to it during the fault"
        if doubt := self._doubt(shard, has_election=has_election):
            return "not measured", doubt
        return "missing", "its new leader served no write" if has_election else _NO_LEADER

    def _end_of_outage(self, kind: str, shard: str | None, until: float) -> float | None:
        """Return the end of the longest outage until a time. That is infinity if it had none."""
        wait = longest_within(self._outages(kind, shard), self._fault.start, until)
        return wait and (wait.end if wait.has_ended else inf)

    def _first_read(self, shard: str | None, until: float) -> float:
        """Return when the outage of reads ended, or else the first that was sent before a time."""
        if (end := self._end_of_outage("reads", shard, until)) is not None:
            return end
        start, responses = self._fault.start, self._parts.responses
        timings, shards = responses.served, shard and self._parts.labels("shard")
        served = (
            timings.returns[place]
            for place in range(bisect_left(timings.calls, start), bisect_left(timings.calls, until))
            if responses.accesses[place] == Access.READ
            and not timings.outcomes[place]  # OK has the index 0
            and (not shards or shards[place] == shard)
        )
        return min(served, default=inf)

    def after_whole_wait(self, failover: Failover) -> Failover:
        """Call a failover missing if a kill of the leader has waited in vain for an election.

        A kill waits even beyond a time limit, so that a short run cannot pass without a failover.
        """
        fault, waited_s = self._fault, _seconds(self._loss.until - self._fault.start)
        is_kill = fault.is_crash and fault.value.get("leader") and len(fault.nodes) == 1
        is_alone = not any(each.start < fault.start < each.end for each in self._timeline.faults)
        if not (is_kill and is_alone and waited_s >= _KILL_WAIT_S):
            return failover
        reason = _NO_LEADER
        if str(failover.shard).startswith(NUMBERED_SHARD):
            reason += (
                "; if one of the leaders can take over from another, the adapter's `leads` must "
                "return the shards of a node"
            )
        return replace(failover, outcome="missing", seconds=waited_s, reason=reason)

    def _writes(self, shard: str | None) -> Iterator[_Write]:
        """Yield the writes that were sent in the period."""
        writes, nodes = self._parts.writes[shard], self._parts.responses.nodes
        first = bisect_left(writes.calls, self._fault.start)
        for place in range(first, bisect_left(writes.calls, self._end)):
            position, end = writes.positions[place], writes.returns[place]
            is_ok = not writes.outcomes[place] and end <= self._loss.until  # OK has the index 0
            # A node that is down serves nothing, so its clients must have found another one.
            is_at_victim = not self._is_stop and self._loss.includes(nodes[position])
            yield _Write(writes.calls[place], end, self._parts.keys[position], is_ok, is_at_victim)

    def _interruption(self, writes: Sequence[_Write], seen: float) -> tuple[float, float]:
        """Return when the shard stopped serving, and when other nodes began to, or infinity."""
        start = self._fault.start
        successes = sorted(each.end for each in writes if each.is_ok and not each.is_at_victim)
        times = [start, *successes, inf]
        if self._is_write_proof and seen < inf:
            return start, times[1]
        elected = seen if seen <= self._loss.until else inf
        gaps = [*pairwise(times[: bisect_left(times, elected) + 1])]
        # gong sees an election late. If the writes stopped for it, their return is more exact.
        left, right = max(gaps, key=lambda gap: gap[1] - gap[0])
        unserved = (each for each in writes if _is_unserved(each))
        has_stopped = any(each.call < right and each.end > left for each in unserved)
        is_outage = has_stopped and right - left > UNAVAILABLE_S * NS_PER_S
        return (left, right) if is_outage else gaps[-1]

    def _steady_since(self, writes: Sequence[_Write]) -> float:
        """Return when other nodes served their first write, or infinity if they stalled at any time."""
        successes = sorted(each.end for each in writes if each.is_ok and not each.is_at_victim)
        gaps = pairwise([self._fault.start, *successes, self._end])
        has_stall = any(right - left >= self._loss.bound_s * NS_PER_S for left, right in gaps)
        return successes[0] if successes and not has_stall else inf

    def _writes_of_stopped_keys(self, shard: str | None) -> Iterator[_Write]:
        """Without `shard_of`, yield each key's repeated writes until one was served."""
        if self._parts.shard_places or str(shard).startswith(NUMBERED_SHARD):
            return
        tried, served = set[Hashable](), set[Hashable]()
        for write in self._writes(None):
            if not (_is_unserved(write) or write.is_at_victim):
                served.add(write.key)
            elif write.key in tried and write.key not in served:
                yield write
            tried.add(write.key)

    def _doubt(self, shard: str | None, *, has_election: bool) -> str:
        """Say why the fault does not show that the failover is missing, if it does not."""
        fault, loss, timeline = self._fault, self._loss, self._timeline
        others = (each for each in timeline.faults if each is not fault)
        if any(each.start < self._end and each.end > fault.start for each in others):
            return "another fault was in place"
        if not loss.is_tolerable:
            return "too many nodes were out"
        if self._end - fault.start < loss.bound_s * NS_PER_S:
            is_last = self._load.end < loss.until + UNAVAILABLE_S * NS_PER_S
            return f"the {'load' if is_last else 'fault'} ended first"
        if str(shard).startswith(NUMBERED_SHARD):
            return "the adapter's `leads` names no shards"
        if has_election and ("acquire" in timeline.names or not timeline.accesses.is_built_in):
            return "the new leader may have been right to refuse the writes"
        return ""


def _is_unserved(write: _Write) -> bool:
    return not write.is_ok or write.end - write.call > UNAVAILABLE_S * NS_PER_S


def _seconds(nanoseconds: float) -> float:
    return round(nanoseconds / NS_PER_S, 3)
