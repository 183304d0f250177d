"""The drill `catching-up` against the scoreboard's server on hashicorp/raft in virtual time."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from benchmarks.scoreboard.hashicorp import adapter
from gong.harness.faults.exclusions import effects_of
from gong.harness.faults.plan import PlannedFault, Step
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.run.launch import launch
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

LIBRARY = Path("/usr/share/gocode/src/github.com/hashicorp/raft-boltdb")


@pytest.fixture(autouse=True, scope="module")
def _server():
    if problem := why_not():
        is_missing(problem)
    if not (shutil.which("go") and LIBRARY.is_dir()):
        is_missing("install golang-go and golang-github-hashicorp-raft-boltdb-dev")
    subprocess.run(["sh", Path(adapter.__file__).with_name("build.sh")], check=True)


def run(out, name, trials, *left_out, kept=10, drill="catching-up", seed=1, plan=None):
    options = {"system": f"{adapter.__file__}:{name}", "faults": (drill, *left_out)}
    options |= {"virtual_time": True, "seed": seed, "rate": 15, "clients": 18, "time_limit_s": 200}
    options |= {"settings": (f"snapshot-count={kept}",), "trials": trials, "out": out}
    return launch(prepare(options, plan=plan))


def test_a_follower_that_has_installed_a_snapshot_serves_a_deleted_key(tmp_path):
    explanation = run(tmp_path, "restore-merges", 1).result["counterexample"]["explanation"]
    assert "Then a delete started and completed" in explanation
    assert "catching-up" in explanation


def test_a_retry_spans_a_snapshot_that_lacks_its_session(tmp_path):
    explanation = run(tmp_path, "no-sessions", 5).result["counterexample"]["explanation"]
    assert re.search(r"(v\d+)\1", explanation)  # the value has one append twice


def test_writes_overtake_a_snapshot_that_shares_its_data(tmp_path):
    # About seven seeds in eight hit the race. Which ones depends on the paths and the environment.
    runs = (
        run(tmp_path, "snapshot-race", 8, "-partition-clients", kept=100, seed=seed)
        for seed in range(1, 6)
    )
    assert any(each.result["verdict"] == "not-linearizable" for each in runs)


def test_the_correct_server_passes_without_a_crash_that_is_left_out_and_the_run_repeats(tmp_path):
    finished = run(tmp_path, "hashicorp", 2, "-kill", "-pause")
    finished.assert_passed()
    assert finished.result["bites"]["catching-up"] >= 1
    assert finished.result["restarts"] == 0
    plan = RunDirectory(finished.path).read_plan()
    assert not {"pause", "kill"} & {k for each in plan for k in effects_of(each)}
    logs = "".join(log.read_text() for log in finished.path.glob("logs/*.log"))
    assert logs.count("Installed remote snapshot") >= 2
    assert launch(prepare_replay(finished.path, {})).result["replay"] == "identical"


def test_a_trial_that_was_shrunk_to_its_first_steps_can_pass(tmp_path):
    kept = {"write": {}, "leave-behind": {}, "change": {"count": 5}}
    steps = tuple(Step(kind=kind, target=2, options=kept[kind], stays=True) for kind in kept)
    plan = (PlannedFault(kind="catching-up", start_s=2, length_s=0.1, steps=steps),)
    run(tmp_path, "hashicorp", 1, plan=plan).assert_passed()


def test_a_trial_without_steps_has_no_effect(tmp_path):
    plan = (PlannedFault(kind="catching-up", start_s=2, length_s=0.1, steps=()),)
    assert run(tmp_path, "hashicorp", 1, plan=plan).result["bites"]["catching-up"] == 0


def test_one_trial_crashes_a_follower_ever_further_into_its_snapshot_and_the_run_repeats(tmp_path):
    finished = run(tmp_path, "hashicorp", 1, drill="catching-up-crashes")
    finished.assert_passed()
    tried = [each for each in finished.result["crash_points"]["points"] if each["tried"]]
    assert len(tried) >= 5
    assert {each["tried"] for each in tried} == {1}
    assert any(each["point"].startswith("after `create snapshots/") for each in tried)
    assert launch(prepare_replay(finished.path, {})).result["replay"] == "identical"
