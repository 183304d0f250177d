"""Read from the recorded leaders how long the election after each kill of a leader took."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from gong.harness.faults.interface import Kill
from gong.harness.timeline.bands import node_number
from gong.harness.timeline.timeline import Timeline
from gong.history.analysis import NS_PER_S


def with_elections(kills: Sequence[Kill], timeline: Timeline) -> list[Kill]:
    """Add the elections that had not ended when their faults stopped waiting."""
    return [_with_election(kill, timeline) for kill in kills]


def _with_election(kill: Kill, timeline: Timeline) -> Kill:
    """A kill has led to a failover if each shard that the node led has got another leader."""
    if (killed := kill.time) is None:
        return kill
    before = {
        each.shard: node_number(each.name) for each in timeline.leaders if each.time <= killed
    }
    led = kill.shards or [shard for shard, node in before.items() if node == str(kill.replica)]
    elections = {
        shard: _election_s(shard, killed, before, timeline) or kill.new_leader_s for shard in led
    }
    new_leader_s, known = kill.new_leader_s, [s for s in elections.values() if s is not None]
    if new_leader_s is None and len(known) == len(elections):
        new_leader_s = max(known, default=None)
    return replace(kill, new_leader_s=new_leader_s, shards=elections if kill.shards else {})


def _election_s(
    shard: str, killed: int, before: Mapping[str, str], timeline: Timeline
) -> float | None:
    """An election that needed the killed node back is no failover."""
    later = (each for each in timeline.leaders if each.time > killed and each.shard == shard)
    crashes = (each for each in timeline.faults if each.is_crash and each.start >= killed)
    successor, crash = next(later, None), next(crashes, None)
    if successor is None or crash is None or shard not in before:
        return None
    if node_number(successor.name) == before[shard]:
        return None
    # A write ends the fault at once, so gong may ask for the leader only afterwards. With several
    # leaders, the write may be that of another shard.
    has_served = len(before) == 1 and timeline.possible_writes.between(crash.start, crash.end)
    return (
        (successor.time - killed) / NS_PER_S if successor.time <= crash.end or has_served else None
    )
