"""How a search sizes the runs of a drill, and what each passes to the next."""

from itertools import pairwise

import pytest

from gong.harness.faults.drills.drill import handover_of, take_over
from gong.harness.faults.interface import FaultStats
from gong.harness.planning.costs import Costs
from gong.harness.planning.memory import by_subject
from tests.support.harness.planned_searches import planned_search, recipe
from tests.support.harness.varied_systems import Cluster, Declaring, capable_machine

__all__ = ["capable_machine"]  # an automatic fixture

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("drill", "trial_s"),
    [("sole-witness", 0.4), ("sole-witness", 2), ("catching-up", 5), ("thin-quorums", 5)],
)
def test_the_trials_fill_the_allowance_of_a_run_whatever_they_cost(drill, trial_s, monkeypatch):
    monkeypatch.setattr("gong.harness.search.rounds.schedule._SPARE_TRIALS", 99)  # all are owed

    def cpu_s(run):
        return 2 + trial_s * run.options.trials

    runs, _ = planned_search(Cluster, 7, cpu_s=cpu_s, faults=drill, nodes=3)
    for run in runs[3:]:
        assert 0.7 <= cpu_s(run) / Costs().allowance_s(3) <= 1.2


def test_a_run_takes_over_a_survey_only_with_its_workload_and_its_settings():
    runs, _ = planned_search(Declaring, 20, faults="sole-witness", nodes=3)
    pairs = [(a.options, b.options) for a, b in pairwise(runs) if b.options.handover.amounts]
    assert 6 < len(pairs) < 19
    for earlier, later in pairs:
        assert (later.workload, later.settings) == (earlier.workload, earlier.settings)
        noted = by_subject(dict(later.choices))["setting"]
        assert (*filter(noted.get, noted),) == later.settings
    assert len({run.options.settings for run in runs}) > 1


def test_the_next_run_continues_the_turns_but_gets_no_survey_that_has_led_nowhere():
    first, second = FaultStats(styles=["install"], catch_ups_s=[0.5]), FaultStats()
    first.survey.turns["kill", False] = first.survey.amounts["compact"] = 1
    take_over(handover_of(first), second)
    assert (second.styles, second.catch_ups_s) == (["install"], [0.5])
    assert (second.survey.turns, second.survey.amounts) == (first.survey.turns, {})
    assert handover_of(FaultStats()) is None


@pytest.mark.parametrize("seed", [0, 100, 200])
def test_the_drill_for_snapshots_does_not_wait_for_the_turn_of_its_workload(seed):
    class Versatile(Cluster):
        varied_workloads = ("kv", *["watch", "counter"] * 4)

    runs = planned_search(Versatile, 10, first_seed=seed).runs
    assert [run.options.workload for run in runs if recipe(run) == "catching up"] == ["kv"]
