"""A storm of messages ends its run as undecided, instead of hanging the batch."""

import pytest

from gong.harness.store.simulation import event_limit
from gong.harness.store.simulation.cores.cluster import Cluster
from gong.harness.store.simulation.simulators import find_simulator
from gong.harness.store.simulation.worlds.world import Size


@pytest.fixture(autouse=True)
def _low_limit(monkeypatch):
    monkeypatch.setattr(event_limit, "events_max", lambda _: 1_000)


@pytest.mark.slow
@pytest.mark.parametrize("level", ["core", "runtime"])
@pytest.mark.parametrize("protocol", ["multipaxos", "mdl", "epaxos"])
def test_a_run_that_reaches_the_limit_is_undecided_and_repeats(level, protocol):
    simulator = find_simulator(level)
    world = simulator.draw_world(1, Size(protocol=protocol))
    first, second = simulator.run(world), simulator.run(world)
    assert first.failure is None
    assert "reached its limit of 1,0" in first.undecided
    assert (first.undecided, first.trace_hash) == (second.undecided, second.trace_hash)


def test_events_that_multiply_without_time_passing_end_the_run(monkeypatch):
    def storm(cluster):
        for _ in range(2):
            cluster.loop.after(0, storm, cluster)

    monkeypatch.setattr(Cluster, "begin", storm)
    simulator = find_simulator("core")
    assert "storm of messages" in simulator.run(simulator.draw_world(1, Size())).undecided
