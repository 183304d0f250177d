"""Drills look at a cluster before they heal it, and a node that spins does not go unnoticed."""

import pytest

from gong.harness.faults.plan import PlannedFault, Step
from gong.harness.loading.jobs import prepare, prepare_job, prepare_replay
from gong.harness.run.job import Allowance, Job
from gong.harness.run.launch import launch
from gong.harness.shrink.shrinking import shrink
from gong.harness.virtual.supervisor import why_not
from gong.harness.workers.budget import Budget
from tests.support.needed import is_missing
from tests.support.paths import ROOT
from tests.support.programs import flawed_raft_adapter

pytestmark = pytest.mark.process

SHRINKING = {"budget": Budget(), "attempts": 1, "measure": 1, "jobs": 1, "show_progress": print}


@pytest.fixture(autouse=True)
def _can_run(monkeypatch):
    if problem := why_not():
        is_missing(problem)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))  # the adapter imports the scoreboard's


def options_for(out, name, **more):
    options = {"system": f"{flawed_raft_adapter.__file__}:{name}", "faults": "storm", "out": out}
    options |= {"virtual_time": True, "seed": 1, "rate": 10, "clients": 6, "nodes": 3}
    return options | {"time_limit_s": 200, "trials": 1} | more


def step(kind, start_s=0.0, **options):
    return {"kind": kind, "start_s": start_s, "options": options}


def storm(out, name, *steps, **more):
    steps = tuple(Step(**each, seed=seed, stays=True) for seed, each in enumerate(steps, start=1))
    plan = (PlannedFault(kind="storm", start_s=0.5, length_s=0.1, steps=steps),)
    return launch(prepare(options_for(out, name, **more), plan=plan))


def test_a_stalled_majority_breaks_the_promise_and_the_run_repeats_and_shrinks(tmp_path):
    steps = step("break"), step("partition-one"), step("serve", within_s=2)
    finished = storm(tmp_path, "WaitsForAll", *steps, progress_within_s=2)
    [finding, *_] = finished.result["findings"]
    assert (finished.result["outcome"], finding["kind"]) == ("failed", "no progress")
    assert "were up and connected; the promise is 2 s" in finding["text"]
    assert "partition-one on n" in finished.result["cause"]
    assert launch(prepare_replay(finished.path, {})).result["replay"] == "identical"
    shrunk = shrink(finished.path, out=tmp_path / "shrunk", **SHRINKING)
    assert [part.split()[0] for part in shrunk["parts"]] == ["partition-one"]


@pytest.mark.parametrize(("limit_s", "level"), [(200, "suspect"), (30, "inconclusive")])
def test_without_a_promise_it_is_a_doubt_even_if_the_run_ends_first(tmp_path, limit_s, level):
    steps = step("partition-one"), step("serve", within_s=2)
    result = storm(tmp_path, "WaitsForAll", *steps, time_limit_s=limit_s).result
    assert result["outcome"] == "undecided"
    assert (result["findings"][0]["level"], result["findings"][0]["kind"]) == (level, "no progress")


def test_only_the_tour_shows_followers_that_do_not_apply_their_entries(tmp_path):
    writes = step("serve", within_s=2, writes=5)
    storm(tmp_path, "IdleFollowers", step("slow"), writes).assert_passed()
    finished = storm(tmp_path, "IdleFollowers", step("slow"), writes, *[step("hand-over")] * 2)
    assert finished.result["verdict"] == "not-linearizable"
    assert "partition-one on n" in finished.result["counterexample"]["explanation"]
    assert launch(prepare_replay(finished.path, {})).result["replay"] == "identical"


def test_a_node_that_begins_to_spin_is_a_suspected_defect(tmp_path):
    steps = step("partition-one"), step("serve", within_s=5), step("serve", 14, within_s=5)
    result = storm(tmp_path, "Spinning", *steps).result
    assert (result["outcome"], result["findings"][0]["kind"]) == ("undecided", "busy loop")
    assert result["reason"].startswith("busy loop: a thread of n")


def test_a_run_ends_when_it_has_used_the_cpu_time_that_its_search_allows(tmp_path):
    options = options_for(tmp_path, "Flawed", trials=1000, time_limit_s=100_000)
    result = launch(prepare_job(Job(options=options, allowance=Allowance(run_s=2)))).result
    serious = [each["kind"] for each in result["findings"] if each["level"] != "note"]
    assert (result["outcome"], serious[0]) == ("undecided", "costly run")
    assert not {"failure", "suspect"} & {each["level"] for each in result["findings"]}
