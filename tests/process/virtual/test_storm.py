"""The drill `storm` against the scoreboard's servers in virtual time."""

import pytest

from benchmarks.scoreboard import adapter
from gong.harness.cluster.disk import mount
from gong.harness.faults.coverage.handover import Handover
from gong.harness.faults.plan import PlannedFault, Step
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.run.launch import launch
from gong.harness.shrink.shrinking import shrink
from gong.harness.virtual.supervisor import why_not
from gong.harness.workers.budget import Budget
from tests.support.needed import is_missing

pytestmark = pytest.mark.process


@pytest.fixture(autouse=True)
def _can_run():
    if problem := why_not():
        is_missing(problem)


def run(out, name, plan=None, **more):
    options = {"system": f"{adapter.__file__}:{name}", "faults": "storm", "out": out}
    options |= {"virtual_time": True, "seed": 1, "rate": 20, "clients": 36, "time_limit_s": 200}
    return launch(prepare(options | {"trials": 1} | more, plan=plan))


@pytest.mark.parametrize("name", ["raft", "paxos"])
def test_a_correct_server_passes_and_the_run_repeats(tmp_path, name):
    finished = run(tmp_path, name)
    finished.assert_passed()
    # Progress is expected only after the healing, so a storm leaves the promise of `paxos` untested.
    assert ("progress was not tested" in str(finished.result["notes"])) == (name == "paxos")
    assert finished.result["injections"] > 5
    assert finished.result["virtual_time"]["has_threads"] is False
    assert launch(prepare_replay(finished.path, {})).result["replay"] == "identical"


def test_a_failure_names_the_faults_that_overlapped_and_shrinks_to_one(tmp_path):
    steps = (
        Step(kind="partition-one", seed=1, stays=True),
        Step(kind="clock-jump", seed=2, stays=True),
        Step(kind="serve", seed=3, options={"within_s": 10}, stays=True),
    )
    plan = (PlannedFault(kind="storm", start_s=1, length_s=0.1, steps=steps),)
    finished = run(tmp_path, "deposed-leader-reads", plan, keys=1, clients=6)
    explanation = finished.result["counterexample"]["explanation"]
    assert "partition-one on n" in explanation
    assert "clock-jump on n" in explanation
    limits = {"budget": Budget(), "attempts": 1, "measure": 1, "jobs": 1}
    shrunk = shrink(finished.path, out=tmp_path / "shrunk", show_progress=print, **limits)
    assert [part.split()[0] for part in shrunk["parts"]] == ["partition-one"]


def test_faults_at_events_are_counted_and_repeat_in_a_replay(tmp_path):
    if problem := mount.why_not(tmp_path):
        is_missing(problem)
    handover = Handover(storm_kinds=("kill", "kill-all", "break", "partition-one", "power-cut"))
    finished = run(tmp_path, "raft", trials=2, watches_files=True, handover=handover)
    finished.assert_passed()
    assert finished.result["restarts"] > 2  # a search estimates the cost of a start from these
    tried = [each["event"] for each in finished.result["events"]["events"] if each["tried"]]
    assert {"message", "file"} <= {event.partition(":")[0] for event in tried}
    assert launch(prepare_replay(finished.path, {})).result["replay"] == "identical"
