"""A declared failure is listed instead of failing the run, and it hides no other."""

from dataclasses import replace
from itertools import count

import pytest

import gong
from gong.findings import Finding, Kind, Level
from gong.harness.cli.run_options import given_by
from gong.harness.cluster.log_excerpt import Exit, LastWords
from gong.harness.report.figures import read_verdict
from gong.harness.run.display import summary
from gong.harness.run.result import KnownFailure, RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.search.tally import Tally
from gong.history import Recorder
from tests.support.harness import ended_runs
from tests.support.harness.ended_runs import DEAD, OPTIONS, observed
from tests.support.harness.prepared import result_of_run

SYNC = "fault", "disk-error", {"fault": "sync-error"}, 1
IDLE = "fault", "disk-error", {"fault": "sync-error"}, 0
KILL = "fault", "kill", {}, 1
HEAL = "heal", None, None
LOST = [("put", "a", 1), ("put", "a", 2), SYNC, ("get", "a", 1), ("get", "a", 1)]
STALE = [("put", "b", 1), ("put", "b", 2), ("get", "b", 1), ("get", "b", 2)]
GARBAGE = [("put", "c", 1), ("get", "c", 7)]
FINE = [("put", "a", 1), SYNC, ("get", "a", 1)]


def judged(out, steps, *known, model="kv", nodes=1, workload=None, **seen):
    """Each step is a fault, or an operation with its key and its value. "lost" gets no response."""
    options = replace(OPTIONS, out=out, faults=(), known_failure=known, nodes=nodes)
    run, ticks = RunDirectory.create(options), count(0, 1_000_000)
    header = {"model": model, "nodes": nodes, "nemesis": []}
    if model != "kv":
        header["consistency"] = "serializable" if "list" in model else "strong-serializable"
    with Recorder(run.history, lambda: next(ticks), header=header) as recorder:
        for number, (f, key, value, *rest) in enumerate(steps, start=1):
            if f == "heal":
                recorder.annotate("nemesis", f)
            elif f == "fault":
                start = {"node": "n1", "nemesis": key, "starts": number, **value}
                recorder.annotate("nemesis", key, start)
                end = {"node": "n1", "ends": number, "affected_operations": rest[0]}
                recorder.annotate("nemesis", f"heal-{key}", end)
            elif model != "kv":
                micro = (
                    ["r", key, value]
                    if f == "get"
                    else ["append" if "list" in model else "w", key, value]
                )
                sent = recorder.invoke(number, "txn", [micro if f != "get" else ["r", key, None]])
                recorder.info(sent, "timeout") if f == "lost" else recorder.ok(sent, [micro])
            elif f == "lost":
                recorder.info(recorder.invoke(number, "put", value, key=key), "timeout")
            else:
                sent = recorder.invoke(number, f, None if f == "get" else value, key=key)
                recorder.ok(sent, value, node="n1")
    result, _ = result_of_run(options, run, observed(asked=(), **seen), workload=workload)
    return RunResult.of(result)


def test_another_failure_does_not_call_a_history_with_a_known_violation_linearizable(tmp_path):
    result = judged(tmp_path, LOST, "lost write after disk-error", stuck="n1 is down")
    assert "the history also has a violation that the test accepts" in summary(result)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("steps", "declaration", "outcome"),
    [
        (LOST, "lost write after disk-sync-error", "passed"),
        (LOST, "stuck, lost write after kill,disk-error:n1", "passed"),
        ([*FINE, *GARBAGE], "violation after disk-error", "passed"),
        ([*FINE, *STALE], "stale read after disk-error", "failed"),
        ([STALE[0], SYNC, *STALE[1:]], "stale read after disk-error", "passed"),
        ([*LOST, ("get", "a", 7)], "lost write after disk-error", "failed"),
        ([*LOST, *STALE], 'lost write: on key "a"', "failed"),
        ([*LOST, HEAL, ("get", "a", 1)], "violation,stale read after disk-error", "failed"),
        (LOST, "lost write", "passed"),
        (LOST, 'lost write: on key "a" after disk-error', "passed"),
        (LOST, 'lost write: on key "b" after disk-error', "failed"),
        (LOST, "lost write after disk-write-error", "failed"),
        (LOST, "lost write after disk-error:n2", "failed"),
        (LOST, "stuck after disk-error", "failed"),
        (LOST, "lost|.*", "failed"),
        (
            [IDLE if step is SYNC else step for step in LOST],
            "lost write after disk-error",
            "failed",
        ),
        ([*STALE, SYNC], "stale read after disk-error", "failed"),
        ([*STALE, *LOST], "lost write after disk-error", "failed"),
        ([*LOST, *GARBAGE], "lost write after disk-error", "failed"),
        ([*LOST, *GARBAGE], "lost write,read of a value never written after disk-error", "passed"),
    ],
)
def test_a_violation_is_accepted_only_as_declared(tmp_path, steps, declaration, outcome):
    result = judged(tmp_path, steps, declaration)
    assert (result.outcome, result.verdict) == (outcome, "not-linearizable")
    assert bool(result.known_failures) == (outcome == "passed")
    assert any("No known failure covers" in each for each in result.notes) == (outcome == "failed")


def test_a_pass_with_a_known_failure_says_so_everywhere(tmp_path):
    result = judged(tmp_path, LOST, "lost write after disk-error")
    screen = summary(result)
    assert screen.startswith("NOT LINEARIZABLE, but only by failures that the test accepts")
    assert "known        lost write after disk-sync-error on n1" in screen
    assert read_verdict(result.as_json(), "kv").word == "Not linearizable, with a known failure"
    assert (result.anomaly, result.checks["the model"]) == (None, "failed")


@pytest.mark.parametrize(("noticed_ms", "outcome"), [(1, "failed"), (9, "passed")])
def test_an_exit_is_accepted_only_after_its_fault(tmp_path, noticed_ms, outcome):
    words = LastWords(exits=[Exit(1, "n1 exited", "n1", noticed_ms * 1_000_000)])
    seen = {"unexpected_ends": ["n1 exited"], "last_words": words}
    assert judged(tmp_path, FINE, "server exited after disk-error", **seen).outcome == outcome


def test_a_known_failure_hides_no_failure_of_another_kind(tmp_path):
    result = judged(tmp_path, LOST, "lost write after disk-error", stuck="n1 is down")
    assert (result.outcome, result.anomaly, len(result.known_failures)) == ("failed", "stuck", 1)
    assert "disk-sync-error on n1" in result.cause


# So few transactions are too quiet for a pass.
@pytest.mark.parametrize(("write", "outcome"), [("lost", "undecided"), ("put", "failed")])
def test_accepting_diverging_reads_accepts_no_loss_of_acknowledged_data(tmp_path, write, outcome):
    steps = [
        ("put", 1, 1),
        (write, 1, 2),
        ("get", 1, [1, 2]),
        SYNC,
        ("put", 1, 3),
        ("get", 1, [1, 3]),
    ]
    result = judged(tmp_path, steps, "incompatible-order after disk-error", model="txn-list-append")
    said = result.counterexample.explanation
    assert result.outcome == outcome
    assert ("1 write that was never acknowledged" in said) == (write == "lost")
    assert ("miss 1 acknowledged write" in said) == (write == "put")


def test_a_register_that_forgets_an_unacknowledged_write_says_so(tmp_path):
    steps = [("put", "a", 1), ("lost", "a", 2), ("get", "a", 2), KILL, HEAL, ("get", "a", 1)]
    said = judged(tmp_path, steps).counterexample.explanation
    assert "1 write that was never acknowledged" in said
    assert "They miss no acknowledged write." in said


@pytest.mark.parametrize(
    ("write", "said"),
    [("lost", "miss 1 write that was never acknowledged"), ("put", "miss 1 acknowledged write")],
)
def test_transactions_on_registers_say_whether_lost_data_was_acknowledged(tmp_path, write, said):
    steps = [("put", 1, 1), (write, 1, 2), ("get", 1, 2), KILL, HEAL, ("get", 1, 1)]
    assert said in judged(tmp_path, steps, model="txn-rw-register").counterexample.explanation


def test_the_option_may_be_repeated():
    assert given_by(["--known-failure=a", "--known-failure=b"]) == {"known_failure": ("a", "b")}


def test_a_search_lists_known_failures_and_goes_on():
    known = [KnownFailure(declaration="stuck after kill", anomaly="stuck", fault="kill on n1")]
    tally = Tally(first_seed=0, limit_s=1)
    first = RunResult(outcome="undecided", ok=1, known_failures=known, run="first")
    assert tally.add(first) == []
    tally.add(RunResult(outcome="undecided", ok=1, known_failures=known, run="second"))
    assert tally.deciding_run() is not None  # no run has checked anything yet
    tally.add(RunResult(outcome="passed", verdict="linearizable", ok=1, run="third"))
    assert (tally.is_over, tally.deciding_run()) == (False, None)
    result = tally.result(None, {"first": "kept"})
    assert result.outcome == "passed"
    assert "stuck after kill on n1, in 2 runs\n               kept" in summary(result)


def test_a_known_violation_does_not_hide_that_the_invariants_are_undecided(tmp_path):
    def mistaken(_history):
        raise KeyError

    workload = gong.Workload(lambda _: gong.Request("get", "k"), model="kv", invariants=[mistaken])
    result = judged(tmp_path, LOST, "lost write", workload=workload)
    assert result.outcome == "undecided"
    assert result.reason.startswith("the invariant mistaken raised KeyError")


def test_a_doubt_is_accepted_by_the_name_that_its_result_prints(tmp_path):
    seen = {"findings": [Finding(Level.SUSPECT, "n1 crashed in the set-up", kind=Kind.CRASH)]}
    result = judged(tmp_path, FINE, "stuck", **seen)
    assert (result.outcome, result.verdict) == ("undecided", "linearizable")
    assert "--known-failure crash" in summary(result)
    result = judged(tmp_path, FINE, "crash", **seen)
    assert (result.outcome, result.warnings) == ("passed", [])
    assert [each.anomaly for each in result.known_failures] == ["crash"]


def test_a_run_without_a_verdict_cannot_be_accepted(tmp_path):
    result = judged(tmp_path, FINE, "cut short", problem="the disk of the history is full")
    assert result.outcome == "undecided"
    assert "--known-failure" not in summary(result)


def test_a_system_that_is_known_to_get_stuck_is_said_to_lack_its_final_reads(tmp_path):
    result = judged(tmp_path, FINE, "stuck", stuck="n1 is down")
    assert result.outcome == "passed"
    assert any("lost data may have gone unnoticed" in each for each in result.notes)


@pytest.mark.parametrize(
    ("declaration", "log", "outcome"),
    [
        ("dead thread: IllegalState", DEAD * 2, "passed"),
        ("dead thread: IllegalState", DEAD + DEAD.replace("IllegalState", "NullPointer"), "failed"),
        ("replicate", DEAD, "passed"),
        ("stuck", DEAD.replace("replicate", "stuck"), "failed"),
    ],
)
def test_a_known_dead_thread_hides_no_other(tmp_path, declaration, log, outcome):
    options = replace(OPTIONS, vary=True, known_failure=declaration)
    assert ended_runs.judged(tmp_path, log=log, options=options)["outcome"] == outcome
