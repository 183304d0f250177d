"""Claim: a tick that Multi-Paxos calls idle causes no work, so a replica may sleep through it."""

import pytest

from gong.harness.store.simulation import replicas
from gong.harness.store.simulation.cores import draw_world, run
from gong.harness.store.simulation.replicas.probes import _WatchedCore
from gong.harness.store.simulation.worlds.world import Size
from gong.node.core.interface import Tick
from gong.node.core.multipaxos import MultiPaxos


@pytest.mark.slow
def test_idle_ticks_cause_no_work(monkeypatch):
    step, take_ready = MultiPaxos.step, MultiPaxos.take_ready
    promised = {}
    work = []

    def watched_step(core, event):
        promised[core] = promised.get(core, 0) - 1 if isinstance(event, Tick) else -1
        step(core, event)

    def watched_take_ready(core, **options):
        ready = take_ready(core, **options)
        left = promised.get(core, -1)
        if left >= 0:
            work.append(ready)
        promised[core] = max(left, core.idle_ticks) or -1
        return ready

    monkeypatch.setattr(MultiPaxos, "step", watched_step)
    monkeypatch.setattr(MultiPaxos, "take_ready", watched_take_ready)
    for seed in range(60):
        run(draw_world(seed, Size()))
        assert [ready for ready in work if ready is not None] == [], f"seed {seed}"
    assert len(work) > 1000


@pytest.mark.slow
def test_whole_replicas_that_sleep_through_idle_ticks_survive_faults(monkeypatch):
    """The probes hide `idle_ticks`, so other simulated replicas wake for every tick."""
    promised = []

    def idle_ticks(watched):
        promised.append(watched._insides.core.idle_ticks)
        return promised[-1]

    monkeypatch.setattr(_WatchedCore, "idle_ticks", property(idle_ticks), raising=False)
    for seed in range(10):
        world = replicas.draw_world(seed, Size(operations=40))
        assert replicas.run(world).failure is None, f"seed {seed}"
    assert sum(promised) > 1000
