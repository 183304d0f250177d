"""Read from the recorded leaders how long the election after each kill of a leader took."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from math import inf

from gong.harness.faults.interface import Kill
from gong.harness.timeline.bands import Leader, node_number
from gong.history.analysis import NS_PER_S


def with_elections(kills: Sequence[Kill], leaders: Sequence[Leader]) -> list[Kill]:
    """Add the elections that had not ended when their faults stopped waiting."""
    return [
        replace(
            kill, new_leader_s=_election_s(kill, leaders, (following and following.time) or inf)
        )
        for kill, following in pairwise([*kills, None])
        if kill is not None
    ]


def _election_s(kill: Kill, leaders: Sequence[Leader], until: float) -> float | None:
    if kill.new_leader_s is not None or (killed := kill.time) is None:
        return kill.new_leader_s
    before = {each.shard: node_number(each.name) for each in leaders if each.time <= killed}
    shards = [shard for shard, node in before.items() if node == str(kill.replica)]
    times = (each.time for each in leaders if each.shard in shards and killed < each.time <= until)
    return next(((time - killed) / NS_PER_S for time in times), None)
