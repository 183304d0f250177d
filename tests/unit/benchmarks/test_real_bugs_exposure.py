"""No change of the planner may halve what a search devotes to one of the published bugs."""

from argparse import Namespace
from dataclasses import replace
from itertools import islice

import pytest

from benchmarks.real_bugs import exposure, reach
from benchmarks.real_bugs.catalogue import BUGS
from benchmarks.real_bugs.exposure import Exposure, halved, measure, read_baseline
from benchmarks.real_bugs.opportunities import OPPORTUNITIES, opportunities_of
from benchmarks.real_bugs.planning import COST_FACTORS, as_if_installed
from gong.harness.run.factories import adapter
from gong.harness.run.result import RunResult

LEVELDB = next(bug for bug in BUGS if bug.test == "leveldb")
(BULK_WRITES,) = opportunities_of("leveldb")


@pytest.mark.slow
@pytest.mark.parametrize("test", COST_FACTORS)
def test_no_exposure_has_halved(test):
    advice = "if that is intended, run python -m benchmarks.real_bugs.exposure --store"
    assert not halved(measure(test), read_baseline()), advice


def test_each_opportunity_is_measured_and_has_a_baseline_that_can_halve():
    measured = [way for test in COST_FACTORS for way in opportunities_of(test)]
    assert {*measured} == {*OPPORTUNITIES}
    assert {way.bug for way in measured} <= {bug.name for bug in BUGS}
    assert {name for name, each in read_baseline().items() if each.amount} == {*map(str, measured)}


def test_half_an_exposure_is_too_little_and_so_is_a_missing_baseline():
    baseline = dict.fromkeys("ab", Exposure(10, 1, 1))
    now = {"a": Exposure(5.1, 1, 1), "b": Exposure(5, 1, 1), "c": Exposure(9, 1, 1)}
    assert [each[0] for each in halved(now, baseline)] == ["b", "c"]


@pytest.mark.slow
def test_a_planner_that_drops_the_bulk_writes_is_noticed(monkeypatch):
    monkeypatch.setattr(exposure, "SEARCHES", 2)
    assert not halved(measure("leveldb"), read_baseline())
    table = [each for each in adapter.FOR_DATABASES.table if each.name != "bulk data"]
    monkeypatch.setattr(adapter, "FOR_DATABASES", replace(adapter.FOR_DATABASES, table=table))
    assert halved(measure("leveldb"), read_baseline())


@pytest.mark.slow
def test_reach_performs_only_suited_runs_and_counts_only_the_symptom(monkeypatch, tmp_path):
    outcomes = iter(["passed", "violation: stale read", "undecided", "stuck", "violation: lost"])
    seeds = []

    async def run_in_child(job, out):
        seeds.append(job.options["seed"])
        (run := out / next(outcomes)).mkdir()
        outcome = run.name if run.name in {"passed", "undecided"} else "failed"
        return RunResult(outcome=outcome, run=str(run), cpu_s=10)

    monkeypatch.setattr(reach, "run_in_child", run_in_child)
    monkeypatch.setattr(reach, "describe", lambda run: run.name)
    with as_if_installed("leveldb"):
        options = Namespace(out=tmp_path, seed=0, finds=2, cpu=200)
        measured = reach.measure(LEVELDB, BULK_WRITES, options)
        runs = [each.run for each in islice(reach.forced_runs(LEVELDB, BULK_WRITES, 0), 5)]
    assert seeds == [run.options.seed for run in runs]
    assert all("kill-after-bulk" in run.kinds for run in runs)
    writes = sum(run.options.drill_writes for run in runs)
    assert measured == reach.Reach(5, 2, other_failures=1, undecided=1, amount=writes, cpu_s=50)


def test_the_chance_is_at_most_the_share_of_the_searches_with_a_suited_run():
    sure = reach.Reach(runs=3, finds=3, amount=3)
    assert sure.cells(Exposure(1, 1, exposure.SEARCHES))[-1] == "63%"
    assert sure.cells(Exposure(100, 1, exposure.SEARCHES // 2))[-1] == "50%"
    assert reach.Reach(runs=1, undecided=1).cells(Exposure(1, 1, 1))[-2] == "not measured"
