"""Trials wait for a failover and for the rejoin, but change no limit and let no broken cluster pass."""

import re
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio

from gong.harness.planning.faults import plan_for
from gong.harness.planning.options import RunOptions
from gong.harness.report.run import write_run_report
from gong.harness.run.display import progress_line, summary
from gong.harness.run.observations import Progress
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.stats.comparison import Group
from gong.harness.stats.failovers import failover_table
from gong.harness.stats.sources import Source
from gong.harness.stats.summary import Limits, measure
from gong.harness.stats.tables import difference_of
from gong.harness.stats.terminal import lines_of
from gong.history import load
from tests.support.harness import sharded_runs
from tests.support.harness.prepared import prepared
from tests.support.harness.routed_cluster import Routed, RoutedTruth

slow = pytest.mark.slow
HEALTHY = RoutedTruth(replicas=((1, 2, 3),), clients="forwarded", election_s=1)
BROKEN = replace(HEALTHY, without_failover=frozenset({0}))


@pytest.fixture
def run(tmp_path, monkeypatch):
    perform = sharded_runs.runner(tmp_path, monkeypatch)
    usual = {"fault_interval_s": None, "awaits_failovers": True, "extends_load": True}
    return lambda truth, **given: perform(
        truth.system(), **usual | {"time_limit_s": 6, "rate": 6} | given
    )


def outcomes(result):
    return [each.outcome for each in result.failovers]


def group_of(result, name):
    history = load(Path(result.run) / "history.jsonl")
    found = measure(Source(name=name), history, is_compared=True, is_plotted=False, limits=Limits())
    return Group([found], name)


def warnings(result):
    return [each for each in result.warnings if "served_by" not in each]


@pytest.mark.parametrize(
    ("given", "has_trials"),
    [
        ({}, True),
        ({"faults": ("kill",)}, False),
        ({"faults": ("all", "kill-leader")}, False),
        ({"awaits_failovers": False}, False),
        ({"overlap": True}, False),
        ({"vary": True}, False),
    ],
)
def test_only_named_faults_on_the_leader_without_a_timetable_are_trials(given, has_trials):
    options = RunOptions(**{"faults": ("kill-leader",), "awaits_failovers": True} | given, seed=1)
    plan = plan_for(options, options.named_faults)
    assert {bool(fault.trial) for fault in plan} == {has_trials}


@slow
def test_a_failover_of_half_a_minute_is_measured_three_times(run):
    result = run(replace(HEALTHY, election_s=30), rate=2)
    # A trial ends with the first write, and at this rate the summary may list reads as not tested.
    others = [each for each in warnings(result) if "no read succeeded" not in each]
    assert (result.outcome, others) == ("passed", [])
    assert [30 <= each.seconds < 31 for each in result.failovers] == [True] * 3
    assert "failovers    3 of 3 failed over, in 30." in summary(result)


@slow
def test_one_missing_failover_is_enough(run):
    result = run(BROKEN, rate=2)
    assert (result.outcome, outcomes(result)) == ("undecided", ["missing"])
    assert "none within 6" in summary(result)


@slow
@pytest.mark.parametrize("limit_s", [8, 16])
def test_a_time_limit_ends_a_trial_but_lets_no_broken_cluster_pass(run, limit_s):
    result = run(BROKEN, extends_load=False, time_limit_s=limit_s)
    assert result.outcome == "undecided"
    assert result.seconds < limit_s + 1


@slow
def test_a_trial_that_the_time_limit_ends_after_a_success_is_not_measured(run):
    result = run(replace(HEALTHY, election_s=20), extends_load=False, time_limit_s=40)
    assert (result.outcome, outcomes(result)) == ("passed", ["served", "not measured"])
    assert not [each for each in result.warnings if each.startswith(("no failover", "no progress"))]


@slow
def test_the_named_kinds_share_a_time_limit(run):
    faults = ("pause-leader", "kill-leader")
    result = run(BROKEN, faults=faults, extends_load=False, time_limit_s=30, rate=2)
    assert [(f.fault, f.outcome) for f in result.failovers] == [(f, "missing") for f in faults]


@slow
def test_the_next_trial_waits_until_the_old_leader_has_rejoined(run, monkeypatch):
    waits = []
    monkeypatch.setattr(Progress, "note_wait", lambda _, what: waits.append(what))
    result = run(replace(HEALTHY, rejoin_s=8), progress_within_s=3)
    assert (result.outcome, outcomes(result)) == ("passed", ["served"] * 3)
    assert all(each.seconds < 2 and 8 <= each.rejoin_s < 9 for each in result.failovers)
    assert result.failovers[0].successor == result.failovers[1].nodes[0]
    assert {"a successor of n1", "n1 to rejoin"} <= {*waits}


@slow
def test_a_node_that_does_not_rejoin_ends_the_trials(run):
    result = run(replace(HEALTHY, rejoin_s=70), rate=2)
    assert outcomes(result) == ["served"]
    assert any("n1 had not rejoined 60 s after" in each for each in result.warnings)


class Replicating(Routed):
    """The nodes are unhealthy for a while after `begin`, although they serve."""

    whole_after_s, whole_at = 8, 0

    async def begin(self, nodes):
        self.whole_at = trio.current_time() + self.whole_after_s

    async def is_healthy(self, node):
        return trio.current_time() >= self.whole_at and await super().is_healthy(node)


@slow
@pytest.mark.parametrize("given", [{}, {"extends_load": False, "time_limit_s": 14}])
def test_the_first_trial_waits_until_each_node_is_healthy(run, given):
    result = run(SimpleNamespace(system=lambda: Replicating(HEALTHY)), rate=3, **given)
    assert (result.outcome, outcomes(result)[0]) == ("passed", "served")
    assert 8 < result.fault_times[0].start_s < 10


@slow
def test_no_trial_hits_a_cluster_that_is_not_healthy_within_the_time_limit(run):
    result = run(SimpleNamespace(system=lambda: Replicating(HEALTHY)), extends_load=False)
    assert (result.outcome, result.faults) == ("undecided", {})
    assert "kill-leader was never injected; n1 was not healthy in the first 6 s" in result.reason


@slow
def test_a_follower_that_never_serves_is_not_waited_for(run):
    result = run(replace(HEALTHY, clients="pinned"))
    assert outcomes(result) == ["served"] * 3
    assert result.seconds < 30


@slow
def test_a_timetable_blames_no_failover_that_waited_for_a_rejoin(run):
    timetable = {"fault_interval_s": 6, "awaits_failovers": False, "extends_load": False}
    truth = replace(HEALTHY, rejoin_s=12)
    result = run(truth, **timetable, time_limit_s=18, progress_within_s=3, rate=20)
    assert result.outcome == "passed", result.reason
    assert result.failovers[1].result == "not measured, because n1 had not rejoined"
    assert round(result.failovers[1].start_s) == 9


@slow
def test_a_replay_performs_the_stored_trials_and_no_others(run, monkeypatch):
    stored = RunDirectory(Path(run(HEALTHY).run)).read_plan()
    assert [fault.trial for fault in stored] == ["once"] * 3
    monkeypatch.setattr(
        sharded_runs, "prepared", lambda *given: replace(prepared(*given), plan=stored[1:2])
    )
    [failover] = run(HEALTHY).failovers
    assert failover.outcome == "served"
    assert failover.start_s >= stored[1].start_s


def test_the_progress_line_says_what_a_trial_waits_for():
    progress = Progress(phase="loading", started_at=1, waits_for="n1 to rejoin")
    assert progress_line(progress, 9).endswith("waiting for n1 to rejoin")


@slow
def test_the_summary_the_statistics_and_the_page_have_the_same_rows(run):
    result = run(HEALTHY)
    directory = RunDirectory(Path(result.run))
    directory.write_result(result)
    row = failover_table(result.failovers).rows[0]
    assert (row[1], row[3]) == ("n1", "n2")
    assert " ".join(row) in " ".join(summary(result).split())
    assert " ".join(row) in " ".join(" ".join(lines_of([group_of(result, "a")], [], 80)).split())
    above_timeline = write_run_report(directory.path).read_text().partition('id="timeline"')[0]
    assert " ".join(row) in re.sub("<td[^>]*>", " ", above_timeline)


@slow
def test_a_comparison_begins_with_the_failovers(run):
    groups = [group_of(run(BROKEN, rate=2), "manual"), group_of(run(HEALTHY), "automatic")]
    pattern = (
        r"After kill-leader in automatic, 3 of 3 failed over, in 1\..* s; "
        r"in manual, 0 of 1 failed over\."
    )
    assert re.fullmatch(pattern, difference_of(groups))
    assert "For manual, these are lower bounds" in " ".join(lines_of(groups, [], 200))
    assert [group.as_json()["failovers"]["missing"] for group in groups] == [1, 0]
