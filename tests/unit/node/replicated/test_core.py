"""A member that has announced a pause is not taken for dead until that time has passed."""

from random import Random

import pytest

from gong.node.core.interface import Received, Tick
from gong.node.core.settings import Settings
from gong.node.replicated.core import Busy, ObjectCore


def run(cores, ticks):
    """Run these cores, while the others are silent, and return the leaders that they know."""
    for _ in range(ticks):
        events = [(me, Tick(0)) for me in cores]
        for me, event in events:
            cores[me].step(event)
            if ready := cores[me].take_ready():
                sent = (*ready.messages, *ready.messages_after_persist)
                events += [(one.to, Received(me, one.message)) for one in sent if one.to in cores]
    return {core.leader for core in cores.values()}


@pytest.mark.parametrize("is_leader_busy", [True, False])
@pytest.mark.parametrize("returns", [True, False])
def test_an_announced_pause_causes_no_election_but_a_longer_silence_does(is_leader_busy, returns):
    cores = {
        me: ObjectCore(replica=me, members=(1, 2, 3), settings=Settings(), random=Random(me))
        for me in (1, 2, 3)
    }
    [leader] = run(cores, 100)
    awake = {me: core for me, core in cores.items() if (me == leader) != is_leader_busy}
    for core in awake.values():
        for busy in cores.keys() - awake.keys():
            core.step(Received(busy, Busy(5000)))
    assert run(awake, 200) == {leader}
    if returns:
        assert run(cores, 10) == {leader}
    assert leader not in run(awake, 100 if returns else 400)
