"""Claim: the core of a replicated object survives the simulator, which finds each of its mutants."""

import pytest
from msgspec import structs

from gong.harness.store.mutants import objects
from gong.harness.store.simulation.cores import draw_world, run
from gong.harness.store.simulation.protocols import OBJECT
from gong.harness.store.simulation.worlds.world import Size

FOUND_BY = {
    "read-before-catching-up": 1,
    "any-confirmation": 18,
    "confirm-alone": 72,
    "commit-any-ballot": 11,
    "renumber-forwarded": 1,
    "excuse-forever": 1,
}


@pytest.mark.slow
@pytest.mark.parametrize("name", [mutant.name for mutant in objects.OBJECT])
def test_a_seed_fails_with_each_mutant_and_passes_without_it(name):
    world = draw_world(FOUND_BY[name], Size(protocol=OBJECT))
    assert run(structs.replace(world, mutant=name)).failure is not None
    outcome = run(world)
    assert (outcome.failure, outcome.undecided) == (None, "")
