"""`gong judge` repeats the verdict of a stored run from its directory."""

import json
import os
import re
import shutil
from pathlib import Path

import msgspec
import pytest

from gong.harness.faults.obstacle import Obstacle
from gong.harness.formatting.secret_values import Secrets
from gong.harness.run import verdicts
from gong.harness.run.observations import Observed, Probed, Unserved
from gong.harness.run.stored import observations
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.workloads import Request
from tests.compatibility.samples import STORED, unpack
from tests.golden.record_runs import ARCHIVES, PROJECT
from tests.support.command_line import caller
from tests.support.harness import fake_run
from tests.support.harness.prepared import observed_with

SECRET = "hunter2-abc123"


@pytest.fixture
def gong(capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return caller(capsys)


def perform(monkeypatch, **changes):
    done, _ = fake_run.run(monkeypatch, fake_run.FakeRun(**changes), "--json")
    return json.loads(done.stdout)


def files_in(folder):
    return {p: (p.stat().st_mtime_ns, p.is_file() and p.read_bytes()) for p in folder.rglob("*")}


@pytest.mark.medium
@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({}, 0),
        ({"read_finally": "v1"}, 1),
        ({"observed": observed_with(problem="interrupted by SIGINT")}, 2),
        ({"observed": observed_with(faults_skipped={"kill": Obstacle("no", needs_time=True)})}, 0),
    ],
)
def test_a_moved_run_gets_its_result_again_and_no_file_changes(gong, monkeypatch, changes, code):
    first = perform(monkeypatch, **changes)
    moved = Path(first["run"]).rename("moved")
    before = files_in(moved)
    done = gong("judge", moved, "--json")
    assert done.code == code
    places = {"run": "moved", "replay": "gong replay moved"}
    places["next"] = first["next"] and "gong shrink moved"
    assert json.loads(done.out) | {"checking_s": 0} == first | places | {"checking_s": 0}
    assert files_in(moved) == before


def test_the_summary_names_the_run_and_not_the_link(gong, monkeypatch):
    first = perform(monkeypatch, read_finally="v1")
    out = gong("judge", "runs/latest").out
    assert out.startswith("NOT LINEARIZABLE")
    assert f"gong replay {first['run']}" in out
    assert f"{first['run']}/report.html" in out
    assert "report.html" not in gong("judge", "runs/latest", "--max-unavailable", "9").out


def test_nothing_is_lost_if_gong_dies_while_it_judges(gong, monkeypatch):
    class Killed(BaseException):
        pass

    def die(*_):
        raise Killed

    with monkeypatch.context() as patch, pytest.raises(Killed):  # noqa: PT012
        patch.setattr(verdicts, "check_run", die)
        perform(patch, observed=observed_with(stuck="n2 is silent"))
    assert not Path("runs/latest/result.json").exists()
    done = gong("judge", "runs/latest")
    assert (done.code, done.out.splitlines()[0]) == (1, "FAILED: stuck: n2 is silent")
    assert "report.html" not in done.out


@pytest.mark.slow
def test_other_limits_need_no_new_run(gong, monkeypatch, tmp_path):
    unpack(ARCHIVES / "etcd-kill-leader.tar.xz", tmp_path / "etcd")
    assert gong("judge", "etcd").code == 0
    done = gong("judge", "etcd", "--max-unavailable", "0.5")
    assert (done.code, "--max-unavailable allows 0.5 s" in done.out) == (1, True)
    assert gong("judge", "etcd", "--max-unavailable", "-1").code == 254

    unpack(ARCHIVES / "stack.tar.xz", tmp_path / "stack")
    monkeypatch.chdir(PROJECT)
    path = tmp_path / "stack/run.json"
    stored = json.loads(path.read_text())
    stored["options"]["check_time_limit_s"] = 1e-9
    path.write_text(json.dumps(stored))
    monkeypatch.setattr("gong.harness.run.checks.invariants.Thread.start", lambda _: None)
    done = gong("judge", path.parent)
    assert (done.code, "reached the time limit" in done.out) == (2, True)
    assert done.out.endswith(f"gong judge {path.parent} --check-time-limit 1m\n")
    monkeypatch.undo()
    monkeypatch.chdir(PROJECT)
    done = gong("judge", path.parent, "--check-time-limit", "1m")
    assert done.code == 0
    assert f"will run the Python file {PROJECT / 'orders.py'}" in done.err


@pytest.mark.medium
@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda text: text[:100], "truncated"),
        (lambda text: text.replace('"observations": 2', '"observations": 3'), "its format is 3"),
        (lambda text: text.replace('"healing"', '"other"'), "the field healing is missing"),
        (lambda text: text.replace('"stuck": null', '"stuck": 3'), "at `$.healing.stuck`"),
        (lambda text: text.replace('"missed": {}', '"missed": {"a": 1}'), "at `$.faults.missed"),
    ],
)
def test_a_damaged_file_gets_one_message(gong, monkeypatch, damage, message):
    path = Path(perform(monkeypatch)["run"], "observations.json")
    path.write_text(damage(path.read_text()))
    done = gong("judge", path.parent)
    [line] = done.err.splitlines()
    assert (done.code, done.out) == (254, "")
    assert str(path) in line
    assert message in line


@pytest.mark.parametrize("name", ["history.jsonl", "run.json"])
def test_a_missing_file_gets_one_message(gong, monkeypatch, name):
    Path(perform(monkeypatch)["run"], name).unlink()
    done = gong("judge", "runs/latest")
    [line] = done.err.splitlines()
    assert (done.code, name in line) == (254, True)


def test_a_run_of_an_older_version_is_sent_to_gong_check(gong, tmp_path):
    unpack(STORED / "0.9.0/run.tar.xz", tmp_path)
    [run] = Path("runs").iterdir()
    done = gong("judge", run)
    [line] = done.err.splitlines()
    assert (done.code, f"`gong check {run}`" in line) == (254, True)
    assert gong("check", run).code == 0


def test_a_run_of_a_pytest_fixture_is_sent_to_gong_check(gong, monkeypatch):
    path = Path(perform(monkeypatch)["run"], "run.json")
    stored = json.loads(path.read_text())
    stored["options"]["test"] = "<pytest>"
    path.write_text(json.dumps(stored))
    done = gong("judge", path.parent)
    [line] = done.err.splitlines()
    assert (done.code, f"`gong check {path.parent}`" in line) == (254, True)


def test_the_file_has_no_secret_but_the_first_judge_sees_the_real_text(tmp_path):
    request = Request("put", SECRET, {"state": SECRET})
    observed = observed_with(
        stuck=f"the password {SECRET} is wrong",
        tracebacks={f"Denied: {SECRET}": f"login({SECRET!r})"},
        unserved=(
            Unserved("broken", "put", "n1", 3, SECRET, 1.0, keys=(SECRET,), requests=(request,)),
        ),
        probed=Probed(writes=[request]),
    )
    directory = RunDirectory(tmp_path)
    judged = observations.store(directory, observed, Secrets([SECRET, "broken"]))
    assert judged.healing.stuck == observed.healing.stuck
    assert judged.healing.probed.writes == [request]
    assert SECRET not in directory.observations.read_text()
    assert observations.read(directory).healing.unserved[0].state == "broken"


def test_the_remarks_of_the_first_format_become_findings(gong, monkeypatch):
    path = Path(perform(monkeypatch)["run"], "observations.json")
    remarks = {"problem": None, "earlier_crashes": ["n1 crashed"], "notes": ["A cut lost 3 bytes."]}
    old = json.loads(path.read_text()) | {"observations": 1, "remarks": remarks}
    path.write_text(json.dumps(old))
    result = json.loads(gong("judge", path.parent, "--json").out)
    assert (result["outcome"], result["reason"]) == ("undecided", "n1 crashed")
    assert "A cut lost 3 bytes." in result["notes"]


def test_every_field_of_the_observations_can_be_decoded():
    """A field with a type such as `object` would fail only in the rare run that fills it."""
    described = repr(msgspec.inspect.type_info(Observed))
    assert set(re.findall(r"CustomType\(cls=<class '[\w.]*?(\w+)'>", described)) == {"Obstacle"}


def test_masks_that_change_the_verdict_leave_it_undecided(gong, monkeypatch):
    history = Path(perform(monkeypatch)["run"], "history.jsonl")
    header, *events, last = history.read_text().splitlines()
    lines = [json.dumps(json.loads(header) | {"masked": 1}), *events, last.replace("v2", "**1**")]
    history.write_text("\n".join(lines) + "\n")
    done = gong("judge", history.parent)
    assert (done.code, "masks in place of secrets" in done.out) == (2, True)


def test_a_reached_limit_is_not_blamed_on_masks(gong, monkeypatch):
    history = Path(perform(monkeypatch, read_finally="v1")["run"], "history.jsonl")
    header, *events = history.read_text().splitlines()
    lines = [json.dumps(json.loads(header) | {"masked": 1}), *events]
    history.write_text("\n".join(lines) + "\n")
    done = gong("judge", history.parent, "--check-time-limit", "1e-9")
    assert (done.code, "time limit" in done.out, "masks" in done.out) == (2, True, False)


@pytest.mark.slow
def test_the_test_is_found_beside_a_run_that_has_moved_with_it(gong, tmp_path):
    project = shutil.copytree(PROJECT, tmp_path / "copy")
    unpack(ARCHIVES / "mistake.tar.xz", project / "runs/first")
    done = gong("judge", "copy/runs/first")
    assert (done.code, "has no `return`" in done.out) == (2, True)
    assert os.path.samefile(".", tmp_path)  # noqa: PTH121


@pytest.mark.medium
@pytest.mark.parametrize("has_count", [True, False])
@pytest.mark.parametrize("lines", [0, 1, -2, -1])
def test_a_history_that_has_lost_lines_is_refused(gong, monkeypatch, lines, has_count):
    run = RunDirectory(Path(perform(monkeypatch, read_finally="v1")["run"]))
    if has_count:
        (run.path / "result.json").unlink()
    else:
        stored = json.loads(run.observations.read_text())
        del stored["history_lines"]
        run.observations.write_text(json.dumps(stored))
    assert gong("judge", run.path).code == 1
    run.history.write_bytes(b"".join(run.history.read_bytes().splitlines(True)[:lines]))
    done = gong("judge", run.path)
    assert (done.code, "copy the whole file again" in done.err) == (254, True)
