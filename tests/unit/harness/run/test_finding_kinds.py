"""Results store the kind and the subject of each finding, and no decision needs its wording."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from gong.findings import Kind
from gong.harness.run.checks.logs import check_logs, log_findings
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.timeline.faults import faults_of
from gong.harness.timeline.timeline import Timeline
from gong.history import Recorder, load
from tests.support.harness.ended_runs import DEAD, OPTIONS, judged, observed

IN_PYTHON = (
    'Exception in thread a:\nTraceback (most recent call last):\n  File "a.py"\nKeyError: 7\n'
)


@pytest.mark.parametrize(
    ("seen", "kind", "subject"),
    [
        ({"log": DEAD}, "dead thread", "java.lang.IllegalStateException"),
        ({"log": IN_PYTHON}, "dead thread", "KeyError"),
        ({"log": "thread 'a' panicked at a.rs:3:9:\nno\n"}, "dead thread", "a.rs:3:9"),
        ({"log": "bad page 7\n", "log_patterns": ["bad p"]}, "log pattern", "bad p"),
        ({"unexpected_ends": ["stuck: this is the name of a node"]}, "server exited", ""),
    ],
)
def test_a_failure_keeps_its_kind_and_subject_if_it_is_reworded(tmp_path, seen, kind, subject):
    stored = judged(tmp_path, options=replace(OPTIONS, vary=True), **seen)
    result = RunResult.of(stored | {"reason": "unavailable: other words"})
    assert (result.anomaly, result.subject) == (kind, subject)


def with_fault(folder, name, declares, *, died_at=15, **more):
    """Return a history with a fault from 10 to 20, and whether a dead thread counts in it."""
    with Recorder(folder / "h.jsonl", iter((10, 20)).__next__) as recorder:
        start = {"starts": 1, "node": "n1", "nemesis": name, "declares": declares}
        recorder.annotate("nemesis", name, start)
        recorder.annotate("nemesis", f"heal-{name}", {"ends": 1})
    (folder / "logs").mkdir()
    (folder / "logs/n1.log").write_text(DEAD)
    arrival = {"log": "n1.log", "time": died_at, "size": 99}
    (folder / "log-times.jsonl").write_text(json.dumps(arrival) + "\n")
    history = load(folder / "h.jsonl")
    return history, log_findings(folder / "logs", faults_of(history), (), **more)[0].is_dead_thread


@pytest.mark.parametrize("name", ["terminate", "redeploy"])
@pytest.mark.parametrize("stops", [True, False])
def test_what_a_fault_declares_decides_and_not_its_name(tmp_path, name, stops):
    declares = {"stops_gradually": stops, "family": "crash" * stops}
    history, counts = with_fault(tmp_path, name, declares)
    assert (faults_of(history)[0].is_crash, counts) == (stops, not stops)


@pytest.mark.parametrize("died_at", [5, 15, 25])
def test_no_fault_of_a_stack_excuses_a_thread_that_died_of_a_bug(tmp_path, died_at):
    _, counts = with_fault(tmp_path, "slow", {}, died_at=died_at, errors_spread=True)
    assert counts


@pytest.mark.parametrize("later", [0, 3])
def test_the_note_on_an_error_of_a_stack_counts_those_after_the_first_fault(tmp_path, later):
    history, _ = with_fault(tmp_path, "slow", {})  # it begins at 10
    handled = 'Traceback (most recent call last):\n  File "a.py"\nKeyError: 7\n'
    (tmp_path / "logs/n1.log").write_text(handled * (2 + later))
    (tmp_path / "logs/n2.log").write_text(handled)
    arrivals = [("n1.log", 5, 2), ("n1.log", 15, 2 + later), ("n2.log", 15, 1)]
    lines = (
        json.dumps({"log": log, "time": t, "size": n * len(handled)}) for log, t, n in arrivals
    )
    (tmp_path / "log-times.jsonl").write_text("\n".join(lines) + "\n")
    run = SimpleNamespace(
        directory=RunDirectory(tmp_path),
        timeline=Timeline(history),
        topology=SimpleNamespace(errors_spread=True),
        options=OPTIONS,
        observed=observed(),
        log_patterns=(),
        is_violated=False,
    )
    (note,) = (each.text for each in check_logs(run) if each.kind is Kind.LOGGED_ERROR)
    assert note.endswith(" 3 more after the first fault." if later else "KeyError: 7")
