"""Scenarios with rejected and misdirected requests, expired sessions and large responses."""

import pytest
from msgspec import structs

from gong.harness.store.simulation.simulators import find_simulator
from gong.harness.store.simulation.worlds.world import Size

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("mutant", "protocol", "seed", "rule"),
    [
        ("place-rejected", "mdl", 4, "none is rejected"),
        ("take-any-key", "mdl", 11, "not mdl"),
        ("repeat-in-new-session", "multipaxos", 96, "not linearizable"),
        ("answer-all-at-once", "multipaxos", 16, "room for responses"),
    ],
)
def test_a_seed_fails_with_its_injected_bug_and_passes_without_it(mutant, protocol, seed, rule):
    simulator = find_simulator("runtime")
    world = simulator.draw_world(seed, Size(protocol=protocol, mutant=mutant))
    failure = simulator.run(world).failure
    assert failure is not None
    assert failure.rule == rule
    assert simulator.run(structs.replace(world, mutant="")).failure is None
