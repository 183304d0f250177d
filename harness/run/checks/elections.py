"""Read from the recorded leaders how long the election after each kill of a leader took."""

from collections.abc import Sequence
from dataclasses import replace

from gong.harness.faults.interface import Kill
from gong.harness.timeline.bands import node_number
from gong.harness.timeline.timeline import Timeline
from gong.history.analysis import NS_PER_S


def with_elections(kills: Sequence[Kill], timeline: Timeline) -> list[Kill]:
    """Add the elections that had not ended when their faults stopped waiting."""
    return [replace(kill, new_leader_s=_election_s(kill, timeline)) for kill in kills]


def _election_s(kill: Kill, timeline: Timeline) -> float | None:
    """An election that needed the killed node back is no failover."""
    if kill.new_leader_s is not None or (killed := kill.time) is None:
        return kill.new_leader_s
    leaders, victim = timeline.leaders, str(kill.replica)
    before = {each.shard: node_number(each.name) for each in leaders if each.time <= killed}
    later = (each for each in leaders if each.time > killed and before.get(each.shard) == victim)
    crashes = (each for each in timeline.faults if each.is_crash and each.start >= killed)
    successor, crash = next(later, None), next(crashes, None)
    if successor is None or crash is None or node_number(successor.name) == victim:
        return None
    # A write ends the fault at once, so gong may ask for the leader only afterwards.
    if successor.time <= crash.end or timeline.possible_writes.between(crash.start, crash.end):
        return (successor.time - killed) / NS_PER_S
    return None
