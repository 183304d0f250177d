"""What a person reads while a run goes on, and at its end."""

import io
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from gong.checker import check, find_model
from gong.harness.faults.interface import FaultStats
from gong.harness.formatting.verdict_json import as_json
from gong.harness.report.figures import read_verdict
from gong.harness.run.display import LINE_EVERY_S, headline, progress_line, show_progress, summary
from gong.harness.run.observations import Progress
from gong.harness.run.result import RunResult
from gong.history import load
from tests.support.harness.prepared import summary_of

RESULT: dict[str, Any] = {
    "outcome": "passed",
    "verdict": "linearizable",
    "run": "runs/kv-1",
    "operations": 12_345,
    "ok": 12_300,
    "fail": 5,
    "info": 40,
    "retries": 99,
    "seconds": 25.0,
    "throughput": 492.0,
    "latency_ms": {"p50": 3.21, "p99": 12.3, "max": 480.4},
    "leader_changes": 6,
    "faults": {"kill-leader": 6},
    "kills": [{"replica": 1, "ballot": "", "in_flight": count} for count in (14, 11)],
    "slowest_election_s": 0.61,
    "unavailable_s": 1.5,
    "longest_unavailable_s": 0.6,
    "reason": None,
    "counterexample": None,
}


def test_only_the_phase_is_shown_before_the_load() -> None:
    assert progress_line(Progress(), 5.0) == "starting …"


def test_the_progress_line_has_the_time_and_the_counts() -> None:
    progress = Progress(
        phase="loading",
        started_at=100.0,
        ok=4321,
        failed=3,
        unknown=5,
        leader="replica 2",
        ballot="4.2",
        fault_stats=FaultStats(faults={"kill-leader": 2}),
    )
    line = progress_line(progress, 112.3)
    for part in ("12.3 s", "loading", "4,321 ok", "3 failed", "5 unknown", "2 faults"):
        assert part in line
    assert line.endswith("leader: replica 2")


def test_the_progress_line_fits_80_columns() -> None:
    faults = FaultStats(faults={f"kill:role-{number}": 100 for number in range(9)})
    busy = Progress(phase="final reads", started_at=1.0, ok=10**6, leader="n1", fault_stats=faults)
    assert progress_line(busy, 3600).endswith("900 faults")
    for progress in busy, Progress(waits_for="a service with a long name, " * 5):
        assert len(progress_line(progress, 3600)) < 80


def test_the_leader_is_omitted_if_it_is_unknown() -> None:
    progress = Progress(
        phase="loading", started_at=1.0, leader="", fault_stats=FaultStats(faults={"kill": 2})
    )
    assert progress_line(progress, 2.0).endswith("kill 2")
    lines = summary_of({**RESULT, "leader_changes": 0}).splitlines()
    assert lines[2] == "  faults       kill-leader 6"


async def test_progress_is_printed_periodically_without_a_terminal(
    autojump_clock: MockClock, capsys: pytest.CaptureFixture[str]
) -> None:
    with trio.move_on_after(3.5 * LINE_EVERY_S):
        await show_progress(Progress())
    captured = capsys.readouterr()
    assert captured.out == ""
    assert captured.err.splitlines() == ["starting …"] * 4


def test_a_summary_begins_with_the_verdict_and_ends_with_the_report() -> None:
    lines = summary_of(RESULT).splitlines()
    assert lines[0] == "LINEARIZABLE"
    assert "12,345 (12,300 ok, 5 failed, 40 unknown), 99 retries" in lines[1]
    assert "p50 3.2 ms, p99 12.3 ms, max 480 ms" in lines[4]
    assert "kill-leader 6; the leader changed 6 times" in lines[2]
    assert "hit 11 or more operations in flight" in lines[5]
    assert lines[5].endswith("or more operations in flight")
    assert lines[-1].endswith("runs/kv-1/report.html")


def test_a_short_maximum_latency_is_not_rounded_below_the_percentiles() -> None:
    fast = RESULT | {"latency_ms": {"p50": 0.2, "p99": 0.4, "max": 0.44}}
    assert "p99 0.4 ms, max 0.4 ms" in summary_of(fast)


def test_a_possible_outage_is_shown_if_it_is_the_longest() -> None:
    assert "longest outage 0.6 s, possibly 1.1 s" in summary_of(
        RESULT | {"longest_possible_s": 1.1}
    )
    assert "possibly" not in summary_of(RESULT | {"longest_possible_s": 0.6})


def test_a_count_of_one_is_singular() -> None:
    text = summary_of(RESULT | {"retries": 1, "leader_changes": 1})
    assert "unknown), 1 retry\n" in text
    assert "the leader changed once\n" in text


def test_a_summary_gives_the_reason_and_the_counterexample() -> None:
    undecided = summary_of(
        RESULT
        | {"outcome": "undecided", "verdict": "undecided", "reason": "too quiet: no get succeeded"}
    )
    assert undecided.startswith("UNDECIDED: too quiet: no get succeeded\n")
    violated = summary_of(
        RESULT
        | {
            "outcome": "failed",
            "verdict": "not-linearizable",
            "counterexample": {"explanation": "BECAUSE"},
        }
    )
    assert violated.startswith("NOT LINEARIZABLE\n")
    assert "BECAUSE" in violated


def test_the_headline_names_only_the_violated_level() -> None:
    history = load(io.BytesIO(b"r(1,0,0,0)\nw(2,5,0,0)\nr(2,0,1,1)\nw(1,5,1,1)\n"))  # write skew
    levels = "read-committed,serializable"
    verdict = check(history, find_model("txn-rw-register"), consistency=levels)
    result = as_json(verdict) | {"outcome": "failed", "consistency": levels}
    assert headline(RunResult.of(result)) == "NOT SERIALIZABLE"
    assert read_verdict(result, "txn-rw-register").word == "Not serializable"


def test_a_run_in_which_nothing_happened_has_a_summary_too() -> None:
    nothing: dict[str, Any] = RESULT | {
        "latency_ms": None,
        "kills": [],
        "faults": {},
        "slowest_election_s": None,
    }
    assert "p50 0.0 ms" in summary_of(nothing)
    assert "each kill" not in summary_of(nothing)


def test_a_summary_names_the_server_that_was_tested() -> None:
    assert (
        "  program      /usr/bin/etcd"
        in summary_of(RESULT | {"program": "/usr/bin/etcd"}).splitlines()
    )
    assert "program" not in summary_of(RESULT | {"program": None})


@pytest.mark.parametrize("hit", [None, False])
def test_the_leader_columns_need_a_leader(hit: bool | None) -> None:
    fault = {"fault": "kill", "nodes": [], "start_s": 1, "seconds": 1, "reads": 1, "writes": 1}
    text = summary_of(RESULT | {"coverage": [fault | {"hit_leader": hit, "leader_changed": hit}]})
    assert ("lasted     ok" if hit is None else "lasted  leader  leader     ok") in text


def test_the_summary_of_the_demo_fits_80_by_24() -> None:
    kill = {"fault": "kill-leader", "nodes": ["replica 1"], "start_s": 21.5, "seconds": 2.9}
    kill |= {"reads": 1234, "writes": 1234, "hit_leader": True, "leader_changed": True}
    tested = "gong's own store, 5 replicas of multipaxos"
    demo = RESULT | {"coverage": [kill] * 9, "served_share": 0.88, "tested": tested}
    lines = summary_of(demo).splitlines()
    assert len(lines) < 24
    assert max(map(len, lines)) <= 80


def test_many_untested_faults_of_a_stack_are_counted_by_kind() -> None:
    names = ["kill-all", "kill:a", "kill:b", "pause:a", "slow:a-b", "slow:b-c", "slow:c-d"]
    many, few = ({"faults_skipped": dict.fromkeys(each, "why")} for each in (names, names[:3]))
    listed = "kill-all, kill on 2 targets, pause:a, slow on 3 targets"
    assert f"not tested: {listed}: why" in summary_of(RESULT | many)
    assert "not tested: kill-all, kill:a, kill:b: why" in summary_of(RESULT | few)


def test_the_summary_is_shortened_by_its_layout_and_not_by_its_words():
    lines = ["Invariants checked: a.", "any words"]
    fields = {"outcome": "passed", "summary": lines, "layout": {"routine": [1]}}
    screen = summary(RunResult.of(fields))
    assert [each in screen for each in lines] == [True, False]
