"""Give the one account of each leader that a fault of a run has taken out.

The run records what such a fault has hit. The table of failovers, the recoveries, the charts, the limits
and the JSON all show the `Failover` from here, and compute none of its times again.

A shard has failed over if gong saw a successor, and a write that was sent after the fault's start
succeeded before its healing. An isolated leader may go on serving, and behind a router a client cannot
tell which node has responded. Under a partition, only the writes after the election therefore count.
"""

from bisect import bisect_left
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass
from itertools import compress, pairwise
from math import inf
from operator import not_
from typing import Final, Literal

from msgspec import structs

lazy from gong.harness.formatting.text import name_text
lazy from gong.harness.timeline.access import Access
lazy from gong.harness.timeline.bands import NUMBERED_SHARD, nodes_text
lazy from gong.harness.timeline.coverage import last_seen
lazy from gong.harness.timeline.faults import Fault, LeaderLoss
lazy from gong.harness.timeline.load import Load, rounded_s
lazy from gong.harness.timeline.parts import Parts, Write
lazy from gong.harness.timeline.recoveries import longest_within
lazy from gong.harness.timeline.rejoins import Rejoins
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.history import Outcome
lazy from gong.history.analysis import NS_PER_S, UNAVAILABLE_S, Wait

_KILL_WAIT_S: Final = 9.999
"""For how long each kill of a leader waits for an election, less the error of rounding."""
_NO_LEADER: Final = "gong saw no new leader during the fault"

type _Outcome = Literal["served", "missing", "not measured"]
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
    rejoins, trials = Rejoins(timeline, parts), list[tuple[_Trial, float, list[str]]]()
    # Without leaders, gong has withdrawn its guess that the system has any.
    for number, fault in enumerate(timeline.faults if timeline.leaders else ()):
        if (loss := fault.leader_loss or _unrecorded_loss(fault, timeline, load)) is not None:
            rejoined, absent = rejoins.time_of(fault, loss), rejoins.absent_at(fault, loss)
            for shard in loss.shards or (None,):
                trial = _Trial(number, loss, shard, timeline=timeline, load=load, parts=parts)
                trials.append((trial, rejoined, absent))
    electing = {trial.subject for trial, _, _ in trials if trial.has_election}
    for trial, rejoined, absent in trials:
        yield trial.failover(outages, rejoined, absent, can_elect=trial.subject in electing)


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
    leaders = last_seen(timeline.leaders, fault.start)
    shards = (shard for shard, leader in leaders.items() if loss.includes(leader.name))
    return structs.replace(loss, shards=(*shards,)) if len(leaders) > 1 else loss


class _Trial:
    """One shard from the start of a fault until its healing or the end of the load.

    All times are the history's own. Infinity stands for something that did not happen.
    """

    def __init__(
        self,
        number: int,
        loss: LeaderLoss,
        shard: str | None,
        *,
        timeline: Timeline,
        load: Load,
        parts: Parts,
    ) -> None:
        fault = self._fault = timeline.faults[number]
        self._number, self._loss, self._shard = number, loss, shard
        self._timeline, self._load, self._parts = timeline, load, parts
        self.subject: Final = fault.name, shard
        self._end: Final = max(fault.start, min(loss.until, load.end))
        self._is_stop = (fault.is_crash or fault.is_pause) and not fault.declared.stops_gradually
        self._writes: Final = [*parts.writes_between(fault.start, self._end, shard)]
        self._successes: Final = sorted(
            each.end for each in self._writes if self._is_ok(each) and not self._is_at_victim(each)
        )
        self._successor: Final = timeline.successor(number, shard)
        seen = self._successor.time if self._successor else inf
        self._stopped, self._served = self._interruption(seen)
        # gong may have asked for the leader only after the healing.
        self._elected: Final = min(seen, self._served)
        self.has_election: Final = self._elected <= loss.until

    def failover(
        self, outages: Outages, rejoined: float, absent: Sequence[str], *, can_elect: bool
    ) -> Failover:
        """Return the result. `can_elect` says whether any trial of this `subject` had an election."""
        fault, until, timeline = self._fault, self._loss.until, self._timeline
        outcome, reason, ended = self._outcome(absent, can_elect=can_elect)
        first_read = self._served_again("reads", outages)
        first_write = self._served if self._served < inf else self._served_again("writes", outages)
        if outcome == "missing":  # gong has chosen when the service returns with the old leader
            first_read, first_write = (t if t <= until else inf for t in (first_read, first_write))
            if first_write < inf and not self.has_election and self._has_steady_writes():
                reason += ", although other nodes served writes"
            else:
                first_write = inf
        named = timeline.history.header.get("nemesis") or ()
        return Failover(
            fault=fault.name,
            number=self._number,
            nodes=fault.nodes,
            start_s=rounded_s(fault.start - timeline.origin),
            shard=self._shard,
            outcome=outcome,
            seconds=rounded_s(ended - fault.start),
            reason=reason,
            election_s=self._since_start(self._elected),
            stalled_s=0.0 if absent else self._stalled_s(),
            is_required=fault.name in named and fault.value.get("leader") is True,
            successor=self._successor.name if self._successor else None,
            rejoin_s=rounded_s(max(rejoined - until, 0)) if rejoined < inf else None,
            absent=(*absent,),
            first_write_s=self._since_start(first_write),
            first_read_s=self._since_start(first_read),
            ended_s=fault.seconds,
            gap_s=round(timeline.gap_s(fault.start, ended), 3),
        )

    def _since_start(self, time: float) -> float | None:
        return rounded_s(time - self._fault.start) if time < inf else None

    def _outcome(self, absent: Sequence[str], *, can_elect: bool) -> tuple[_Outcome, str, float]:
        """Return the outcome, its reason, and the time until which `Failover.seconds` counts."""
        if not can_elect and self._has_awaited_election():
            reason = _NO_LEADER
            if self._is_numbered:
                reason += (
                    "; if one of the leaders can take over from another, the adapter's `leads` "
                    "must return the shards of a node"
                )
            return "missing", reason, self._loss.until
        if absent:
            reason = f"{nodes_text(absent)} had not rejoined"
            return "not measured", reason, min(self._served, self._end)
        if self._served < inf:
            return "served", "", self._served
        if self.has_election and not self._writes and self._elected <= self._load.end:
            return "served", "gong knows of no write to it during the fault", self._elected
        if doubt := self._doubt():
            return "not measured", doubt, self._end
        reason = "its new leader served no write" if self.has_election else _NO_LEADER
        return "missing", reason, self._end

    def _has_awaited_election(self) -> bool:
        """A kill waits even beyond a time limit, so that a short run cannot pass without a failover."""
        fault, waited_s = self._fault, rounded_s(self._loss.until - self._fault.start)
        is_kill = fault.is_crash and bool(fault.value.get("leader")) and len(fault.nodes) == 1
        is_alone = not any(each.start < fault.start < each.end for each in self._timeline.faults)
        return is_kill and is_alone and waited_s >= _KILL_WAIT_S

    def _doubt(self) -> str:
        """Say why the fault does not show that the failover is missing, if it does not."""
        fault, loss, timeline = self._fault, self._loss, self._timeline
        others = (each for each in timeline.faults if each is not fault)
        if any(each.start < self._end and each.end > fault.start for each in others):
            return "another fault was in place"
        if not loss.is_tolerable:
            return "too many nodes were out"
        is_short = self._end - fault.start < loss.bound_s * NS_PER_S
        if is_short or (self.has_election and not self._writes):
            is_last = self._load.end < loss.until + UNAVAILABLE_S * NS_PER_S
            return f"the {'load' if is_last else 'fault'} ended first"
        if self._is_numbered:
            return "the adapter's `leads` names no shards"
        may_refuse = "acquire" in timeline.names or not timeline.accesses.is_built_in
        if self.has_election and may_refuse:
            return "the new leader may have been right to refuse the writes"
        return ""

    @property
    def _is_numbered(self) -> bool:
        return str(self._shard).startswith(NUMBERED_SHARD)

    def _interruption(self, seen: float) -> tuple[float, float]:
        """Return when the shard stopped serving writes, and when the successor began to."""
        start, timeline = self._fault.start, self._timeline
        times = [start, *self._successes, inf]
        may_be_reads = Access.UNKNOWN in map(timeline.accesses.of, timeline.names)
        if self._is_stop and not may_be_reads and seen < inf:  # any write is the successor's
            return start, times[1]
        elected = seen if seen <= self._loss.until else inf
        gaps = [*pairwise(times[: bisect_left(times, elected) + 1])]
        # gong sees an election late. If the writes stopped for it, their return is more exact.
        left, right = max(gaps, key=lambda gap: gap[1] - gap[0])
        unserved = filter(self._is_unserved, self._writes)
        has_stopped = any(each.call < right and each.end > left for each in unserved)
        is_outage = has_stopped and right - left > UNAVAILABLE_S * NS_PER_S
        return (left, right) if is_outage else gaps[-1]

    def _served_again(self, kind: str, outages: Outages) -> float:
        """Return the end of the longest outage of a kind of request, or else its first success."""
        start, until = self._fault.start, min(self._served, self._loss.until)
        if (timings := self._parts.served[kind].get(self._shard)) is None:
            return inf
        if wait := longest_within(outages(kind, self._shard), start, until):
            return wait.end if wait.has_ended else inf
        sent = slice(bisect_left(timings.calls, start), bisect_left(timings.calls, until))
        is_ok = map(not_, timings.outcomes[sent])  # OK has the index 0
        return min(compress(timings.returns[sent], is_ok), default=inf)

    def _has_steady_writes(self) -> bool:
        """Return whether other nodes served writes, and never stalled for as long as the bound."""
        gaps = pairwise([self._fault.start, *self._successes, self._end])
        has_stall = any(right - left >= self._loss.bound_s * NS_PER_S for left, right in gaps)
        return bool(self._successes) and not has_stall

    def _stalled_s(self) -> float:
        has_keys = self._shard in self._parts.writes
        writes = self._writes if has_keys else self._writes_of_stopped_keys()
        waited = max((each.end for each in writes if self._is_unserved(each)), default=-inf)
        return rounded_s(max(min(waited, self._elected, self._end) - self._stopped, 0))

    def _writes_of_stopped_keys(self) -> Iterator[Write]:
        """Without `shard_of`, yield each key's repeated writes until one was served."""
        if self._parts.shard_places or self._is_numbered:
            return
        tried, served = set[Hashable](), set[Hashable]()
        for write in self._parts.writes_between(self._fault.start, self._end):
            if not (self._is_unserved(write) or self._is_at_victim(write)):
                served.add(write.key)
            elif write.key in tried and write.key not in served:
                yield write
            tried.add(write.key)

    def _is_ok(self, write: Write) -> bool:
        return write.outcome is Outcome.OK and write.end <= self._loss.until

    def _is_unserved(self, write: Write) -> bool:
        return not self._is_ok(write) or write.end - write.call > UNAVAILABLE_S * NS_PER_S

    def _is_at_victim(self, write: Write) -> bool:
        """A node that is down serves nothing, so its clients must have found another one."""
        return not self._is_stop and self._loss.includes(write.node)
