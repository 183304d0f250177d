"""The cuts and the times of `thin-quorums`, in a fake cluster of five nodes."""

from itertools import count
from types import SimpleNamespace

import pytest
import trio

from gong.harness.cluster.network.interface import Ability
from gong.harness.faults.selection import registry_with
from gong.harness.workloads import Request, Workload
from tests.support.harness.fault_schedule import Cluster, Links, Run, fault

pytestmark = pytest.mark.slow


class Tapped(Links):
    abilities, hits = frozenset(Ability), 0

    def __init__(self):
        super().__init__()
        self.taps, self.resets, self.longest_s = [], 0, 0

    def slow(self, source, target, *, delay_s):
        super().slow(source, target, delay_s=delay_s)
        self.longest_s = max(self.longest_s, delay_s)

    def break_connections(self, *_):
        self.resets += 1


class Electing(Cluster):
    """A leader that reaches no majority is replaced after eight heartbeats."""

    nodes = (1, 2, 3, 4, 5)
    system = SimpleNamespace(operation_timeout_s=5.0)

    def __init__(self, directory):
        super().__init__()
        self._directory, self.leader, self.network = directory, 2, Tapped()

    def log_of(self, node):
        return self._directory / f"n{node}.log"

    def leads(self, node):
        return node == self.leader

    async def leaders(self):
        await trio.lowlevel.checkpoint()
        return [self.leader]

    async def beat(self, beat_s):
        missed = count(1)
        while True:
            await trio.sleep(beat_s)
            others = [node for node in self.nodes if (self.leader, node) in self.network.cuts]
            if len(others) > 2 and next(missed) % 8 == 0:
                self.leader = others[0]
            for tap in self.network.taps:
                tap(self.leader, self.leader % 5 + 1, "")


async def drill(directory, *left_out, beat_s=0.1):
    cluster = Electing(directory)
    trials = [fault("thin-quorums", seed, 0.1, seed=seed) for seed in range(4)]
    run = Run(cluster, *trials, kinds=registry_with((), left_out))
    run.gate.steering.workload = Workload(Request("get"), model="kv")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cluster.beat, beat_s)
        await run.schedule.run(1000)
        nursery.cancel_scope.cancel()
    assert (cluster.network.cuts, cluster.network.slowed) == (set(), {})
    return run, cluster.network


def cuts_of(run):
    steps = [value for value in run.values if "reach" in value]
    assert len(steps) == 40
    return [(step, {tuple(cut.split("→")) for cut in step["cut"]}) for step in steps]


@pytest.mark.parametrize("beat_s", [0.04, 0.4])
async def test_the_audiences_are_thin_at_any_speed(autojump_clock, tmp_path, beat_s):
    run, network = await drill(tmp_path, beat_s=beat_s)
    unreached = {
        (step["reach"], sum(source == step["node"] for source, _ in cuts))
        for step, cuts in cuts_of(run)
    }
    assert unreached == {("none", 4), ("too few", 3), ("just enough", 2)}
    assert len({*run.stats.styles}) == 4
    assert network.resets
    assert beat_s / 10 < network.longest_s < beat_s
    waits_s = [step.at.within_s for trial in run.stored[2:] for step in trial.steps if step.at]
    assert 8 * beat_s < max(waits_s) < 50 * beat_s


async def test_the_effects_of_excluded_faults_are_left_out(autojump_clock, tmp_path):
    run, network = await drill(
        tmp_path, "-partition-one-way", "-partition-bridge", "-break", "-slow"
    )
    for _, cuts in cuts_of(run):
        assert cuts == {(target, source) for source, target in cuts}
        assert len({source for source, _ in cuts}) == 5
    assert network.resets == 0
    assert network.longest_s < 0.001
