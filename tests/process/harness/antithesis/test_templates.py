"""Whole runs of test templates, whose commands are shell scripts."""

import json
import subprocess
import sys

import pytest

from gong.harness.virtual.supervisor import why_not
from gong.history import load
from tests.support.harness.images import write_image

pytestmark = pytest.mark.process

COMPOSE = """
services:
  server: {image: app, command: sleep 9999}
  client: {image: app, command: %s, volumes: [./main:/opt/antithesis/test/v1/main]}
"""
READY = """#!/bin/sh
echo '{"antithesis_setup": {"status": "complete"}}' > $ANTITHESIS_OUTPUT_DIR/sdk.jsonl
exec sleep 9999
"""
ASSERT = """#!/bin/sh
echo '{"antithesis_assert": {"assert_type": "'$1'", "message": "'$2'", "condition": '$3',
"hit": true, "must_hit": true}}' | tr '\\n' ' ' > $ANTITHESIS_OUTPUT_DIR/sdk.jsonl
echo > $ANTITHESIS_OUTPUT_DIR/sdk.jsonl
"""


@pytest.fixture
def run(tmp_path, image_cache):
    if problem := why_not():
        pytest.skip(problem)
    files = {"/usr/bin/ready": READY, "/usr/bin/assert": ASSERT}
    write_image(tmp_path / "images", "app", programs=("sh", "sleep", "tr"), files=files)

    def gong(*arguments, entry="ready", **scripts):
        if scripts:
            (tmp_path / "compose.yaml").write_text(COMPOSE % entry)
            (tmp_path / "main").mkdir()
            arguments = (
                "compose.yaml",
                "--images=images",
                "--seed=1",
                "--time-limit=9",
                *arguments,
            )
        for name, script in scripts.items():
            (tmp_path / "main" / name).write_text(f"#!/bin/sh\n{script}\n")
            (tmp_path / "main" / name).chmod(0o755)
        command = [sys.executable, "-m", "gong", "run", "--json", *arguments]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.stdout, done.stderr
        result = json.loads(done.stdout)
        return result, load(tmp_path / result["run"] / "history.jsonl")

    return gong


def test_a_command_that_a_fault_kills_is_no_failure_and_the_run_repeats(run):
    result, history = run(
        "--faults=kill:client",
        "--fault-interval=4",
        first_a=": > /prepared",
        parallel_driver_a="test -e /prepared && assert sometimes rare false && sleep 1.5",
        eventually_a="true",
        finally_a="false",
    )
    assert result["outcome"] == "undecided", result["reason"]
    assert result["unsatisfied"] == ["rare"]
    assert result["checks"]["the command main/finally_a"] == "skipped"
    assert result["reason"].startswith("the command main/finally_a did not")
    first, *drivers, last = history.operations
    assert (first.f, last.f) == ("main/first_a", "main/eventually_a")
    assert "killed with its container" in {each.error for each in drivers}
    assert run("--replay", result["run"])[0]["replay"] == "identical"


@pytest.mark.parametrize(("ending", "level"), [({}, "failure"), ({"finally_a": "true"}, "note")])
def test_a_driver_must_work_again_after_healing(run, ending, level):
    # Only the commands after the last one of the history have their assertions go to /dev/shm.
    driver = "case $ANTITHESIS_SDK_LOCAL_OUTPUT in /dev/shm/*) exit 3;; esac"
    result, _ = run("--faults=pause:server", parallel_driver_a=driver, **ending)
    found = [each["level"] for each in result["findings"] if each["kind"] == "no recovery"]
    assert found == [level]


def test_a_status_other_than_zero_fails_the_run_with_the_output(run):
    result, _ = run("--faults=none", serial_driver_a="sleep 1", finally_a="echo 3 rows; exit 7")
    assert result["outcome"] == "failed"
    explanation = result["counterexample"]["explanation"]
    assert "main/finally_a exited with status 7" in explanation
    assert "3 rows" in explanation


def test_a_broken_assertion_survives_other_processes_and_names_its_command(run):
    script = "echo checking; assert always sums false & assert always other true; wait"
    result, history = run("--faults=none", singleton_driver_a=script)
    assert result["outcome"] == "failed"
    assert '"sums" was false on client' in result["reason"]
    assert result["summary"][0].startswith('main/singleton_driver_a on client has broken "sums"')
    assert result["summary"][1] == "  checking"
    assert len(history.operations) == 1


def test_a_driver_that_outlasts_the_load_may_finish(run):
    result, _ = run("--faults=none", singleton_driver_a="sleep 40", eventually_a="true")
    assert result["outcome"] == "passed", result["reason"]


def test_a_command_that_hangs_without_a_fault_leaves_the_run_undecided(run):
    script = "test -e /started || { : > /started; sleep 9999; }"
    result, _ = run("--faults=none", parallel_driver_a=script, finally_a="true")
    assert (result["outcome"], result["findings"][0]["kind"]) == ("undecided", "hung run")


@pytest.mark.parametrize(
    ("end", "policy"), [("exit 3", ""), ("kill -SEGV $$$$", ", restart: always, init: true")]
)
def test_a_container_that_crashes_fails_the_run(run, end, policy):
    entry = f"[sh, -c, 'ready & test -e /again && wait; : > /again; sleep 5; {end}']{policy}"
    result, _ = run("--faults=none", entry=entry, parallel_driver_a="true")
    assert result["outcome"] == "failed"
    assert "server exited" in [each["kind"] for each in result["findings"]]


def test_no_fault_is_active_in_a_quiet_period(run):
    script = "sleep 1; $ANTITHESIS_STOP_FAULTS 5; sleep 5"
    arguments = ("--faults=pause:server", "--fault-interval=4", "--time-limit=14")
    result, history = run(*arguments, singleton_driver_a=script)
    assert result["outcome"] == "passed", result["reason"]
    names = [each.f for each in history.annotations]
    assert names[:4] == ["pause", "quiet", "resume", "pause"]
    quiet, resumed, paused = (each.time / 1e9 for each in history.annotations[1:4])
    assert resumed - quiet < 0.1
    assert paused - quiet >= 5


@pytest.mark.parametrize(
    ("entry", "driver", "reason"),
    [
        ("sleep 9999", "true", "no container reported setup_complete within 180 s"),
        ("ready", "sleep 9999", "no driver ran to its end: main/parallel_driver_a (gong killed it"),
    ],
)
def test_a_template_that_did_not_run_is_undecided(run, entry, driver, reason):
    result, _ = run("--faults=none", entry=entry, parallel_driver_a=driver)
    assert result["outcome"] == "undecided"
    assert reason in result["reason"]
