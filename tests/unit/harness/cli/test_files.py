"""What a command reads and where it writes: pipes, directories, and files that must not be lost."""

import io
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from gong.harness.cli import ExitCode
from tests.support.command_line import Gong, caller
from tests.support.paths import TESTS

HISTORIES = TESTS / "data" / "histories"
GOOD = HISTORIES / "good" / "register-write-seen-early.jsonl"
BAD = HISTORIES / "bad" / "register-stale-read.jsonl"


@pytest.fixture
def gong(capfdbinary: pytest.CaptureFixture[bytes]) -> Gong:
    return caller(capfdbinary)


def pipe_in(monkeypatch: pytest.MonkeyPatch, data: bytes) -> None:
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(data)))


# reading


def test_a_dash_is_standard_input(gong: Gong, monkeypatch: pytest.MonkeyPatch) -> None:
    pipe_in(monkeypatch, BAD.read_bytes())
    result = gong("check", "--model", "register", "-")
    assert result.code == ExitCode.NOT_VALID
    assert "line 6" in result.out


def test_standard_input_is_read_once(gong: Gong) -> None:
    result = gong("check", "--model", "register", "-", "-")
    assert result.code == ExitCode.WRONG_INPUT
    assert "named twice" in result.err


def test_a_conversion_may_be_piped_into_a_check(
    gong: Gong, monkeypatch: pytest.MonkeyPatch
) -> None:
    pipe_in(monkeypatch, BAD.read_bytes())
    converted = gong("convert", "--to", "operations", "-", "-")
    assert converted.code == ExitCode.VALID
    pipe_in(monkeypatch, converted.out.encode())
    assert gong("check", "--model", "register", "-").code == ExitCode.NOT_VALID


@pytest.mark.process
@pytest.mark.parametrize(
    "command", ["cat %s | %s /dev/stdin", "%s <(gzip -c %s)", "%s /dev/stdin < %s"]
)
def test_pipes_of_a_shell_are_read(command: str) -> None:
    check = f"{sys.executable} -m gong check --model register"
    given = (BAD, check) if command.startswith("cat") else (check, BAD)
    result = subprocess.run(["bash", "-c", command % given], capture_output=True, check=False)
    assert result.returncode == ExitCode.NOT_VALID, result.stderr


@pytest.mark.parametrize("name", ["history.jsonl", "history.edn"])
def test_the_directory_of_a_run_stands_for_its_history(
    gong: Gong, tmp_path: Path, name: str
) -> None:
    gong("convert", BAD, tmp_path / name)
    assert gong("check", "--model", "register", tmp_path).code == ExitCode.NOT_VALID


def test_any_other_directory_is_refused_by_name(gong: Gong, tmp_path: Path) -> None:
    result = gong("check", "--model", "register", tmp_path)
    assert result.code == ExitCode.WRONG_INPUT
    assert f"'{tmp_path}' is a directory without history.jsonl" in result.err


def test_a_bad_file_costs_the_others_nothing(gong: Gong, tmp_path: Path) -> None:
    broken = tmp_path / "broken.jsonl"
    broken.write_text('{"type": 7}\n')
    result = gong("check", "--model", "register", GOOD, broken, BAD)
    assert result.code == ExitCode.WRONG_INPUT
    assert f"{GOOD}: linearizable" in result.out
    assert f"{BAD}: NOT linearizable" in result.out
    assert f"gong: {broken}:1: " in result.err
    result = gong("check", "--model", "register", "--json", GOOD, broken, BAD)
    assert result.code == ExitCode.WRONG_INPUT
    files = json.loads(result.out)["files"]
    assert [entry["verdict"] for entry in files] == ["linearizable", None, "not-linearizable"]
    assert str(broken) in files[1]["error"]


@pytest.mark.parametrize(
    ("initial", "words"),
    [("[" * 5000 + "]" * 5000, "too deeply"), ("1" * 5000, "out of range"), ("NaN", "malformed")],
    ids=["deep", "long", "nan"],
)
def test_an_initial_state_is_held_to_the_rules_of_values(
    gong: Gong, initial: str, words: str
) -> None:
    result = gong("check", "--model", "register", "--initial", initial, GOOD)
    assert result.code == ExitCode.WRONG_INPUT
    assert words in result.err
    assert len(result.err) < 300


def test_an_initial_state_that_the_model_cannot_have_is_refused(gong: Gong) -> None:
    result = gong("check", "--model", "counter", "--initial", '"x"', GOOD)
    assert result.code == ExitCode.WRONG_INPUT
    assert "the initial value of counter must be a finite number" in result.err


# writing


def other_names(history: Path) -> dict[str, Path]:
    """The same file under names that look like others."""
    folder = history.parent
    (folder / "link.json").symlink_to(history.name)
    (folder / "hard.json").hardlink_to(history)
    (folder / "side").mkdir()
    return {
        "itself": history,
        "a link": folder / "link.json",
        "a hard link": folder / "hard.json",
        "another spelling": Path(f"{folder}/side/../{history.name}"),
    }


@pytest.mark.parametrize("which", ["itself", "a link", "a hard link", "another spelling"])
@pytest.mark.parametrize("option", ["--html", "--certificate"])
def test_a_history_is_never_written_over(
    gong: Gong, tmp_path: Path, which: str, option: str
) -> None:
    history = tmp_path / "h.jsonl"
    history.write_bytes(BAD.read_bytes())
    name = other_names(history)[which]
    result = gong("check", "--model", "register", option, name, history)
    assert result.code == ExitCode.WRONG_INPUT
    assert f"{option} {name} would overwrite {history}" in result.err
    assert history.read_bytes() == BAD.read_bytes()


@pytest.mark.parametrize("which", ["a link", "a hard link", "another spelling"])
def test_a_conversion_does_not_hit_its_source_by_accident(
    gong: Gong, tmp_path: Path, which: str
) -> None:
    history = tmp_path / "h.jsonl"
    history.write_bytes(BAD.read_bytes())
    result = gong("convert", "--to", "operations", history, other_names(history)[which])
    assert result.code == ExitCode.WRONG_INPUT
    assert history.read_bytes() == BAD.read_bytes()


def test_a_redirected_history_is_never_written_over(tmp_path: Path, gong: Gong) -> None:
    history = tmp_path / "h.jsonl"
    history.write_bytes(BAD.read_bytes())
    kept = os.dup(0)
    try:
        with history.open("rb") as file:
            os.dup2(file.fileno(), 0)
        for name in ("-", "/dev/stdin"):
            result = gong("check", "--model", "register", "--html", history, name)
            assert result.code == ExitCode.WRONG_INPUT
            assert "would overwrite" in result.err
    finally:
        os.dup2(kept, 0)
        os.close(kept)
    assert history.read_bytes() == BAD.read_bytes()


def test_report_and_certificate_are_two_files(gong: Gong, tmp_path: Path) -> None:
    one, same = tmp_path / "x", f"{tmp_path}/../{tmp_path.name}/x"
    result = gong("check", "--model", "register", "--html", one, "--certificate", same, BAD)
    assert result.code == ExitCode.WRONG_INPUT
    assert f"--html {one} would overwrite --certificate" in result.err
    assert not one.exists()


def test_a_dash_is_rejected_as_a_report_name(gong: Gong) -> None:
    result = gong("check", "--model", "register", "--html", "-", BAD)
    assert result.code == ExitCode.WRONG_INPUT
    assert "such as /dev/stdout" in result.err


def test_the_verdict_is_printed_before_writing_the_report_fails(gong: Gong) -> None:
    result = gong("check", "--model", "register", "--html", "/proc/report.html", BAD)
    assert result.code == ExitCode.WRONG_INPUT
    assert result.out.startswith("NOT linearizable")


def test_devices_are_written_to_and_stay(gong: Gong) -> None:
    result = gong(
        "check", "--model", "register", "--html", "/dev/null", "--certificate", "/dev/null", BAD
    )
    assert result.code == ExitCode.NOT_VALID
    assert not Path("/dev/null").is_file()


@pytest.mark.parametrize("option", ["--html", "--certificate"])
def test_a_detour_over_a_directory_that_is_not_there_does_not_hide_a_file(
    gong: Gong, tmp_path: Path, option: str
) -> None:
    history = tmp_path / "history.jsonl"
    history.write_bytes(GOOD.read_bytes())
    detour = f"{tmp_path}/nowhere/../history.jsonl"
    result = gong("check", "--model", "register", history, option, detour)
    assert result.code == ExitCode.WRONG_INPUT
    assert "would overwrite" in result.err
    assert history.read_bytes() == GOOD.read_bytes()
