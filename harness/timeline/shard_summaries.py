"""Summarize the leaders and the recoveries of each shard, for the result of a run and its report."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

lazy from gong.harness.timeline.figures import Figures
lazy from gong.harness.timeline.load import rounded_s
lazy from gong.harness.timeline.shards import in_order


@dataclass(frozen=True, slots=True, kw_only=True)
class ShardRecovery:
    """How a shard recovered from a fault that hit its leader, or that overlaps an outage there."""

    fault: str
    start_s: float
    """When the fault started, in seconds since the first request."""
    recovery_s: Mapping[str, float | None]
    """For "reads" and "writes", the failover or the longest outage. It is None if there was no end. A kind
    is missing if none of its requests met the fault."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ShardSummary:
    """What is known about one shard. Without the shards of the keys, that is only its leaders."""

    leaders: Sequence[str]
    """The nodes that led it since the first request, in order."""
    recoveries: Sequence[ShardRecovery]
    longest_unavailable_s: Mapping[str, float]
    """The longest outage of its "reads" and of its "writes"."""


def shard_summaries(figures: Figures) -> dict[str, ShardSummary]:
    """Return a summary of each shard, or nothing if the history does not have several."""
    leaders = figures.leaders if len(figures.leaders) > 1 else {}
    return {
        shard: ShardSummary(
            leaders=leaders.get(shard, []),
            recoveries=[*_recoveries(figures, shard)],
            longest_unavailable_s={
                kind: round(each.outages.longest_s, 3)
                for kind, each in figures.by_shard.get(shard, {}).items()
            },
        )
        for shard in in_order({*leaders, *figures.by_shard})
    }


def _recoveries(figures: Figures, shard: str) -> Iterator[ShardRecovery]:
    kinds = figures.by_shard.get(shard, {})
    on_leader = {each.number for each in figures.service.failovers if each.shard == shard}
    for number, fault in enumerate(figures.timeline.faults):
        found = {kind: each.recoveries[number] for kind, each in kinds.items()}
        times = {kind: each.seconds for kind, each in found.items() if each.has_met}
        # A shorter time is the rest of an outage that an earlier fault began.
        has_outage = any(s is None or s > figures.threshold_s for s in times.values())
        if has_outage or (times and number in on_leader):
            yield ShardRecovery(
                fault=fault.name,
                start_s=rounded_s(fault.start - figures.timeline.origin),
                recovery_s={kind: s and round(s, 3) for kind, s in times.items()},
            )
