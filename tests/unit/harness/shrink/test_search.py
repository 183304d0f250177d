"""The search of `gong shrink`, with fake runs on a virtual clock."""

import json
from itertools import count

import msgspec
import pytest
import trio
from msgspec.structs import replace

from gong.harness.cli import main
from gong.harness.cli.shrink import summary
from gong.harness.diagnosis.fingerprint import Signature
from gong.harness.faults.plan import FaultTimes, Moment, PlannedFault, Step
from gong.harness.shrink.attempts import read_failure
from gong.harness.shrink.candidates import Candidate, smaller
from gong.harness.shrink.search import Attempt, Search
from gong.harness.shrink.shrinking import result_of
from gong.harness.workers.budget import Budget

STALE = Attempt(outcome="failed", anomaly="stale read", run="given")
PASSED = Attempt(outcome="passed")
GIVEN = Candidate(
    faults=tuple(
        PlannedFault(kind="kill", start_s=2.0 + 5 * seed, length_s=2.0, target=1, seed=seed)
        for seed in range(11)
    ),
    clients=20,
    time_limit_s=60.0,
)


def needs_two_faults(run):
    lasting = {fault.seed for fault in run.faults if fault.length_s >= 2}
    return STALE if {3, 8} <= lasting and run.clients >= 3 else PASSED


def search_for(behaviour):
    async def perform(candidate):
        await trio.sleep(candidate.time_limit_s)
        return behaviour(candidate)

    return Search(perform=perform, best=GIVEN, failure=STALE, attempts_max=3, measurements=6)


async def test_only_the_needed_faults_clients_and_seconds_remain(autojump_clock):
    search = search_for(needs_two_faults)
    await search.run(Budget(1e6, clock=trio.current_time))
    assert [fault.seed for fault in search.best.faults] == [3, 8]
    assert (search.best.clients, search.best.time_limit_s) == (3, 6)
    assert search.stopped_by is None
    text = summary(result_of(search, GIVEN))
    assert text.startswith("REPRODUCED: stale read with 2 faults, 3 clients, 6 s")
    assert "6 of 6 fresh attempts" in text
    assert "kill on node 1 at 4 s, for 2 s" in text


@pytest.mark.parametrize("restart_s", [0, 15])
async def test_a_late_crash_point_shrinks_to_one_early_crash(autojump_clock, restart_s):
    def reaches_the_last_point(run):
        now = 0
        for fault in run.faults:
            now = max(now, fault.start_s) + 5  # the wait for the point
            if fault.seed == 10 and now < run.time_limit_s:
                return STALE
            now += restart_s
        return PASSED

    crashes = tuple(Step(kind="crash", at=Moment("file", p)) for p in ("load", "recovery"))
    faults = (replace(f, kind="crash-points", length_s=0.1, steps=crashes) for f in GIVEN.faults)
    search = search_for(reaches_the_last_point)
    given = search.best = replace(GIVEN, faults=tuple(faults), time_limit_s=240.0)
    await search.run(Budget(1e6, clock=trio.current_time))
    assert [(f.seed, f.start_s, f.steps) for f in search.best.faults] == [(10, 1, crashes[:1])]
    assert search.best.time_limit_s == 7
    assert "11 faults in 22 steps" in summary(result_of(search, given))


def times_of(faults, late_s=0):
    return tuple(
        FaultTimes(
            kind=f.kind, planned_s=f.start_s, start_s=f.start_s + late_s, end_s=f.end_s + late_s
        )
        for f in faults
    )


@pytest.mark.parametrize(("needed", "attempts"), [(set(), 3), ({6}, 2), ({5, 6}, 8)])
async def test_the_faults_before_the_failure_are_tried_first(autojump_clock, needed, attempts):
    tried = []

    def behaviour(run):
        tried.append({fault.seed for fault in run.faults})
        suspects = times_of(fault for fault in run.faults if fault.seed <= 6)
        return replace(STALE, suspects=suspects) if needed <= tried[-1] else PASSED

    await search_for(behaviour).run(Budget(1e6, clock=trio.current_time))
    assert tried.index(needed) + 1 == attempts


def test_a_suspect_is_tried_early_and_then_at_its_actual_time():
    early, late, *_ = smaller(GIVEN, suspects=times_of(GIVEN.faults[:3], late_s=20))
    assert ([(f.seed, f.start_s) for f in early.faults], early.time_limit_s) == ([(2, 1)], 4)
    assert ([(f.seed, f.start_s) for f in late.faults], late.time_limit_s) == ([(2, 32)], 35)


@pytest.mark.parametrize(
    ("counterexample", "failed_at_s", "suspects"),
    [({"operations": [0, 1, 2]}, 30, 3), (None, 40, 11)],
)
def test_a_failure_is_dated_from_its_history(tmp_path, counterexample, failed_at_s, suspects):
    events = [
        {"type": kind, "process": 0, "f": "write", "value": 1, "time": number * 10**10}
        for number, kind in enumerate(["invoke", "ok"] * 3 + ["invoke", "info"])
    ]
    (tmp_path / "history.jsonl").write_text("".join(f"{json.dumps(e)}\n" for e in events))
    times = times_of(GIVEN.faults)
    result = {"outcome": "failed", "counterexample": counterexample, "fault_times": times}
    (tmp_path / "result.json").write_bytes(msgspec.json.encode(result))
    failure = read_failure(tmp_path)
    assert (failure.failed_at_s, failure.suspects) == (failed_at_s, times[:suspects])


async def test_the_rate_of_a_flaky_failure_comes_from_fresh_attempts(autojump_clock):
    numbers = count(1)
    search = search_for(lambda run: PASSED if next(numbers) % 3 else needs_two_faults(run))
    await search.run(Budget(1e6, clock=trio.current_time))
    assert len(search.best.faults) == 2
    assert (search.measured_failures, len(search.measured)) == (2, 6)


async def test_another_anomaly_does_not_accept_a_candidate(autojump_clock):
    other = Attempt(outcome="failed", anomaly="stuck")
    search = search_for(lambda run: STALE if run == GIVEN else other)
    await search.run(Budget(1e6, clock=trio.current_time))
    assert search.best == GIVEN


@pytest.mark.parametrize("anomaly", ["lost write", "lost update"])
async def test_a_missed_write_reproduces_under_another_name(autojump_clock, anomaly):
    other = Attempt(outcome="failed", anomaly=anomaly)
    search = search_for(lambda run: other if needs_two_faults(run) is STALE else PASSED)
    await search.run(Budget(1e6, clock=trio.current_time))
    assert (len(search.best.faults), search.measured_failures) == (2, 6)


def test_a_search_without_attempts_says_nothing_about_the_failure():
    result = result_of(search_for(lambda _: PASSED), GIVEN)
    assert summary(result).startswith("NOT REPRODUCED: no attempt was completed")


async def test_a_failure_that_does_not_reproduce_is_not_shrunk(autojump_clock):
    search = search_for(lambda _: PASSED)
    await search.run(Budget(1e6, clock=trio.current_time))
    result = result_of(search, GIVEN)
    assert (result["smallest"], result["replay"], result["attempts"]) == (None, None, 3)
    assert summary(result).startswith("NOT REPRODUCED")


async def test_the_budget_leaves_time_for_the_measurement(autojump_clock):
    search, began = search_for(needs_two_faults), trio.current_time()
    await search.run(Budget(600, clock=trio.current_time))
    assert trio.current_time() - began <= 600
    assert search.stopped_by == "budget"
    assert search.best != GIVEN
    assert search.measured


async def test_an_interrupted_search_has_the_best_result_so_far(autojump_clock):
    search = search_for(needs_two_faults)
    with trio.move_on_after(200):
        await search.run(Budget(1e6, clock=trio.current_time))
    result = result_of(search, GIVEN)
    assert (result["stopped_by"], result["rate"]) == ("interrupt", None)
    assert result["smallest"]["time_limit_s"] < GIVEN.time_limit_s


def test_the_first_candidate_ends_soon_after_the_violation():
    first = next(smaller(GIVEN, failed_at_s=8.5))
    assert (first.time_limit_s, len(first.faults)) == (10, 2)


@pytest.mark.parametrize(
    ("result", "message"),
    [
        ({"outcome": "passed"}, "did not fail"),
        ({"outcome": "undecided", "reason": "too quiet"}, "did not fail"),
        ({"counterexample": 3}, "result.json: Expected `object"),
        ([], "result.json: Expected `object"),
    ],
)
def test_a_run_that_did_not_fail_is_refused(tmp_path, capsys, result, message):
    (tmp_path / "result.json").write_text(json.dumps(result))
    with pytest.raises(SystemExit, match="254"):
        main(["shrink", str(tmp_path)])
    assert message in capsys.readouterr().err


async def test_a_lost_write_stays_one_and_another_failure_is_reported(autojump_clock):
    lost = Attempt(outcome="failed", anomaly="lost write")
    cached = replace(STALE, signature=Signature(reappears=True), run="other")
    outcomes = {0: cached, 1: cached}
    search = search_for(lambda run: outcomes.get(len(run.faults), lost))
    search.failure = search.original = lost
    await search.run(Budget(1e6, clock=trio.current_time))
    assert len(search.best.faults) == 2
    assert "also found   stale read\n               other" in summary(result_of(search, GIVEN))
