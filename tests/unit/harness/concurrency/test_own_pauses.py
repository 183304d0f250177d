"""A pause of gong itself does not use up the time that it allows a server."""

import subprocess
import sys
import time

import pytest
import trio

from gong.harness.concurrency.own_pauses import (
    PauseAwareClock,
    counting_pauses,
    extended_by_pauses,
    loop_gaps,
    skipped_s,
    skipping_pauses,
)
from gong.harness.planning.options import RunOptions
from gong.harness.run.monitoring import run_monitored
from gong.harness.run.runner import run_cluster
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.timeline.load import loop_gaps_of
from gong.harness.timeline.timeline import Timeline
from gong.history import load
from tests.support.harness.pauses import pausing
from tests.support.harness.prepared import prepared
from tests.support.harness.sharded_cluster import Client, Sharded, Truth


@pytest.fixture
def pause(monkeypatch):
    """Return a function that makes the machine's clock jump, as it seems to after Ctrl-Z."""
    return pausing(monkeypatch)


@pytest.fixture
def advance(monkeypatch):
    """Return a function that moves the machine's clock, which otherwise stands still."""
    steps_s = []
    monkeypatch.setattr(time, "monotonic_ns", lambda: round(sum(steps_s) * 10**9))
    return steps_s.append


def test_the_recorded_gaps_are_exactly_what_a_wait_leaves_out(advance):
    async def wait():
        with skipping_pauses():
            for step_s in 0.1, 0.25, 0.15, 4:
                advance(step_s)
                trio.current_time()
        return loop_gaps(), skipped_s(), trio.current_time()

    gaps = [(100 * 10**6, 350 * 10**6), (500 * 10**6, 4_500 * 10**6)]
    assert trio.run(wait, clock=PauseAwareClock()) == (gaps, 4.25, 0.25)


def test_a_load_has_the_true_time_and_its_waits_are_extended_by_the_gaps(advance):
    async def wait():
        with skipping_pauses(), counting_pauses():
            limits_s = extended_by_pauses(3)
            assert next(limits_s) == 3
            advance(0.5)
            assert [*limits_s] == [0.5]
        return loop_gaps(), trio.current_time()

    assert trio.run(wait, clock=PauseAwareClock()) == ([(0, 500 * 10**6)], 0.5)


def test_an_adapter_that_always_blocks_reaches_its_limits(advance):
    async def wait():
        limits_s = []
        for left_s in extended_by_pauses(3):
            limits_s.append(left_s)
            advance(100)
        with skipping_pauses(), trio.move_on_after(30) as limit:
            for _ in range(60):
                advance(5)
                await trio.lowlevel.checkpoint()
        return limits_s, limit.cancelled_caught

    assert trio.run(wait, clock=PauseAwareClock()) == ([3, 3, 3, 3], True)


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
    history = load(directory.history)
    assert sum(end - start > 999 * 10**9 for start, end in loop_gaps_of(history)) == 1
    assert "own-pauses" not in [mark.f for mark in Timeline(history).annotations.marks]


FIRST_TRACEBACK = """
import sys, traceback
import gong

class Client:
    def imports(self):
        before = {*sys.modules}
        traceback.format_exception(ConnectionError())
        return sorted(sys.modules.keys() - before)

class Store(gong.System):
    nodes = 1

    def client(self, node):
        return Client()

def imports_nothing(history):
    assert history.operations[0].output == []

workload = gong.Workload(lambda context: gong.Request("imports"), invariants=[imports_nothing])
gong.run(gong.Test(Store, workload, clients=1, rate=50, time_limit_s=0.2)).assert_passed()
"""


@pytest.mark.slow
def test_the_first_error_of_a_client_does_not_pause_the_load_for_an_import(tmp_path):
    """Such a pause is too short to be a gap, but would be part of the time of the first failover."""
    (tmp_path / "first.py").write_text(FIRST_TRACEBACK)
    subprocess.run([sys.executable, "first.py"], cwd=tmp_path, check=True, timeout=120)
