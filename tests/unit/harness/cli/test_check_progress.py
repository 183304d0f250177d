"""`gong check` shows its progress, then its verdict, and then the explanation."""

import json
import queue

import pytest

import gong
from benchmarks.custom_models import plain_histories, plain_models
from gong.checker import pipeline
from gong.checker.budget import WORK_PER_S
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.shrink import explaining
from gong.checker.models.source import tracing
from gong.checker.stages import confirmation, doubts, explanation
from gong.checker.support import progress
from gong.harness.cli import check as check_command, check_progress, file_check
from tests.support.checker.turns import hold_back_exhaustive_search
from tests.support.command_line import caller
from tests.support.strategies import operation


@pytest.mark.medium
@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_a_suspicion_goes_to_a_redirected_stderr_once(capsys, monkeypatch, tmp_path):
    hold_back_exhaustive_search(monkeypatch, turns=50, then_stops=True)
    monkeypatch.setattr(tracing, "_PATHS_MAX", 0)  # so there is no proof
    monkeypatch.setattr(progress, "_FIRST_WAIT_S", 0.0)
    history = [
        operation(0, "add", "a", None, call=0, return_=2),
        operation(1, "add", "b", None, call=1, return_=3),
        operation(2, "read", None, ["a"], call=4, return_=5),
    ]
    plain_histories.write(history, path := tmp_path / "stale.jsonl")
    model = f"{plain_models.__file__}:Versions"
    result = caller(capsys)("check", str(path), "--model", model, "--json")
    assert json.loads(result.out)["suspected"]
    heading = f"{path}: still checking. What follows is not proved yet.\n  Suspected violation: "
    assert result.err.count(heading) == 1


def test_only_lasting_suspicions_are_shown_and_ever_more_rarely(monkeypatch):
    shown = []
    with progress.showing_suspicions(shown.append):
        for now, index in enumerate([1] * 3 + [2] * 9 + [3] * 6 + [4] * 7):
            monkeypatch.setattr(progress, "monotonic", lambda now=now: now)
            progress.suspect(index, f"{index} at {now}")
    assert shown == ["2 at 6", "4 at 24"]


class Cell:
    def __init__(self):
        self.values = {}

    def write(self, value):
        self.values["only"] = value

    def read(self):
        return self.values.get("only")


CELL = f"{__name__}:Cell"


@pytest.fixture
def stale(tmp_path):
    history = [
        operation(0, "write", 1, None, call=0, return_=1),
        operation(1, "write", 2, None, call=2, return_=3),
        operation(2, "read", None, 1, call=4, return_=5),
    ]
    plain_histories.write(history, path := tmp_path / "stale.jsonl")
    return path


def before(monkeypatch, module, name, action):
    """Perform `action` whenever a stage begins."""
    stage = getattr(module, name)

    def preceded(*arguments, **named):
        action()
        return stage(*arguments, **named)

    monkeypatch.setattr(module, name, preceded)


def press_ctrl_c():
    raise KeyboardInterrupt


@pytest.mark.parametrize("model", ["register", CELL])
def test_the_verdict_is_printed_once_and_before_shrinking(capsys, monkeypatch, stale, model):
    early = []
    before(monkeypatch, explanation, "shrink", lambda: early.append(capsys.readouterr().out))
    result = caller(capsys)("check", stale, "--model", model)
    assert early[0].startswith("NOT linearizable (3 operations: 3 ok")
    assert all(line.startswith("  ") for line in result.out.splitlines())
    assert "line 3" in result.out


@pytest.mark.medium
@pytest.mark.parametrize(
    "stage",
    [
        (confirmation, "_with_first_core"),
        (explanation, "shrink"),
        (doubts, "of_class"),
        (file_check, "_reviewed"),
        (file_check, "_with_extent"),
    ],
    ids=lambda stage: stage[1],
)
def test_ctrl_c_after_the_search_keeps_the_confirmed_verdict(capsys, monkeypatch, stale, stage):
    before(monkeypatch, *stage, press_ctrl_c)
    result = caller(capsys)("check", stale, "--model", CELL)
    assert (result.code, result.out.count("NOT linearizable")) == (1, 1)
    assert "Ctrl-C cut the explanation short." in result.out
    found = json.loads(caller(capsys)("check", stale, "--model", CELL, "--json").out)
    assert (found["valid"], found["counterexample"]["confirmed"]) == (False, True)


@pytest.mark.parametrize("stage", [(pipeline, "decide"), (doubts, "reject_false_violation")])
def test_ctrl_c_before_the_verdict_leaves_it_undecided(capsys, monkeypatch, stale, stage):
    before(monkeypatch, *stage, press_ctrl_c)
    result = caller(capsys)("check", stale, "--model", CELL)
    assert result.code == 2
    assert result.out.startswith("undecided (3 operations")


def test_ctrl_c_keeps_the_verdict_of_one_file_and_skips_the_others(capsys, monkeypatch, stale):
    before(monkeypatch, explanation, "shrink", press_ctrl_c)
    result = caller(capsys)("check", stale, stale, "--model", "register", "--json")
    assert result.code == 1
    assert [one["valid"] for one in json.loads(result.out)["files"]] == [False, None]


def test_ctrl_c_while_a_page_is_written_keeps_the_status(capsys, monkeypatch, stale):
    before(monkeypatch, check_command, "write_files", press_ctrl_c)
    page = stale.with_suffix(".html")
    result = caller(capsys)("check", stale, "--model", "register", "--html", page)
    assert result.code == 1
    assert f"before gong had written {page}" in result.err


def test_ctrl_c_still_ends_a_program_that_calls_check(monkeypatch, stale):
    before(monkeypatch, explanation, "shrink", press_ctrl_c)
    with pytest.raises(KeyboardInterrupt):
        gong.check(gong.load(stale), gong.model_of(Cell))


@pytest.mark.parametrize("model", ["register", CELL])
def test_without_an_allowance_the_certificate_still_verifies(capsys, monkeypatch, stale, model):
    monkeypatch.setattr(explaining, "_LEAST_WORK", -1_000_000)
    proof, run = stale.with_suffix(".proof"), caller(capsys)
    result = run("check", stale, "--model", model, "--certificate", proof)
    assert result.code == 1
    assert "sequentially" not in result.out
    assert ("verifier confirmed" in result.out) == (model == CELL)
    assert run("verify", stale, proof, "--model", model).code == 0


@pytest.mark.parametrize(("flags", "seconds"), [([], 1), (["--certificate=stale.proof"], 3)])
def test_a_class_is_explained_for_longer_only_for_a_certificate(
    capsys, monkeypatch, stale, flags, seconds
):
    allowed = []

    def use_up(unshrunk, _options):
        while not unshrunk.task.meter.spend(WORK_PER_S):
            allowed.append(WORK_PER_S)
        return unshrunk.verdict

    monkeypatch.chdir(stale.parent)
    monkeypatch.setattr(explanation, "shrink", use_up)
    result = caller(capsys)("check", stale, "--model", CELL, *flags)
    assert len(allowed) == seconds
    assert result.code == 1
    assert "read returned 1" in result.out
    assert "verifier confirmed" in result.out


def test_a_long_check_says_how_far_it_has_got(monkeypatch):
    lines = queue.SimpleQueue()
    monkeypatch.setattr(check_progress, "_FIRST_WAIT_S", 0.001)
    monkeypatch.setattr(check_progress, "echo", lambda line, err: lines.put(line))
    with check_progress.showing_progress("h", lambda: False):
        progress.note_key(3, 8, 500)
        progress.note_reached(120)
        line = next(one for one in iter(lambda: lines.get(timeout=30), None) if "120" in one)
    assert line.startswith("h: still checking after ")
    assert line.endswith(
        "; 3 of 8 keys have passed; the search of the next has ordered 120 of 500 operations"
    )
