"""What the result of a run says about its faults, its errors, its outages and its violation."""

import json
from dataclasses import astuple, replace
from itertools import zip_longest

import pytest
from click.testing import CliRunner

from gong.harness.adapters.catalogue import MAELSTROM_TEST
from gong.harness.cli.check import command as check_command
from gong.harness.exit_codes import ExitCode
from gong.harness.faults import KINDS
from gong.harness.faults.interface import FaultStats, Kill
from gong.harness.planning.options import RunOptions
from gong.harness.report import write_run_report
from gong.harness.run.observations import Observed
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.stats.limits import judge
from gong.harness.stats.sources import Source
from gong.harness.stats.summary import Limits, measure
from gong.harness.timeline.client_errors import Tracebacks, pattern
from gong.harness.timeline.timeline import Timeline
from gong.history import load
from tests.support.harness.prepared import observed_with, result_of_run, summary_of
from tests.support.harness.scripted_run import ScriptedRun


@pytest.fixture
def run(tmp_path):
    with ScriptedRun(tmp_path) as scripted:
        scripted.mark("leader", node="n1")
        scripted.put(0)
        scripted.get(0)
        yield scripted


EXERCISE = f"{MAELSTROM_TEST}:echo"


def covered(run):
    return [(c[0], c[1], *c[4:8]) for c in map(astuple, Timeline(load(run.history)).coverage)]


def result_of(run, observed=None, **options):
    observed = observed or Observed()
    observed = replace(observed, load=replace(observed.load, asked=("get", "put")))
    return result_of_run(
        RunOptions(seed=1, **options),
        RunDirectory(run.path),
        observed,
    )


def test_overlapping_faults_of_unknown_kinds_are_paired_by_their_ids(run):
    run.mark("power-cut", starts=1, node="n1")
    run.get(0)
    run.mark("wobble", starts=2, node="n2", nemesis="wobble-clock")
    run.put(1)
    run.mark("heal", ends=1)
    run.get(1)
    run.get(1)
    run.mark("steady", ends=2)
    run.get(1)
    assert covered(run) == [
        ("power-cut", ("n1",), True, False, 1, 1),
        ("wobble-clock", ("n2",), False, False, 2, 1),
    ]


def test_a_fault_of_several_nodes_lasts_until_the_last_is_back(run):
    run.mark("kill", starts=1, node="n2")
    run.mark("kill", starts=1, node="n3")
    run.mark("restart", ends=1, node="n2")
    run.get(0)
    run.mark("restart", ends=1, node="n3")
    run.get(0)
    assert covered(run) == [("kill", ("n2", "n3"), False, False, 1, 0)]


def test_a_late_election_belongs_to_the_fault_before_it(run):
    for fault in (1, 2):
        run.mark("pause", starts=fault, node="n1")
        run.mark("resume", ends=fault)
    run.mark("leader", node="n2")
    assert [fault[3] for fault in covered(run)] == [False, True]


@pytest.mark.parametrize("is_reelected", [False, True])
def test_a_killed_leader_leads_again_only_once_it_is_elected_again(run, is_reelected):
    run.mark("kill", starts=1, node="n1")
    run.mark("restart", ends=1, node="n1")
    run.get(0)
    if is_reelected:
        run.mark("leader", node="n1")
    run.mark("pause", starts=2, node="n1")
    run.mark("resume", ends=2)
    run.mark("leader", node="n2")
    run.mark("pause", starts=3, node="n2")
    kill, pause, next_pause = (fault[2:4] for fault in covered(run))
    assert kill == (True, not is_reelected)
    assert pause == (is_reelected, True)
    assert next_pause == (True, False)


@pytest.mark.parametrize(
    ("cut", "nodes", "hit"),
    [
        (["n1→n2", "n1→n3"], ("n1",), True),
        (["n2→n1", "n2→n3"], ("n2",), False),
        (["n1→n2", "n2→n1"], (), False),
        (["clients→n1"], ("n1",), True),
    ],
)
def test_a_partition_hits_the_nodes_that_it_isolates(run, cut, nodes, hit):
    run.mark("partition", cut=cut)
    assert covered(run)[0][1:3] == (nodes, hit)


def test_an_operation_that_outlasts_a_fault_does_not_count(run):
    run.mark("pause", node="n1")
    call = run.recorder.invoke(9, "get", key="x")
    run.mark("resume", node="n1")
    run.recorder.ok(call, 0)
    assert covered(run)[0][4:] == (0, 0)


@pytest.mark.parametrize("fault", ["lag", "partition-clients"])
@pytest.mark.parametrize(("node", "hit_leader"), [("n2", False), ("n1", True)])
def test_some_faults_are_not_expected_to_cause_a_failover(run, fault, node, hit_leader):
    run.mark(fault, node=node, starts=1)
    run.put(1)
    run.get(1)
    run.mark(f"heal-{fault}", ends=1)
    result, _ = result_of(run)
    assert [fault["hit_leader"] for fault in result["coverage"]] == [hit_leader]
    assert result["warnings"] == []


def test_a_pass_has_a_note_about_faults_that_proved_little(run):
    run.mark("pause", node="n2")
    run.get(0)
    run.mark("resume", node="n2")
    run.mark("kill", node="n1")
    run.mark("leader", node="n3")
    run.put(1)
    run.get(1)
    run.mark("restart", node="n1")
    result, code = result_of(run)
    assert (result["outcome"], code) == ("passed", ExitCode.VALID)
    (note,) = result["notes"]
    assert note.startswith("pause was injected once: no write succeeded")
    assert "never hit the leader" in note
    text = summary_of(result)
    assert f"note: {note}" in text
    assert "kill n1 0.0 s 0.0 s yes yes 1 1" in " ".join(text.split())


def test_a_pass_without_faults_says_so_and_suggests_all_faults(run):
    result, code = result_of(run)
    assert code == 0
    assert "note: no fault was injected" in summary_of(result)
    assert "--faults all" in summary_of(result)
    # `gong maelstrom test` has other options, and most of its exercises need no fault.
    assert result_of(run, system=EXERCISE)[0]["notes"] == []


def test_one_request_in_flight_at_one_kill_is_enough(run):
    kills = [Kill(1, "1.1", 1, 0.4, "kill-leader"), Kill(2, "2.2", 0, 0.4, "kill-leader")]
    observed = observed_with(fault_stats=FaultStats({"kill-leader": 2}, kills))
    result, _ = result_of(run, observed, faults=("kill-leader",))
    assert (result["outcome"], result["warnings"]) == ("passed", [])


@pytest.mark.parametrize(("faults", "outcome"), [({}, "undecided"), ({"pause": 1}, "passed")])
def test_all_faults_require_at_least_one(run, faults, outcome):
    result, _ = result_of(run, observed_with(fault_stats=FaultStats(faults)), faults=("all",))
    assert result["outcome"] == outcome


@pytest.mark.parametrize(("fault", "what"), [("slow", "traffic"), ("disk-slow", "disk I/O")])
def test_an_exercise_passes_with_a_note_if_a_fault_had_no_effect(run, fault, what):
    stats = FaultStats({fault: 1}, effects={fault: 0}, traits={fault: KINDS[fault]})
    result, _ = result_of(run, observed_with(fault_stats=stats), system=EXERCISE, faults=(fault,))
    assert (result["outcome"], result["notes"]) == (
        "passed",
        [f"too quiet: {fault} affected no {what}"],
    )
    assert f"{fault} 1 (affected {what} 0 times)" in summary_of(result)


def test_a_stuck_run_whose_check_is_undecided_is_headed_failed(run):
    run.recorder.ok(run.recorder.invoke(0, "frobnicate", key="x"))
    result, code = result_of(run, observed_with(stuck="n1 is silent"))
    assert (result["verdict"], result["outcome"]) == ("undecided", "failed")
    assert code is ExitCode.NOT_VALID
    assert summary_of(result).startswith("FAILED: stuck: n1 is silent")
    assert 'id="verdict">Failed<' in report_of(run, result)


def report_of(run, result):
    (run.path / "run.json").write_text("{}")
    (run.path / "result.json").write_text(json.dumps(result))
    return write_run_report(run.path).read_text()


@pytest.mark.parametrize(("limit_s", "outcome"), [(None, "passed"), (4, "passed"), (2, "failed")])
def test_a_long_outage_fails_the_run(run, limit_s, outcome):
    run.fail("refused")
    run.wait(3)
    run.get(0)
    run.mark("heal")
    result, _ = result_of(run, max_unavailable_s=limit_s)
    assert result["outcome"] == outcome
    if outcome == "failed":
        assert summary_of(result).startswith(
            "FAILED: unavailable: no operation succeeded for 3.00 s"
        )


def with_outages(run, *lengths_s, gaps_s=()):
    """Each outage has its own pause of n1, and gong does not run for the first `gaps_s` of it."""
    gaps = []
    for number, (length_s, gap_s) in enumerate(zip_longest(lengths_s, gaps_s, fillvalue=0), 1):
        run.wait(1)
        run.get(0)
        run.mark("pause", node="n1", starts=number)
        run.fail("refused")
        gaps += [(run.now, run.now + gap_s * 10**9)] if gap_s else []
        run.wait(length_s)
        run.get(0)
        run.mark("resume", node="n1", ends=number)
    run.mark("load-ends")
    run.mark("own-pauses", loop_gaps=gaps)
    run.mark("heal")
    run.get(0)
    return result_of(run, max_unavailable_s=2)[0]


def test_a_failure_names_the_longest_outage_and_counts_the_others(run):
    result = with_outages(run, 3, 1, 5, 4)
    assert result["reason"] == (
        "unavailable: no operation succeeded for 5.00 s, starting at 7.0 s, during pause on n1; "
        "--max-unavailable allows 2 s. This was the longest outage, and 2 others exceeded "
        "the limit too"
    )
    assert "The data was consistent" in summary_of(result)


@pytest.mark.parametrize(
    ("lengths_s", "gaps_s", "outcome", "words"),
    [
        ((5,), (4,), "undecided", "too busy to tell: gong itself did not run for 4.00 s"),
        ((5,), (2,), "failed", "for 5.00 s"),
        ((5, 3), (4,), "failed", "for 3.00 s"),
        ((1, 3), (1,), "failed", "for 3.00 s"),
    ],
)
def test_only_the_gaps_of_gong_within_an_outage_are_discounted(
    run, lengths_s, gaps_s, outcome, words
):
    result = with_outages(run, *lengths_s, gaps_s=gaps_s)
    assert (result["outcome"], words in result["reason"]) == (outcome, True)
    history, limits = load(run.history), Limits(2)
    found = measure(Source(name=""), history, is_compared=False, is_plotted=False, limits=limits)
    judged = judge([found], [], limits)
    assert (judged.outcome, words in judged.reasons[0]) == (outcome, True)


def test_requests_that_reach_only_a_dead_node_leave_a_limit_undecided(run):
    def fail():
        run.recorder.fail(run.recorder.invoke(0, "put", 2, key="x", node="n1"), "refused")
        run.wait(1)

    for node in ("n1", "n2", "n3"):
        run.put(1, node=node)
    for _ in range(4):
        fail()
    for _ in range(2):
        run.put(1, node="n2")
        run.get(1, node="n2")
        run.wait(1)
        fail()
    run.mark("heal")
    result, _ = result_of(run, max_unavailable_s=2)
    assert result["outcome"] == "undecided"
    assert "too few went to nodes that were up" in result["reason"]


def test_the_time_between_the_load_and_the_final_reads_is_not_an_outage(run):
    run.wait(1)
    run.fail("not the primary")
    run.wait(5)
    run.mark("heal")
    run.get(0)
    result, _ = result_of(run, max_unavailable_s=0.5, time_limit_s=1)
    assert (result["outcome"], result["longest_unavailable_s"]) == ("passed", 0)


def test_errors_that_differ_in_numbers_or_keys_share_a_pattern():
    assert pattern("OSError: 10.0.0.1:80 lost 'red' after 1.5 s", "red") == pattern(
        "OSError: 10.0.0.2:9001 lost 'blue' after 20 s", "blue"
    )
    assert pattern("OSError: refused", "x") != pattern("OSError: reset", "x")
    assert pattern("Http404: no", None) != pattern("Http500: no", None)


def test_errors_are_counted_and_one_traceback_of_each_is_kept(run):
    tracebacks = Tracebacks()
    for message in ("port 1 refused", "<b>odd</b>\x1b[2J", "port 22 refused"):
        with pytest.raises(ConnectionError) as raised:
            raise ConnectionError(message)
        tracebacks.add(message, "x", raised.value)
        run.fail(message)
    result, _ = result_of(run, observed_with(tracebacks=tracebacks))
    assert [group["count"] for group in result["errors"]] == [2, 1]
    assert "2  port {1,22} refused" in summary_of(result)
    assert "port {1,22} refused" in report_of(run, result)
    assert result["errors"][0]["message"] == "port 1 refused"
    assert "\x1b" not in summary_of(result)
    assert (run.path / "errors.txt").read_text().count("Traceback (most recent call last)") == 2
    assert "<b>odd" not in report_of(run, result)


def test_a_group_of_errors_is_not_attributed_to_its_first_node(run):
    for number in range(30):
        run.fail(f"n{number % 3}: error 11 in request {number}")
    result, _ = result_of(run, Observed())
    assert "30  {n0,n1,n2}: error 11 in request *\n" in summary_of(result)


def test_an_explanation_names_the_nodes_and_the_faults(run):
    run.mark("partition-one", starts=1, node="n1")
    run.put(1, node="n2")
    run.mark("kill", node="n3")
    run.mark("restart", node="n3")
    run.get(0, node="n1")
    run.mark("heal-partition-one", ends=1)
    run.mark("pause", node="n2")
    result, _ = result_of(run)
    assert [step["node"] for step in result["counterexample"]["steps"]] == [None, "n2", "n1"]
    assert result["counterexample"]["explanation"].endswith(
        "Faults active at that time:\n"
        "  - partition-one on n1, during steps 2 and 3\n"
        "  - kill on n3, between steps 2 and 3"
    )
    assert "<td>partition-one on n1</tr>" in report_of(run, result)
    checked = CliRunner().invoke(check_command, [str(run.history)]).output
    assert "node n1" in checked
    assert "partition-one on n1, during steps 2 and 3" in checked


@pytest.mark.parametrize("name", ["calls", "calls:worker-db"])
def test_a_fault_at_a_call_is_shown_with_its_action_and_its_call(run, name):
    call = f"killed after worker-1 sent UPDATE {'x' * 60} to db"
    run.put(1)
    waiting = run.recorder.invoke(1, "get", key="x")
    run.mark("kill-caller", starts=1, node="worker-1", nemesis=name, event=call, ids=["7"])
    run.mark("restart", ends=1, node="worker-1")
    run.recorder.ok(waiting, 0)
    result, _ = result_of(run)
    assert (result["coverage"][0]["fault"], result["coverage"][0]["action"]) == (
        name,
        "kill-caller",
    )
    assert f"- kill-caller on worker-1 ({call}), during step 3" in summary_of(result)
    row, below = summary_of(result).partition(" ok\n")[2].splitlines()[:2]
    assert (row.split()[:2], below) == (["kill-caller", "worker-1"], f"    {call}")
    page = report_of(run, result)
    table = page.partition('id="coverage"')[2].partition("</table>")[0]
    assert "<td>kill-caller<td>worker-1" in table
    assert f">{call}</tr>" in table
    assert f">kill-caller on worker-1 ({call})</tr>" in page
    assert f"<td>{call}; the call mentioned [" in page


def test_an_explanation_says_when_no_fault_was_active(run):
    run.put(1)
    run.get(0)
    run.mark("pause", node="n2")
    explanation = result_of(run)[0]["counterexample"]["explanation"]
    assert explanation.endswith(
        "No fault was active at that time. The first fault was injected later."
    )


def test_the_promise_of_progress_applies_to_the_replicas_of_gongs_store(run):
    run.mark("kill", replica=1, starts=1)
    for _ in range(10):
        run.wait(1)
        run.recorder.fail(run.recorder.invoke(0, "put", 1, key="x"), "no leader")
    run.mark("restart", replica=1, ends=1)
    result, _ = result_of(run, nodes=3, progress_within_s=2)
    assert result["reason"].startswith("no progress: no write succeeded for 10.0 s")
