"""`gong check` shows a lasting suspicion while it goes on."""

import json

import pytest

from benchmarks import plain_histories, plain_models
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.models.source import tracing
from gong.checker.support import progress
from tests.support.checker.turns import hold_back_exhaustive_search
from tests.support.command_line import caller
from tests.support.strategies import operation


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
