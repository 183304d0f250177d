"""Preparing a run from the options and the plan that another run stored."""

import json
import shlex

import pytest
from msgspec.structs import replace

from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.run.stored.directory import RunDirectory
from tests.support.harness.fake_run import FakeRun, run

GIVEN = {"faults": "kill,partition-one", "nodes": 3, "clients": 7, "time_limit_s": 40.0}


@pytest.fixture(autouse=True)
def no_namespaces(monkeypatch):
    monkeypatch.setattr("gong.harness.planning.faults.why_not", lambda: "not allowed")


@pytest.fixture
def stored(tmp_path):
    first = prepare(GIVEN | {"out": tmp_path})
    directory = RunDirectory.create(first.options)
    directory.write_plan(first.plan)
    return first, directory.path


def test_a_replay_has_the_stored_options_and_faults_and_keeps_their_lengths(stored):
    first, path = stored
    doubled = tuple(replace(fault, length_s=2 * fault.length_s) for fault in first.plan)
    RunDirectory(path).write_plan(doubled)
    again = prepare_replay(path, {})
    assert again.options == first.options
    assert again.plan == tuple(replace(fault, awaits_failover=False) for fault in doubled)


def test_given_options_replace_stored_ones(stored):
    first, path = stored
    again = prepare_replay(path, {"clients": 2, "time_limit_s": first.plan[0].end_s})
    assert (again.options.clients, again.options.seed) == (2, first.options.seed)
    assert [fault.seed for fault in again.plan] == [first.plan[0].seed]
    assert (again.options.faults, again.options.network) == (("kill",), "proxies")


def test_other_faults_get_a_new_plan(stored):
    assert {f.kind for f in prepare_replay(stored[1], {"faults": "pause"}).plan} == {"pause"}


def test_a_run_from_before_plans_is_repeated_at_its_interval(tmp_path):
    options = {"nemesis": ["pause"], "nemesis_interval_s": 5.0, "seed": 3, "out": "runs"}
    (tmp_path / "run.json").write_text(json.dumps({"options": options}))
    plan = prepare_replay(tmp_path, {}).plan
    assert [(f.start_s, f.length_s) for f in plan] == [(at, 2.5) for at in (2.5, 7.5, 12.5, 17.5)]


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"kind": "flood"}, "fault 1 of the plan, flood: expected one of kill-leader"),
        ({"kind": "lose"}, "fault 1 of the plan, lose: proxies cannot lose packets"),
        ({"target": 4}, "its target is node 4, but there are 3 nodes"),
        ({"length_s": -1}, r"plan.json: Expected `float` >= 0.0 - at `\$.faults\[0\].length_s`"),
    ],
)
def test_an_invalid_plan_is_refused(stored, change, said):
    fault = {"kind": "kill", "start_s": 1, "length_s": 1} | change
    (stored[1] / "plan.json").write_text(json.dumps({"faults": [fault]}))
    with pytest.raises(InputError, match=said):
        prepare_replay(stored[1], {})


def test_a_directory_without_a_run_is_refused(tmp_path):
    with pytest.raises(InputError, match="No such file or directory; expected a run directory"):
        prepare_replay(tmp_path, {})


@pytest.mark.slow
def test_a_failed_run_prints_the_command_that_repeats_it(monkeypatch, tmp_path):
    first, again = FakeRun(read_finally="v1"), FakeRun()
    result, _ = run(monkeypatch, first, "--nemesis", "all", "--out", tmp_path / "two words")
    label, *command = shlex.split(result.stdout.splitlines()[-2])
    assert [label, *command[:2]] == ["replay", "gong", "replay"]
    run(monkeypatch, again, "--replay", *command[2:])
    assert again.options == first.options
