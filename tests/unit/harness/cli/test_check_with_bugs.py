"""A bug in a step after the verdict of a check loses no violation, and causes no pass."""

import json
from itertools import count

import pytest

import gong
from gong.history import Recorder
from tests.support.command_line import caller

pytestmark = pytest.mark.medium

OF_CHECK = [
    "gong.checker.explain.wording.compose.words_for",
    "gong.checker.stages.explanation._with_smaller_core",
    "gong.checker.stages.explanation._with_origin",
    "gong.checker.stages.doubts.of_class",
    "gong.checker.stages.doubts.reject_false_violation",
    "gong.checker.stages.doubts.of_ignored_fields",
    "gong.checker.stages.doubts.of_recording",
    "gong.checker.formal._readings",
    "gong.checker.known.conclusion.doubts_in",
]
OF_KNOWN_FAILURES = [
    "gong.checker.known.violations.with_damage",
    "gong.checker.known.rest_of_history.misses_writes",
]
OF_COMMAND = [
    "gong.harness.cli.file_check.review",
    "gong.harness.cli.file_check.with_violated_keys",
    "gong.harness.timeline.fault_context.with_damage",
    "gong.harness.timeline.fault_context.faults_in_words",
    "gong.harness.cli.file_check.caveats_of",
    "gong.harness.cli.file_check.remarks_on",
    "gong.harness.cli.file_check.in_words",
    "gong.harness.cli.outputs._write_html",
]


def record(path, second_read):
    with Recorder(path, count(0, 10**6).__next__, header={"model": "kv"}) as recorder:
        for f, value in ("put", 1), ("put", 2), ("get", second_read), ("get", 2):
            recorder.ok(recorder.invoke(0, f, value if f == "put" else None, key="x"), value)
    return str(path)


@pytest.fixture
def stale(tmp_path):
    return record(tmp_path / "stale.jsonl", 1)


@pytest.mark.parametrize("step", OF_CHECK)
def test_the_function_returns_the_violation(stale, step, break_step, capsys):
    break_step(step)
    assert gong.check(gong.load(stale), "kv").outcome == "failed"
    assert "this is a bug in gong" in capsys.readouterr().err


@pytest.mark.parametrize("step", OF_CHECK + OF_COMMAND)
def test_the_command_prints_the_violation_and_keeps_its_status(stale, step, break_step, capsys):
    break_step(step)
    done = caller(capsys)("check", stale, "--html", f"{stale}.html")
    assert (done.code, done.out.startswith("NOT linearizable")) == (1, True)
    assert done.err.count("Traceback") == done.err.count("this is a bug in gong") > 0
    found = json.loads(caller(capsys)("check", stale, "--json").out)["counterexample"]
    assert found["operation"] == 2


@pytest.mark.parametrize("step", OF_CHECK + OF_KNOWN_FAILURES)
def test_no_declaration_accepts_a_violation_after_a_bug(stale, step, break_step, capsys):
    history = gong.load(stale)
    assert gong.check(history, "kv", known_failure="violation")
    break_step(step)
    assert not gong.check(history, "kv", known_failure="violation")
    assert caller(capsys)("check", stale, "--known-failure", "violation").code == 1


@pytest.mark.parametrize("step", OF_CHECK[-4:])
def test_a_history_does_not_pass_without_its_doubts(tmp_path, step, break_step, capsys):
    path = record(tmp_path / "valid.jsonl", 2)
    assert caller(capsys)("check", path).code == 0
    break_step(step)
    assert caller(capsys)("check", path).code == 255


@pytest.mark.parametrize("second", [[["r", "x", [7]]], [["r", "x", []]]], ids=["read", "cycle"])
def test_an_anomaly_of_transactions_needs_no_words(tmp_path, second, break_step, capsys):
    path, header = tmp_path / "history.jsonl", {"model": "txn-list-append"}
    with Recorder(path, count(0, 10**6).__next__, header=header) as recorder:
        for steps in [["append", "x", 1]], second, [["r", "x", [1]]]:
            sent = [[f, key, None if f == "r" else value] for f, key, value in steps]
            recorder.ok(recorder.invoke(0, "txn", sent), steps)
    break_step("gong.checker.transactions.wording._timeline_step")
    done = caller(capsys)("check", str(path), "--html", f"{path}.html")
    assert (done.code, done.out.startswith("NOT strict-serializable")) == (1, True)
    assert done.err.count("this is a bug in gong") == 1


def test_a_bug_in_the_check_of_a_further_guarantee_keeps_the_violation(stale, break_step, capsys):
    break_step("gong.checker.causal.decide.Tally")
    code, out, err = caller(capsys)("check", stale, "--consistency", "linearizable,causal")
    assert (code, out.startswith("NOT linearizable")) == (1, True)
    assert "could not check a further guarantee" in err
