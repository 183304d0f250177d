"""`gong check RUN` reports what the run found and the history cannot show."""

import json
import shutil
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from gong.harness.cli import main
from gong.history import Recorder
from tests.support.command_line import caller
from tests.support.paths import TESTS

GOOD = TESTS / "data" / "histories" / "good" / "register-write-seen-early.jsonl"
BROKEN = {
    "outcome": "failed",
    "verdict": "invalid",
    "consistency": "valid",
    "counterexample": {"anomaly": "broken invariant short", "explanation": "A list is too long."},
}


def run_directory(path: Path, result: dict[str, Any] | None) -> str:
    path.mkdir(exist_ok=True)
    shutil.copy(GOOD, path / "history.jsonl")
    (path / "run.json").write_text("{}")
    if result is not None:
        (path / "result.json").write_text(json.dumps(result))
    return str(path)


def checked(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[object, str]:
    with pytest.raises(SystemExit) as left:
        main(["check", "--model", "register", *arguments])
    return left.value.code, capsys.readouterr().out


def test_a_broken_invariant_fails(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run = run_directory(tmp_path, BROKEN)
    code, out = checked(capsys, run)
    assert code == 1
    assert out.startswith("The run FAILED, because it broke an invariant")
    assert "A list is too long." in out
    assert json.loads(checked(capsys, run, "--json")[1])["valid"] is False
    assert checked(capsys, str(GOOD), run)[0] == 1
    assert checked(capsys, f"{run}/history.jsonl")[0] == 0


def test_a_violation_that_the_run_has_accepted_is_named_as_such(tmp_path, capsys):
    known = [{"declaration": "stale read", "anomaly": "stale read"}]
    run = run_directory(tmp_path, {"outcome": "passed", "reason": None, "known_failures": known})
    (tmp_path / "history.jsonl").unlink()
    with Recorder(tmp_path / "history.jsonl", count().__next__) as recorder:
        for f, value in ("write", 1), ("write", 2), ("read", 1), ("read", 2):
            recorder.ok(recorder.invoke(0, f, value if f == "write" else None), value)
    code, out = checked(capsys, run)
    assert code == 1
    assert "The run passed, because its test accepts these failures: stale read." in out
    assert checked(capsys, run, "--known-failure", "stale read")[0] == 0


def result_with(outcome: str, *findings: tuple[str, str], **more: object) -> dict[str, Any]:
    found = [{"level": level, "kind": kind, "text": kind} for level, kind in findings]
    return {"outcome": outcome, "reason": findings[0][1], "findings": found, **more}


STUCK = result_with("failed", ("failure", "stuck"), verdict="linearizable")
VIOLATION = ("violation", "violation")
STALE = {
    "verdict": "not-linearizable",
    "consistency": "mdl",
    "counterexample": {"anomaly": "stale read", "explanation": "It was late."},
}


@pytest.mark.parametrize(
    ("result", "code", "start"),
    [
        ({"outcome": "passed", "verdict": "linearizable", "reason": None}, 0, "linearizable ("),
        (STUCK, 1, "The run FAILED: stuck\n"),
        (result_with("failed", ("failure", "lost data")), 1, "The run FAILED: lost data"),
        (result_with("undecided", ("incomplete", "cut short")), 2, "The run was UNDECIDED: cut"),
        (result_with("undecided", ("suspect", "unexplained reply")), 2, "The run was UNDECIDED"),
        (None, 2, "The outcome of the run is unknown"),
        ({"outcome": 7}, 2, "The outcome of the run is unknown"),
        # The new check replaces the old one, and nothing else.
        (result_with("undecided", ("inconclusive", "not checked")), 0, "The run was UNDECIDED"),
        (result_with("failed", VIOLATION, **STALE), 0, "The run FAILED: its check"),
        (
            result_with("failed", VIOLATION, ("inconclusive", "too quiet"), **STALE),
            0,
            "The run FAILED: its check",
        ),
        (result_with("failed", VIOLATION, ("failure", "crash"), **STALE), 1, "The run FAILED: cr"),
        # The first releases stored no findings.
        ({"verdict": "linearizable", "reason": "n1 exited"}, 1, "The run FAILED: n1 exited\n"),
        ({"verdict": "undecided", "reason": "too quiet"}, 2, "The run was UNDECIDED: too quiet\n"),
    ],
)
def test_what_the_history_cannot_show_still_counts(tmp_path, capsys, result, code, start):
    run = run_directory(tmp_path, result)
    status, out = checked(capsys, run)
    assert (status, out[: len(start)]) == (code, start)
    found = json.loads(checked(capsys, run, "--json")[1])
    assert (found["outcome"], found["valid"]) == (("passed", "failed", "undecided")[code], True)
    assert checked(capsys, f"{run}/history.jsonl")[0] == 0


def test_a_guessed_model_does_not_refute_the_violation_of_a_run(tmp_path, capsys):
    run = run_directory(tmp_path, result_with("failed", VIOLATION, **STALE))
    with Recorder(tmp_path / "new.jsonl") as recorder:  # its header names no model
        recorder.ok(recorder.invoke(0, "write", 1), 1)
        recorder.ok(recorder.invoke(0, "read", None), 1)
    (tmp_path / "new.jsonl").replace(tmp_path / "history.jsonl")
    assert (caller(capsys)("check", run).code, checked(capsys, run)[0]) == (1, 0)


def test_a_folder_with_a_failed_run_fails(tmp_path, capsys):
    run_directory(tmp_path / "a", {"outcome": "passed"})
    run_directory(tmp_path / "b", STUCK)
    code, out = checked(capsys, str(tmp_path), "--html", str(tmp_path / "index.html"))
    assert (code, "2 runs: 1 not valid, 1 valid" in out) == (1, True)
    assert "stuck" in (tmp_path / "index.html").read_text()
