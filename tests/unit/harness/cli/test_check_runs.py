"""`gong check RUN` reports what the run found and the history cannot show."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest

from gong.harness.cli import main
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


@pytest.mark.parametrize(
    ("result", "start"),
    [
        ({"outcome": "passed", "verdict": "linearizable", "reason": None}, "linearizable ("),
        ({"verdict": "linearizable", "reason": "n1 exited"}, "The run FAILED: n1 exited\n"),
        ({"outcome": "failed", "verdict": "undecided", "reason": "stuck"}, "The run FAILED: stuck"),
        ({"verdict": "undecided", "reason": "too quiet"}, "The run was UNDECIDED: too quiet\n"),
        (
            {"outcome": "undecided", "verdict": "linearizable", "reason": "put stopped working"},
            "The run was UNDECIDED: put stopped working\n",
        ),
        ({"verdict": "not-linearizable", "consistency": "mdl"}, "The run FAILED: its check"),
        (None, "The outcome of the run is unknown"),
    ],
)
def test_the_outcome_of_the_run_comes_first(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], result: dict[str, Any] | None, start: str
) -> None:
    code, out = checked(capsys, run_directory(tmp_path, result))
    assert code == 0
    assert out.startswith(start)
