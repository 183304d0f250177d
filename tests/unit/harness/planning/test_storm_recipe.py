"""A storm draws only the kinds of fault that its test allows."""

import pytest

from gong.harness.faults.drills.storm import KINDS, SHAPES
from tests.support.harness.planned_searches import planned_search, recipe
from tests.support.harness.varied_systems import Server, capable_machine

__all__ = ["capable_machine"]  # an automatic fixture

pytestmark = pytest.mark.slow

USUAL = {*KINDS} - {"clock-jump"}


@pytest.mark.parametrize(
    ("faults", "kinds"),
    [
        ("all", USUAL),
        ("storm", USUAL),
        ("all,clock-jump", {*KINDS}),
        ("all,-partition", USUAL - {*SHAPES, "partition-leader"}),
        ("all,-kill-all,-slow", USUAL - {"kill-all", "slow"}),
        ("storm,-pause", USUAL - {"pause"}),
        ("partition-leader,clock-jump", {"partition-leader", "clock-jump"}),
        ("partition,kill", {*SHAPES, "kill"}),
        ("kill", None),
        ("all,-storm", None),
    ],
)
def test_the_kinds_follow_from_the_faults_of_the_test(faults, kinds):
    runs, _ = planned_search(Server, 4, faults=tuple(faults.split(",")), nodes=5)
    storm = next((run for run in runs if recipe(run) == "storm"), None)
    assert (storm and {*storm.options.handover.storm_kinds}) == kinds
