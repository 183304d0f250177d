"""`gong check` says what a pass covered, and how far a violation reaches."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from gong.checker import check, find_model, lint
from gong.checker.follow_up import other_keys
from gong.history import History, load
from tests.support.command_line import Gong, caller

Line = dict[str, Any]


@pytest.fixture
def gong(capsys: pytest.CaptureFixture[str]) -> Gong:
    return caller(capsys)


def op(process: int, f: str, value: object = None, end: str = "ok", **fields: object) -> list[Line]:
    asked = None if f == "read" else value
    common = {"process": process, "f": f, **fields}
    return [{"type": "invoke", "value": asked, **common}, {"type": end, "value": value, **common}]


def fault(f: str) -> list[Line]:
    return [{"type": "info", "process": "nemesis", "f": f}]


def saved(path: Path, *parts: list[Line], timed: bool = True) -> Path:
    lines = [line for part in parts for line in part]
    lines = [{**line, "time": 10 * n} if timed else line for n, line in enumerate(lines)]
    file = path / "history.jsonl"
    file.write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    return file


def notes_of(gong: Gong, file: Path, model: str = "register") -> str:
    result = gong("check", file, "--model", model, "--json", "--known-failure", "no result")
    assert (result.code, json.loads(result.out)["warnings"]) == (0, [])
    notes = json.loads(result.out)["notes"]
    return "\n".join(note for note in notes if not note.startswith("Not checked"))


@pytest.mark.medium
@pytest.mark.parametrize("engine", ["auto", "reference"])
@pytest.mark.parametrize("consistency", ["linearizable", "sequential"])
@pytest.mark.parametrize(("read", "valid"), [(1, True), (9, False)])
def test_outcomes_are_counted_by_every_engine(
    gong: Gong, tmp_path: Path, *, engine: str, consistency: str, read: int, valid: bool
) -> None:
    failed = op(1, "write", 2, "fail") + op(1, "write", 3, "fail")
    file = saved(
        tmp_path, op(0, "write", 1), failed, op(2, "write", 4, "info"), op(0, "read", read)
    )
    arguments = "check", file, "--model", "register", "--engine", engine
    found = json.loads(gong(*arguments, "--consistency", consistency, "--json").out)
    assert [found[name] for name in ("valid", "ok", "fail", "info")] == [valid, 2, 2, 1]
    assert "(5 operations: 2 ok, 2 failed, 1 unknown; " in gong(*arguments).out


def test_an_undecided_history_is_counted_too(gong: Gong, tmp_path: Path) -> None:
    file = saved(tmp_path, op(0, "write", 1, "fail"))
    found = json.loads(gong("check", file, "--model", "register", "--json").out)
    assert [found[name] for name in ("valid", "ok", "fail", "info")] == [None, 0, 1, 0]


def test_a_pass_of_mostly_failed_operations_has_a_note(gong: Gong, tmp_path: Path) -> None:
    good, bad = op(0, "write", 1) + op(0, "read", 1), op(1, "write", 2, "fail")
    assert notes_of(gong, saved(tmp_path, good, bad, bad)) == ""
    assert "(3 failed out of 5)" in notes_of(gong, saved(tmp_path, good, bad, bad, bad))


@pytest.mark.parametrize("end", ["fail", "info"])
def test_a_pass_without_a_successful_read_has_a_note(gong: Gong, tmp_path: Path, end: str) -> None:
    file = saved(tmp_path, op(0, "write", 1), op(0, "write", 2), op(1, "read", None, end))
    assert notes_of(gong, file).startswith("no read succeeded")


@pytest.mark.parametrize("timed", [True, False])
def test_a_fault_without_a_success_has_a_note(gong: Gong, tmp_path: Path, *, timed: bool) -> None:
    file = saved(
        tmp_path,
        op(0, "write", 1),
        fault("start-partition") + op(0, "write", 2, "fail") + fault("stop-partition"),
        fault("pause") + op(0, "read", 1) + fault("resume"),
        op(0, "read", 1),
        timed=timed,
    )
    (warning,) = notes_of(gong, file).splitlines()
    assert warning.startswith('no operation succeeded during the fault "partition"')


@pytest.mark.parametrize("name", ["[:{role} :{f}]", "[:{f} :{role}]"])
def test_faults_with_a_role_are_recognized(gong: Gong, tmp_path: Path, name: str) -> None:
    def nemesis(role: str, f: str) -> str:
        head = f":nemesis\t:info\t{name.format(role=role, f=f)}"
        return f"{head}\tnil\n{head}\t:done\n"

    def write(end: str) -> str:
        return f"0\t:invoke\t:write\t1\n0\t:{end}\t:write\t1\n"

    def warnings(resumed: str) -> str:
        file = tmp_path / "history.txt"
        during = nemesis("db", "pause") + write("fail") + nemesis(resumed, "resume")
        file.write_text(write("ok") + during + write("ok"))
        return notes_of(gong, file)

    assert 'no operation succeeded during the fault "pause"' in warnings("db")
    # db is still paused when the last write succeeds, so the only warning is about the healing.
    assert re.fullmatch("these healings ended nothing: .* matched no fault once", warnings("proxy"))


def test_lint_takes_a_list_of_operations_as_check_does(tmp_path: Path) -> None:
    file = saved(tmp_path, op(0, "write", 1), op(0, "write", 2), op(1, "read", None, "fail"))
    operations, model = list(load(file).operations), find_model("register")
    (warning,) = lint(operations, model, check(operations, model))
    assert "no read succeeded" in warning


@pytest.mark.parametrize("has_columns", [True, False])
@pytest.mark.parametrize(
    ("turns", "fields", "is_warned"),
    [
        ((0, 1), {}, True),
        ((0, 0, 0, 1, 1, 0), {}, True),
        ((0, 0, 1, 1), {}, False),
        ((0, 1), {"session": 7}, False),
    ],
)
def test_a_release_by_another_process_has_a_note(
    tmp_path: Path, *, turns: tuple[int, ...], fields: Line, is_warned: bool, has_columns: bool
) -> None:
    parts = [op(p, ("acquire", "release")[n % 2], **fields) for n, p in enumerate(turns)]
    history, model = load(saved(tmp_path, *parts)), find_model("mutex")
    if not has_columns:
        history = History(operations=list(history.operations))
    warnings = lint(history, model, check(history, model))
    assert ["`session`" in warning for warning in warnings] == [True] * is_warned


def stale_keys(path: Path) -> Path:
    """Five keys, of which three have a stale read."""
    return saved(
        path,
        *(
            op(0, "write", 1, key=k) + op(0, "write", 2, key=k) + op(1, "read", read, key=k)
            for k, read in enumerate([2, 1, 1, 2, 1])
        ),
    )


@pytest.mark.medium
@pytest.mark.parametrize("rounds", [0, 1, 16])
def test_keys_with_violations_are_counted(
    gong: Gong, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, rounds: int
) -> None:
    monkeypatch.setattr(other_keys, "_ROUNDS_MAX", rounds)
    arguments = "check", stale_keys(tmp_path), "--model", "register"
    assert "3 of 5 keys have violations." in gong(*arguments).out
    assert json.loads(gong(*arguments, "--json").out)["violated_keys"] == {
        "count": 3,
        "unchecked": 0,
    }


def test_keys_that_were_not_checked_are_not_counted_as_valid(
    gong: Gong, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(other_keys, "ALLOWED_WORK", -1)
    monkeypatch.setattr(other_keys, "_PER_OPERATION", -1)
    result = gong("check", stale_keys(tmp_path), "--model", "register")
    assert "At least 1 of 5 keys has a violation; 4 could not be checked" in result.out


def test_a_long_counterexample_is_shortened_in_the_terminal_only(
    gong: Gong, tmp_path: Path
) -> None:
    (tmp_path / "ticket_model.py").write_text(
        "import gong\n"
        "class Tickets(gong.Model):\n"
        "    name, initial = 'tickets', 0\n"
        "    def step(self, state, action):\n"
        "        ticket = state % 100\n"  # no result shows the whole state, so all calls matter
        "        return state + 1 if action.output in (ticket, gong.UNKNOWN) else gong.ILLEGAL\n"
    )
    file = saved(tmp_path, *(op(0, "take", n) for n in [*range(14), 3]))
    arguments = "check", file, "--model", tmp_path / "ticket_model.py"
    # The steps name operations 0 to 3 and 14; these are the closest others to 14.
    others = "line 19, line 21, line 23, line 25, line 27, and 5 more"
    assert f"Other operations involved: {others}" in gong(*arguments).out
    assert len(json.loads(gong(*arguments, "--json").out)["counterexample"]["operations"]) == 15


def test_no_operations_are_listed_if_the_steps_name_them_all(gong: Gong, tmp_path: Path) -> None:
    file = saved(tmp_path, op(0, "write", 1), op(0, "write", 2), op(0, "read", 1))
    out = gong("check", file, "--model", "register").out
    assert "3. Then a read" in out
    assert "involved" not in out


def test_adds_that_are_not_steps_are_counted(gong: Gong, tmp_path: Path) -> None:
    file = saved(tmp_path, op(0, "add", 1) * 400, op(0, "read", 399))
    out = gong("check", file, "--model", "counter").out
    assert "These adds are step 1 and 399 that started before it." in out


def test_a_suggested_key_field_is_quoted_for_the_shell(gong: Gong, tmp_path: Path) -> None:
    old, new = ({"key": "k", "life cycle": n} for n in (1, 2))
    writes = op(0, "write", 1, **old) + op(0, "write", 2, **new)
    file = saved(tmp_path, writes, op(0, "read", 1, **old), op(0, "read", 2, **new))
    result = gong("check", file, "--model", "register")
    assert "--key-fields 'key,life cycle'" in result.out + result.err


def test_failures_that_are_observations_count_as_successes(gong: Gong, tmp_path: Path) -> None:
    empty = op(0, "Dequeue", None, "fail", error="empty")
    result = gong("check", saved(tmp_path, empty, empty), "--model", "fifo-queue")
    assert "2 ok, 0 failed" in result.out
    assert not result.err


def test_a_failure_that_may_be_an_observation_is_a_doubt(gong: Gong, tmp_path: Path) -> None:
    file = saved(tmp_path, op(0, "write", 1), op(0, "read", None, "fail", error="not found"))
    found = json.loads(gong("check", file, "--model", "register", "--json").out)
    assert (found["valid"], found["outcome"]) == (True, "undecided")
    assert [each["name"] for each in found["doubts"]] == ["not found", "no result"]
