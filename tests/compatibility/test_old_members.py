"""Renamed attributes, methods and arguments still work under their released names."""

import gong
from gong.harness.faults import FaultStats


def test_an_old_argument_method_and_attribute_reach_the_renamed_field():
    stats = FaultStats(bites={"slow": 1})
    stats.bite("slow", 2)
    assert stats.effects == stats.bites == {"slow": 3}


def test_a_simulation_reports_effects_under_the_old_name():
    async def scenario(world):
        world.host("a").bites("slow")

    assert gong.simulate(scenario, seed=1).bites == {"slow": 1}
