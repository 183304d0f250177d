"""A storm draws only the kinds of fault that its test allows."""

import pytest

import gong
from gong.harness.faults import Need
from gong.harness.faults.drills.storm_steps import KINDS, SHAPES
from gong.harness.loading.jobs import prepare_job
from gong.harness.planning.costs import Costs, Room
from gong.harness.planning.memory import Assignment, Experience
from gong.harness.run.job import Job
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
def test_every_second_storm_sees_the_file_operations_if_the_test_allows_that(
    monkeypatch, faults, has_disks, cuts_power
):
    given = {"faults": tuple(faults.split(","))}
    first, second, third = (
        run_of("storm", monkeypatch, gong.Test(Server), already_tried=tried, nodes=3, **given)
        for tried in (("focus: storm",) * turns for turns in range(3))
    )
    assert not any(Need.DISK in run.kinds["storm"].needs for run in (first, third))
    assert (Need.DISK in second.kinds["storm"].needs) == has_disks
    assert ("power-cut" in second.options.handover.storm_kinds) == cuts_power


def trials_with(costs):
    experience = Experience(assignment=Assignment(recipe="storm"), costs=costs)
    options = {"vary": True, "virtual_time": True, "seed": 1, "nodes": 3}
    job = Job(options=options, experience=experience)
    return prepare_job(job, gong.Test(Server)).options.trials


def test_a_storm_near_the_limit_of_its_search_has_fewer_trials():
    def trials(rest_s):
        return trials_with(Costs(runs=1, room=Room(rest_s=rest_s)))

    assert trials(1000) == trials(30) > trials(10) > trials(1) == 1


def test_a_storm_is_short_until_a_run_has_shown_what_the_system_costs():
    assert trials_with(Costs()) == 2 < trials_with(Costs(runs=1))


def test_the_restarts_of_a_storm_fit_into_its_allowance_if_they_are_costly():
    costs = Costs(runs=1, start_s=3, room=Room(node_start_s=3))
    assert 0 < trials_with(costs) * 7 * costs.start_s <= costs.allowance_s(3)
