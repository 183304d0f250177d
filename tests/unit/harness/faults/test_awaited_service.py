"""In a timetable, a fault that has led to a new leader lasts until that leader has served a write."""

from dataclasses import replace
from itertools import pairwise
from pathlib import Path

import pytest
from msgspec import UNSET, structs

import gong
from gong.harness.faults.kinds import KINDS
from gong.harness.planning.faults import plan_for
from gong.harness.planning.options import RunOptions
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.timeline.timeline import Timeline
from tests.support.harness import sharded_runs
from tests.support.harness.prepared import prepared
from tests.support.harness.routed_cluster import RoutedTruth

slow = pytest.mark.slow
HEALTHY = RoutedTruth(replicas=((1, 2, 3),), election_s=1, warm_up_s=1.5)


@pytest.fixture
def run(tmp_path, monkeypatch):
    perform = sharded_runs.runner(tmp_path, monkeypatch)
    usual = {"fault_interval_s": 4, "time_limit_s": 14, "rate": 6}
    return lambda system, **given: perform(system, **usual | given)


def lengths_s(result):
    faults = Timeline(gong.load(Path(result.run) / "history.jsonl")).faults
    return [(each.end - each.start) / 1e9 for each in faults]


@slow
@pytest.mark.parametrize("fault", ["kill-leader", "pause-leader", "partition-leader"])
def test_each_failover_has_its_time_and_the_rhythm_is_kept(run, fault):
    result = run(HEALTHY.system(), faults=(fault,))
    assert result.outcome == "passed", result.reason
    assert [each.outcome for each in result.failovers] == ["served"] * 3
    assert all(2.5 <= each.seconds < 3 for each in result.failovers)
    assert [round(each.start_s) for each in result.fault_times] == [2, 6, 10]


@slow
def test_the_faults_after_a_long_failover_are_still_an_interval_apart(run):
    system = replace(HEALTHY, warm_up_s=7).system()
    start = system.start

    async def start_and_speed_up(node):
        system.truth = replace(HEALTHY, warm_up_s=0)
        await start(node)

    system.start = start_and_speed_up
    starts = [each.start_s for each in run(system, time_limit_s=22).fault_times]
    assert [round(later - first) for first, later in pairwise(starts)] == [10, 4, 4]


@slow
def test_without_a_successor_a_fault_ends_as_planned(run):
    result = run(replace(HEALTHY, election_s=3).system(), faults=("pause-leader",), time_limit_s=9)
    assert lengths_s(result) == pytest.approx([2, 2], abs=0.3)


@slow
def test_a_successor_that_never_serves_is_awaited_once_and_for_the_promised_time(run):
    result = run(replace(HEALTHY, warm_up_s=99).system(), progress_within_s=3)
    assert result.outcome == "failed"
    first, second = lengths_s(result)
    assert 3 < first < 6.5
    assert 1 <= second < 1.7


@slow
@pytest.mark.parametrize(("awaits_service", "length_s"), [(True, 2.5), (UNSET, 1)])
def test_a_stored_plan_keeps_its_timing(run, monkeypatch, awaits_service, length_s):
    [stored] = RunDirectory(Path(run(HEALTHY.system(), time_limit_s=5).run)).read_plan()
    assert stored.fixed().awaits_service
    plan = (structs.replace(stored.fixed(), awaits_service=awaits_service),)
    monkeypatch.setattr(
        sharded_runs, "prepared", lambda *given: replace(prepared(*given), plan=plan)
    )
    assert lengths_s(run(HEALTHY.system(), time_limit_s=6)) == pytest.approx([length_s], abs=0.6)


@pytest.mark.parametrize(
    ("kind", "given", "awaits_service"),
    [
        (KINDS["kill-leader"], {}, True),
        (KINDS["partition"], {}, True),
        (KINDS["kill-leader"], {"vary": True}, False),
        (KINDS["kill"], {"nodes": 1}, False),
        (gong.When("kill", point="fsync", length_s=0.5), {}, False),
    ],
)
def test_a_search_and_an_explicit_length_await_nothing(kind, given, awaits_service):
    options = RunOptions(faults=(kind.name,), fault_interval_s=2, seed=1, **given)
    plan = plan_for(options, [kind.name], registry={kind.name: kind})
    assert {bool(fault.awaits_service) for fault in plan} == {awaits_service}
