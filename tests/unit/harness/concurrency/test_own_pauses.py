"""A pause of gong itself does not use up the time that it allows a server."""

import time

import pytest
import trio

from gong.harness.concurrency.own_pauses import PauseAwareClock, extended_by_pauses
from gong.harness.planning.options import RunOptions
from gong.harness.run.monitoring import run_monitored
from gong.harness.run.runner import run_cluster
from gong.harness.run.stored.directory import RunDirectory
from tests.support.harness.prepared import prepared
from tests.support.harness.sharded_cluster import Client, Sharded, Truth


@pytest.fixture
def pause(monkeypatch):
    """Return a function that makes the machine's clock jump, as it seems to after Ctrl-Z."""
    real, pauses_s = time.perf_counter, []
    monkeypatch.setattr(time, "perf_counter", lambda: real() + sum(pauses_s))
    return pauses_s.append


def test_an_adapter_that_always_blocks_reaches_its_limit(pause):
    async def wait():
        limits_s = []
        for left_s in extended_by_pauses(3):
            limits_s.append(left_s)
            pause(100)
        return limits_s

    assert trio.run(wait, clock=PauseAwareClock()) == [3, 2, 1]


@pytest.mark.slow
@pytest.mark.parametrize("phase", ["starting", "healing", "final reads"])
def test_a_healthy_system_survives_a_pause_of_gong(tmp_path, pause, phase):
    progresses, paused = [], []

    async def pause_once():
        if progresses[0].phase == phase and not paused:
            paused.append(phase)
            pause(1000)
            await trio.sleep(0.01)

    class Pausing(Client):
        async def get(self, key):
            await pause_once()
            return await super().get(key)

    class Healthy(Sharded):
        async def client(self, node):
            return Pausing(self)

        async def is_healthy(self, node):
            await pause_once()
            return True

    async def work(progress, _):
        progresses.append(progress)
        return await run_cluster(planned, directory, progress)

    options = RunOptions(nodes=2, clients=2, keys=1, rate=40, time_limit_s=0.5, out=tmp_path)
    planned = prepared(options, Healthy(Truth(replicas=((1, 2),), names_shards=False)))
    directory = RunDirectory.create(options, model="kv")
    observed = run_monitored(work, directory, shows_progress=False)
    assert paused == [phase]
    assert (observed.problem, observed.healing.stuck) == (None, None)
    assert (observed.healing.healing_s > 999) == (phase != "starting")
