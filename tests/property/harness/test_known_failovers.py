"""Every figure about a leader's crash agrees with a simulation that knows the truth."""

import json
from dataclasses import replace
from math import inf

import msgspec
import pytest

from gong.harness.report.leader_losses import as_measured, failover_periods
from gong.harness.report.tables import coverage_rows
from gong.harness.stats.failovers import failover_table
from gong.harness.stats.outage_limit import excesses_of, longest_of
from gong.harness.stats.summary import fault_summaries, summarize
from gong.harness.stats.table import seconds_text
from gong.harness.timeline.failovers import Failover
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import Outcome
from gong.history.analysis import NS_PER_S
from tests.support.harness.known_outages import DOWN_AT_S, crash_of, drawn, run_of

pytestmark = pytest.mark.slow

ROUNDING_S = 0.002
DENSE = {"rate": (50,), "writes": (0.5,), "clients": (3, 6, 30), "symptom": ("refused", "delayed")}


def crashes(count, **choices):
    for seed in range(count):
        scenario = drawn(seed, **choices)
        crash = crash_of(scenario)
        figures = Figures(Timeline(run_of(scenario, crash)))
        (failover,) = figures.service.failovers
        yield scenario, crash, figures, failover


def successes_s(figures, f, *, node=None, sent_from_s=DOWN_AT_S):
    """Return when the requests succeeded that were sent from a time on, counted from the crash."""
    return sorted(
        each.return_time / NS_PER_S - DOWN_AT_S
        for each in figures.timeline.history.operations
        if (each.f, each.outcome) == (f, Outcome.OK) and node in (None, each.node)
        if each.call_time / NS_PER_S >= sent_from_s
    )


def near(seconds):
    return pytest.approx(seconds, abs=ROUNDING_S)


def test_a_failover_has_the_true_times():
    outcomes = set()
    for scenario, crash, figures, failover in crashes(40, **DENSE):
        write_s, read_s = (successes_s(figures, f)[0] for f in ("write", "read"))
        ended_s = crash.healed_s - DOWN_AT_S
        first_call_s = figures.timeline.history.operations[0].call_time / NS_PER_S
        assert first_call_s + failover.start_s == near(DOWN_AT_S), scenario
        assert failover.successor == "n1", scenario
        assert failover.ended_s == near(ended_s), scenario
        assert failover.outcome == ("served" if write_s <= ended_s else "not measured"), scenario
        assert crash.elected_s <= DOWN_AT_S + failover.election_s + ROUNDING_S, scenario
        assert DOWN_AT_S + failover.election_s <= crash.seen_s + ROUNDING_S, scenario
        if failover.outcome == "served":
            assert failover.election_s <= failover.seconds == failover.first_write_s, scenario
        # The few clients may all have waited for requests of the other kind.
        if scenario.symptom == "refused" or scenario.clients == 30:
            assert (failover.first_write_s, failover.first_read_s) == near((write_s, read_s))
        assert failover.first_write_s in (None, near(write_s)), scenario
        assert failover.first_read_s in (None, near(read_s)), scenario
        if scenario.routing != "sticky":  # those clients never return to the old leader
            follows_s = successes_s(figures, "write", node="n0", sent_from_s=crash.healed_s)[0]
            rejoined_s = max(follows_s, crash.restarted_s - DOWN_AT_S)
            assert failover.rejoin_s == near(rejoined_s - ended_s), scenario
        outcomes.add(failover.outcome)
    assert outcomes == {"served", "not measured"}


def test_all_views_show_the_same_failover_under_any_load():
    for scenario, _, figures, failover in crashes(150):
        (covered,), (summary,) = figures.timeline.coverage, fault_summaries(figures)
        times = {"reads": failover.first_read_s, "writes": failover.first_write_s}
        assert summary.recovery_s == times, scenario
        assert all(s is None or s > scenario.outage_s - ROUNDING_S for s in times.values()), (
            scenario
        )
        assert covered.start_s == summary.start_s == failover.start_s, scenario
        assert covered.seconds == summary.seconds == failover.ended_s, scenario
        assert covered.leader_changed, scenario
        is_timed = failover.outcome == "served" and not failover.reason
        assert bool(covered.writes) == is_timed, scenario
        for kind, each in figures.by_kind.items():
            for outage in each.outages.windows:
                if outage.begin_s < failover.start_s + (times[kind] or 0) - ROUNDING_S:
                    assert outage.seconds <= times[kind] + ROUNDING_S, scenario


def test_the_tables_the_charts_and_the_json_have_the_times_of_the_failover():
    for scenario, _, figures, failover in crashes(40, **DENSE | {"symptom": ("refused",)}):
        times = failover.election_s, failover.first_write_s, failover.rejoin_s
        (row,) = failover_table([failover]).rows
        cells = ["-" if each is None else f"{seconds_text(each)} s" for each in times]
        assert row[2:] == [f"{failover.start_s:.1f} s", "n1", *cells], scenario
        (covered,) = coverage_rows(figures.timeline.coverage, 0, (), [failover])
        assert covered["cells"]["unavailable"] == f"{failover.first_write_s:.1f} s", scenario

        drawn_faults, (period,) = as_measured(figures), failover_periods([failover])
        (band,), leader = drawn_faults.bands, drawn_faults.leaders[-1]
        since_s = [time / NS_PER_S - DOWN_AT_S for time in (band.start, leader.time, band.end)]
        assert since_s == near([0, failover.election_s, failover.ended_s]), scenario
        assert (period.begin_s, period.seconds) == near((failover.start_s, failover.first_write_s))

        summary = summarize(figures, name="", outcome=None, is_virtual=False)
        printed = json.loads(msgspec.json.encode(summary))
        assert msgspec.convert(printed["failovers"], list[Failover]) == [failover], scenario
        assert printed["faults"][0]["recovery_s"]["writes"] == failover.first_write_s, scenario


def test_a_missing_failover_has_no_service_although_the_old_leader_returns():
    for seed in range(10):
        scenario = drawn(seed, outage_s=(11,), is_restarted_late=(False,), **DENSE)
        crash = replace(crash_of(scenario), seen_s=inf)
        figures = Figures(Timeline(run_of(scenario, crash)))
        (failover,), (summary,) = figures.service.failovers, fault_summaries(figures)
        assert (failover.outcome, failover.seconds) == ("missing", near(crash.healed_s - DOWN_AT_S))
        assert (failover.election_s, failover.first_write_s, failover.first_read_s) == (None,) * 3
        assert summary.recovery_s == {"reads": None, "writes": None}, scenario
        assert summary.met_requests == {"reads": True, "writes": True}, scenario
        assert figures.timeline.coverage[0].writes == 0, scenario


def test_a_limit_that_a_failover_exceeds_shows_its_time():
    choices = DENSE | {"is_restarted_late": (True,), "outage_s": (1.05, 3), "symptom": ("refused",)}
    for scenario, _, figures, failover in crashes(20, **choices):
        service = figures.service
        found = excesses_of(service, [failover], service.overlong(0.5), 0.5)
        text = longest_of(found, figures.timeline, 0.5)[1]
        limit_s = max(failover.first_write_s, failover.first_read_s) + ROUNDING_S
        assert failover.first_read_s > failover.seconds + 0.1 or str(failover) in text, scenario
        assert "No other outage" in text, scenario
        assert excesses_of(service, [failover], service.overlong(limit_s), limit_s) == []


def test_writes_without_a_change_of_leader_are_no_failover():
    scenario = drawn(0, is_restarted_late=(True,), **DENSE)
    crash = replace(crash_of(scenario), seen_s=inf)
    figures = Figures(Timeline(run_of(scenario, crash)))
    (failover,), (covered,) = figures.service.failovers, figures.timeline.coverage
    assert failover.outcome == "not measured"
    assert (failover.successor, covered.leader_changed) == (None, False)


def test_writes_that_never_stopped_have_met_the_fault():
    scenario = drawn(0, outage_s=(0,), is_restarted_late=(True,), routing=("random",), **DENSE)
    figures = Figures(Timeline(run_of(scenario, replace(crash_of(scenario), seen_s=inf))))
    (failover,), (summary,) = figures.service.failovers, fault_summaries(figures)
    assert (failover.outcome, summary.met_requests["writes"]) == ("not measured", True)
    assert summary.recovery_s["writes"] == near(successes_s(figures, "write")[0])


def test_a_failover_that_the_load_has_cut_short_has_met_its_requests():
    """The load ends so early that the failed requests are not yet an outage."""
    scenario = drawn(0, **DENSE | {"is_restarted_late": (True,), "symptom": ("refused",)})
    history = run_of(scenario, crash_of(scenario), load_ends_s=DOWN_AT_S + 0.19)
    (summary,) = fault_summaries(Figures(Timeline(history)))
    assert (summary.recovery_s["writes"], summary.met_requests["writes"]) == (None, True)


def test_a_recovery_ends_with_the_load():
    """The requests that were in flight at the end of the load succeed or time out much later."""
    for seed in range(20):
        scenario = drawn(
            seed, outage_s=(3,), symptom=("lost", "delayed"), timeout_s=(5,), rate=(50,)
        )
        crash = replace(crash_of(scenario), healed_s=DOWN_AT_S + 0.4, restarted_s=DOWN_AT_S + 0.5)
        figures = Figures(Timeline(run_of(scenario, crash, load_ends_s=DOWN_AT_S + 1)))
        (summary,) = fault_summaries(figures)
        assert summary.recovery_s == {"reads": None, "writes": None}, scenario
        for after in filter(None, summary.after_end.values()):
            assert (after.seconds, after.has_ended) == (near(0.5), False), scenario
