"""Work out what each fault of a history covered: which nodes it hit, and what succeeded while it lasted.

Everything comes from the annotations, so no kind of fault is treated specially.
"""

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf
from typing import Final

lazy from gong.harness.timeline.bands import Leader, node_number
lazy from gong.harness.timeline.faults import Fault
lazy from gong.harness.timeline.load import rounded_s
lazy from gong.harness.timeline.successes import Successes
lazy from gong.history.analysis import NS_PER_S

FAILOVER_S: Final = 10.0
"""A new leader is attributed to a fault until this long after the first write that follows its end, or
until the next fault that does not start during the election."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Coverage:
    """What one fault covered. Times are seconds since the first call."""

    fault: str
    """The kind of fault."""
    nodes: tuple[str, ...]
    """The nodes at which it was aimed. There are none for a fault of the whole cluster."""
    start_s: float
    """When the fault started, in seconds since the first request."""
    seconds: float | None
    """The length of the fault, or None if nothing ended it. The loss of a leader lasts until its
    healing begins."""
    hit_leader: bool | None
    """Whether the fault hit the leader, or None if the history does not say which node led."""
    leader_changed: bool | None
    """Whether another node led during the fault or soon afterwards, or None if that is unknown."""
    reads: int
    writes: int
    """The numbers of operations that started and succeeded while the fault lasted."""
    moment: str = ""
    """The crash points, the event or the call at which it struck, if any."""
    action: str = ""
    """For `calls`, the action that was chosen, such as `kill-caller`."""


def successors_of(
    faults: Sequence[Fault], leaders: Sequence[Leader], writes: Successes
) -> list[list[Leader]]:
    """Return for each fault the nodes that took the lead during it or soon afterwards."""
    starts = [each.start for each in faults if not _starts_without_leader(each, leaders, writes)]
    found = []
    for fault in faults:
        following = bisect_left(starts, fault.end)
        next_start = starts[following] if following < len(starts) else inf
        after = [
            leader
            for leader in leaders
            if fault.start < leader.time <= next_start
            and not writes.between(fault.end, leader.time - FAILOVER_S * NS_PER_S)
        ]
        found.append(_new_among(after, fault, last_seen(leaders, fault.start)))
    return found


def coverage_of(
    faults: Sequence[Fault],
    leaders: Sequence[Leader],
    successors: Sequence[Sequence[Leader]],
    *,
    reads: Successes,
    writes: Successes,
    origin: float,
) -> list[Coverage]:
    """Return the coverage of each fault, with times that count from `origin`."""
    found = []
    for fault, new in zip(faults, successors, strict=True):
        before = last_seen(leaders, fault.start)
        is_leaderless = _starts_without_leader(fault, leaders, writes)
        found.append(
            Coverage(
                fault=fault.name,
                nodes=fault.nodes,
                start_s=rounded_s(fault.start - origin),
                seconds=fault.seconds,
                hit_leader=_hit_leader(fault, before, is_leaderless=is_leaderless),
                leader_changed=bool(new) if before or new else None,
                reads=reads.between(fault.in_place, fault.until),
                writes=writes.between(fault.in_place, fault.until),
                moment=fault.moment,
                action=fault.action,
            )
        )
    return found


def by_kind(covered: Sequence[Coverage]) -> dict[str, list[Coverage]]:
    """Group the faults by their names."""
    kinds: dict[str, list[Coverage]] = {}
    for fault in covered:
        kinds.setdefault(fault.fault, []).append(fault)
    return kinds


def last_seen(leaders: Sequence[Leader], time: float) -> dict[str, Leader]:
    """Return the node that was last seen as the leader of each shard."""
    return {leader.shard: leader for leader in leaders if leader.time <= time}


def _starts_without_leader(fault: Fault, leaders: Sequence[Leader], writes: Successes) -> bool:
    """Return whether a fault started after the leader's crash, with no successor yet.

    A history may lack the annotation of the successor, but a successful write reveals it.
    """
    if fault.value.get("leader") is True:
        return False
    crashes = (leader.killed for leader in last_seen(leaders, fault.start).values())
    return any(time < fault.start and not writes.between(time, fault.start) for time in crashes)


def _hit_leader(fault: Fault, leaders: Mapping[str, Leader], *, is_leaderless: bool) -> bool | None:
    if isinstance(recorded := fault.value.get("leader"), bool):
        return recorded
    if not leaders:
        return None
    if not fault.nodes:
        return fault.cut is None  # such a partition left every node with a majority
    if is_leaderless:
        return False
    alive = [leader.name for leader in leaders.values() if leader.killed >= fault.start]
    if not fault.node_numbers.isdisjoint(map(node_number, alive)):
        return True
    return False if len(alive) == len(leaders) else None


def _new_among(after: Sequence[Leader], fault: Fault, before: Mapping[str, Leader]) -> list[Leader]:
    """If the fault has hit leaders, an election in another shard does not count."""
    if loss := fault.leader_loss:
        hit = [*loss.shards]
        new = (each for each in after if not loss.includes(each.name))
    else:
        hit = [
            shard for shard, old in before.items() if node_number(old.name) in fault.node_numbers
        ]
        new = (each for each in after if each.name != before.get(each.shard, each).name)
    return [each for each in new if each.shard in hit or not hit]
