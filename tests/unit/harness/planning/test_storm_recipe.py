"""A storm draws only the kinds of fault that its test allows."""

import pytest

import gong
from gong.harness.faults import Need
from gong.harness.faults.drills.storm import KINDS, SHAPES
from tests.support.harness.planned_searches import planned_search, recipe, run_of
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


@pytest.mark.parametrize(
    ("faults", "has_disks", "cuts_power"),
    [
        ("all", True, True),
        ("all,-power-cut-all", True, False),
        ("all,-crash-points", False, False),
        ("storm", True, False),
        ("partition,kill", False, False),
    ],
)
def test_every_third_storm_sees_the_file_operations_if_the_test_allows_that(
    monkeypatch, faults, has_disks, cuts_power
):
    given = {"faults": tuple(faults.split(","))}
    *first, third = (
        run_of("storm", monkeypatch, gong.Test(Server), already_tried=tried, nodes=3, **given)
        for tried in (("focus: storm",) * turns for turns in range(3))
    )
    assert not any(Need.DISK in run.kinds["storm"].needs for run in first)
    assert (Need.DISK in third.kinds["storm"].needs) == has_disks
    assert ("power-cut" in third.options.handover.storm_kinds) == cuts_power
