"""Exact shrinking, branching and the story of a failure, with fake runs."""

import dataclasses
import json
from itertools import islice
from math import inf
from random import Random

import msgspec
import pytest
import trio

from gong.findings import Finding
from gong.harness.cli.shrink import summary
from gong.harness.diagnosis.failure import locate_failure
from gong.harness.diagnosis.next_step import to_check
from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.diagnosis.story import ROWS_MAX, story_of
from gong.harness.faults.plan import PlannedFault, Step
from gong.harness.planning.options import RunOptions
from gong.harness.report.explained import Branching
from gong.harness.run.observations import Progress
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import (
    CHANGES,
    Changes,
    Sent,
    filtering_requests,
    read_requests,
)
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.shrink.branching import Bisection
from gong.harness.shrink.exact import read_parts
from gong.harness.shrink.exact_search import ExactSearch
from gong.harness.shrink.removals import Parts
from gong.harness.shrink.search import Attempt
from gong.harness.timeline.access import Accesses
from gong.harness.workers.budget import Budget
from gong.harness.workloads import Played, Request, play, time_limit
from gong.harness.workloads.steering import Steering, steered
from gong.history import Ok, Recorder, load
from tests.support.command_line import caller

MS = 10**6
GIVEN = Parts(
    changes=Changes(),
    faults=tuple(
        PlannedFault(kind="kill", start_s=1.0 + n, length_s=0.5, seed=n) for n in range(8)
    ),
    requests=[Sent(n % 4, n // 4, n / 4, "wrote", 1 + n * 250 * MS) for n in range(40)],
    load_s=10.0,
)
NEEDED = {(0, 0), (2, 5)}


async def shrunk(fails, *, schedules=3, jobs=2, given=GIVEN, stopped_by=None, uses_budget=False):
    async def perform(changes):
        await trio.sleep(1)
        end_s = changes.load_s or GIVEN.load_s
        faults = given.faults if changes.faults is None else changes.faults
        requests = GIVEN.requests if changes.kept is None else changes.kept
        parts = Parts(
            changes=changes,
            faults=tuple(each for each in faults if each.start_s < end_s),
            requests=[each for each in requests if each.end_s < end_s],
            load_s=end_s,
        )
        return Attempt(outcome="failed"), parts if fails(parts) else None

    search = ExactSearch(
        perform=perform,
        best=given,
        failure=Attempt(outcome="failed"),
        schedules_max=schedules,
        jobs=jobs,
        uses_budget=uses_budget,
    )
    await search.run(Budget(1e6, clock=trio.current_time))
    assert search.stopped_by == stopped_by
    return search.best


def test_an_application_is_tried_with_one_suspect_and_its_set_up_and_then_without_faults():
    parts = dataclasses.replace(GIVEN, suspects=GIVEN.faults[4:], set_up=frozenset({(0, 0)}))
    parts = dataclasses.replace(parts, evidence=frozenset({(1, 0)}))
    changes, second, *others, last = map(parts.without, parts.removals())
    assert second.faults == ()
    assert not any(GIVEN.requests[0] in each.removed for each in (second, *others))
    assert last.removed == (GIVEN.requests[0],)
    assert changes.faults == (GIVEN.faults[4],)
    assert [each.end_s for each in changes.kept[:3]] == [0, 0.25, 2]
    assert 8.5 <= changes.load_s < 9


async def test_elections_are_removed_before_requests_are_bound_to_their_clients(autojump_clock):
    steps = tuple(Step(kind="isolate", seed=n) for n in range(1, 7))
    strategy = msgspec.structs.replace(GIVEN.faults[0], steps=steps)
    free = [steps]

    def fails(parts):
        left = parts.faults[0].steps if parts.faults else ()
        if parts.changes.kept is None:
            free.append(left)
        return left in free and {2, 5} <= {each.seed for each in left or ()}

    best = await shrunk(fails, given=dataclasses.replace(GIVEN, faults=(strategy, GIVEN.faults[1])))
    assert [step.seed for fault in best.faults for step in fault.steps] == [2, 5]
    assert best.requests == GIVEN.requests[:1]  # times count from it


async def test_a_fault_is_removed_before_the_requests_make_it_seem_necessary(autojump_clock):
    best = await shrunk(lambda parts: parts.changes.kept is None or bool(parts.faults))
    assert not best.faults


async def test_a_fault_is_tried_again_once_the_requests_are_fixed(autojump_clock):
    def fails(parts):
        is_lucky = parts.changes.kept is not None or parts.faults == GIVEN.faults
        return is_lucky and 7 in {each.seed for each in parts.faults}

    assert [each.seed for each in (await shrunk(fails)).faults] == [7]


def test_the_fault_during_which_a_write_was_lost_is_tried_alone_and_early():
    # A drill is planned for a moment, and lasts until its steps are done.
    ends_s = {each: each.start_s + 0.9 for each in GIVEN.faults}
    parts = dataclasses.replace(GIVEN, ends_s=ends_s, cause_after_s=6.7, failed_at_s=8.5)
    early, none, *later = map(parts.without, parts.removals())
    in_place = next(each for each in later if len(each.faults) == 1)
    assert (none.faults, none.load_s) == ((), 11.5)
    assert ([(f.seed, f.start_s) for f in early.faults], early.load_s) == ([(5, 2)], 7.5)
    assert in_place.faults == (GIVEN.faults[5],)


def test_the_first_run_cuts_even_a_short_time_after_the_failure():
    parts = dataclasses.replace(GIVEN, failed_at_s=8.95)
    assert not [*parts.cuts()]
    assert [each.end_s for each in parts.cuts(is_first_run=True)] == [9]


async def test_the_last_trial_gets_all_its_schedules_before_any_long_run(autojump_clock):
    late = msgspec.structs.replace(GIVEN.faults[1], start_s=90.0)
    given = dataclasses.replace(GIVEN, faults=(GIVEN.faults[0], late), load_s=92.0, failed_at_s=91)
    lengths = []
    await shrunk(lambda p: lengths.append(p.load_s), given=given, jobs=1, stopped_by="stagnation")
    assert lengths[:4] == [6, 6, 6, 94]


def test_all_steps_of_a_kind_are_removed_at_once():
    kinds = ["pause", "kill", "pause", "kill"]
    steps = tuple(Step(kind=kind, seed=seed) for seed, kind in enumerate(kinds))
    storm = PlannedFault(kind="storm", start_s=1, length_s=1, steps=steps)
    parts = dataclasses.replace(GIVEN, faults=(storm,))
    left = [[s.seed for f in parts.without(each).faults for s in f.steps] for each in parts.kinds]
    assert left == [[0, 2], [1, 3], []]


def test_a_candidate_ends_soon_after_a_failure_that_has_ended_the_load(tmp_path):
    run = RunDirectory.create(RunOptions(out=tmp_path, time_limit_s=180))
    run.history.write_text("")
    run.write_plan(GIVEN.faults[:1])
    times = [{"kind": "kill", "planned_s": 1.0, "start_s": 1.0, "end_s": 5}]
    result = RunResult.of({"outcome": "failed", "fault_times": times, "seconds": 5.0})
    parts = read_parts(run.path, result)
    assert parts.without(next(parts.removals())).load_s == 8


async def test_a_search_ends_if_the_faults_are_settled_and_no_request_can_go(autojump_clock):
    def fails(parts):
        return len(parts.requests) == 40 and 7 in {each.seed for each in parts.faults}

    best = await shrunk(fails, stopped_by="stagnation")
    assert [each.seed for each in best.faults] == [7]
    assert trio.current_time() < 25


def has_the_cause(parts):
    return {1, 3} <= {f.seed for f in parts.faults} and {r.name for r in parts.requests} >= NEEDED


@pytest.mark.parametrize("jobs", [1, 5])
async def test_only_the_needed_faults_requests_and_clients_remain(autojump_clock, jobs):
    best = await shrunk(has_the_cause, jobs=jobs)
    assert [each.seed for each in best.faults] == [1, 3]
    assert {each.name for each in best.requests} == NEEDED
    assert (best.clients, best.load_s) == (2, 5.6)
    assert not best.changes.branches


@pytest.mark.slow
async def test_another_schedule_brings_back_a_failure_that_a_removal_has_hidden(autojump_clock):
    def fails(parts):
        return has_the_cause(parts) and bool(parts.changes.branches)

    assert await shrunk(fails, schedules=1, stopped_by="stagnation") == GIVEN
    best = await shrunk(fails, schedules=2)
    assert {each.name for each in best.requests} == NEEDED
    assert all(each.is_only_schedule for each in best.changes.branches)


async def test_the_kept_requests_keep_their_times(autojump_clock, tmp_path):
    (tmp_path / CHANGES).parent.mkdir()

    async def sent(latency_s):
        began, calls, played, stop = trio.current_time(), [], Played(), trio.Event()
        keys, progress = iter(range(100)), Progress()

        async def worker(request):
            calls.append((request.key, round(trio.current_time() - began, 3)))
            await trio.sleep(latency_s)
            return Ok()

        with filtering_requests(
            tmp_path, [worker], played=played, progress=progress, stop=stop, accesses=Accesses()
        ) as workers:
            writes = time_limit(lambda _: Request("write", next(keys), 1), 4.5)
            await play(writes, workers, random=Random(0), stop=stop, played=played)
        return calls, list(played.keys), progress.writes

    assert await sent(1) == ([(n, n) for n in range(5)], [0, 1, 2, 3, 4], 0)
    requests = tuple(read_requests(tmp_path))
    changes = Changes(kept=requests[1::2], removed=requests[::2])
    (tmp_path / CHANGES).write_bytes(msgspec.json.encode(changes))
    assert await sent(0.1) == ([(1, 1), (3, 3)], [1, 3], 3)


async def test_a_removed_request_serves_a_burst_as_it_did_before(autojump_clock, tmp_path):
    (tmp_path / CHANGES).parent.mkdir()
    changes = Changes(kept=(), removed=(Sent(0, 0, 1.0, "wrote"),))
    (tmp_path / CHANGES).write_bytes(msgspec.json.encode(changes))
    steering, stop = Steering(), trio.Event()
    burst = steering.send([0], 1, is_read=False, retries=3)
    writes = steered(Request("write", "x", 1), steering, rate=None, is_pure=False)
    with filtering_requests(
        tmp_path, [None], played=Played(), progress=Progress(), stop=stop, accesses=Accesses()
    ) as workers:
        await play(writes, workers, random=Random(0))
    assert burst.is_served.is_set()


@pytest.mark.parametrize(("load_s", "start_s"), [(10, 3.9), (3, 1)], ids=["in time", "too late"])
def test_a_fault_that_let_calls_pass_starts_just_before_its_own(tmp_path, load_s, start_s):
    run = RunDirectory.create(RunOptions(out=tmp_path))
    with Recorder(run.history, lambda: 4000 * MS) as recorder:
        recorder.annotate("nemesis", "kill", {"node": "api", "ids": [], "starts": 1})
    run.write_plan(GIVEN.faults[:1])
    times = [{"kind": "kill", "planned_s": 1.0, "start_s": 1.0, "end_s": 5}]
    result = RunResult.of({"outcome": "failed", "fault_times": times, "seconds": load_s})
    parts = read_parts(run.path, result)
    assert [(each.start_s, parts.ends_s[each]) for each in parts.faults] == [(start_s, 5)]


def test_another_assertion_is_another_failure():
    first, same, other = (
        Attempt.of(RunResult(outcome="failed", findings=[found]))
        for found in (Finding(level="failure", kind="broken assertion", subject=s) for s in "aab")
    )
    assert same.fails_like(first)
    assert not other.fails_like(first)


@pytest.mark.parametrize(("kind", "count"), [("stuck", 0), ("no progress", 2), ("unavailable", 3)])
def test_requests_that_show_progress_are_not_removed(tmp_path, kind, count):
    run = RunDirectory.create(RunOptions(out=tmp_path))
    run.history.write_text("")
    run.write_plan(GIVEN.faults[:1])
    (run.path / CHANGES).parent.mkdir()
    requests = [Sent(0, n, 0.5 + n, "wrote") for n in range(3)]
    (run.path / "virtual-time/requests.json").write_bytes(msgspec.json.encode(requests))
    times = [{"kind": "kill", "planned_s": 1.0, "start_s": 1.25, "end_s": 9}]
    found = [{"level": "failure", "kind": kind}]
    result = RunResult.of({"outcome": "failed", "findings": found, "fault_times": times})
    parts = read_parts(run.path, result)
    assert len(parts.evidence) == count
    assert [each.start_s for each in parts.faults] == [1.25]


async def bisected(share_at):
    async def branch(at_s, seed):
        await trio.sleep(1)
        share = share_at(at_s)
        if share is None:
            return "diverged"
        return "failed" if seed % 4 < 4 * share else "did not fail"

    found = Branching(anomaly="stale read", end_s=60.0)
    await Bisection(branch=branch, found=found, branches=12, resolution_s=0.6, jobs=2).run(1e6)
    return found


async def test_bisection_finds_both_jumps_with_few_branches(autojump_clock):
    found = await bisected(lambda at_s: 0 if at_s < 13 else 0.75 if at_s < 41 else 1)
    (_, low, high), (_, before, after) = found.windows()
    assert high.at_s - 2.4 <= low.at_s < 13 <= high.at_s
    assert after.at_s - 0.6 <= before.at_s < 41 <= after.at_s
    assert (
        "inevitable between 40.781 s and 41.250 s: it occurred in 9 of 12" in found.sentences()[1]
    )
    assert sum(each.branches for each in found.moments) < 12 * len(found.moments)
    assert len(found.moments) <= 12


@pytest.mark.parametrize(
    ("share", "words"),
    [(1, "inevitable from the start"), (0, "not inevitable at 60.000 s"), (None, "did not repeat")],
)
async def test_a_search_without_a_jump_says_so(autojump_clock, share, words):
    found = await bisected(lambda _: share)
    assert not found.windows()
    assert words in " ".join(found.sentences())


def test_the_story_has_what_could_influence_the_violation_and_merges_routine(tmp_path):
    times = iter([0, 5000 * MS, 5010 * MS])
    with Recorder(tmp_path / "history.jsonl", lambda: next(times)) as recorder:
        recorder.annotate("nemesis", "note")
        recorder.ok(recorder.invoke(0, "read", key="x", node="a"), 7)
    messages = [(100 * n, "b", "a", "beat", {"n": n}, True) for n in range(1, 40)]
    messages += [(4100, "c", to, "vote", {"term": 2}, to == "b") for to in "ab"]
    messages += [(4200, "b", "a", "news", {}, True), (4300, "c", "b", "too late", {}, True)]
    with (tmp_path / "messages.jsonl").open("w") as file:
        for ms, by, to, kind, body, arrives in messages:
            entry = {"id": 0, "sent": ms * MS, "arrived": (ms + 1) * MS if arrives else None}
            entry |= {"by": by, "src": by, "dest": to, "type": kind, "body": body}
            print(json.dumps(entry), file=file)
    lines = ["tick 1\n", "tick 2\n", 'got {"type": "news"}\n', "I lead\n", "after the end\n"]
    (tmp_path / "logs").mkdir()
    (tmp_path / "logs" / "a.log").write_text("".join(lines))
    with (tmp_path / "log-times.jsonl").open("w") as file:
        for count, ms in enumerate((50, 150, 4210, 4220, 6000), start=1):
            size = len("".join(lines[:count]))
            print(json.dumps({"log": "a.log", "time": ms * MS, "size": size}), file=file)
    history = load(tmp_path / "history.jsonl")
    failure = locate_failure(tmp_path, history, {"counterexample": {"operations": [0]}})
    assert [(row.source, row.text) for row in story_of(tmp_path, history, failure, origin=0)] == [
        ("a log", "tick 1 (and 1 more like it)"),
        ("b → a", "beat n=1 (and 38 more like it)"),
        ("c → a, b", "(lost to a) vote term=2"),
        ("b → a", "news"),
        ("a log", "I lead"),
        ("process 0 → a", "#0 read x: returned 7"),
    ]


def test_routine_traffic_does_not_crowd_a_rare_message_out_of_the_story(tmp_path):
    spans = [(100 * n, 100 * n + 50) for n in range(1, 8)] + [(5000, 5050)]
    times = iter(ms * MS for span in spans for ms in span)
    with Recorder(tmp_path / "history.jsonl", lambda: next(times)) as recorder:
        for _ in spans:
            recorder.ok(recorder.invoke(0, "read", key="x", node="a"), 7)
    messages = [(begin + n, {"ok": True, "n": n}) for begin, _ in spans for n in range(1, 11)]
    messages.append((3000, {"ok": False}))
    with (tmp_path / "messages.jsonl").open("w") as file:
        for ms, body in messages:
            entry = {"id": 0, "sent": ms * MS, "arrived": (ms + 1) * MS, "body": body}
            print(json.dumps(entry | {"by": "b", "src": "b", "dest": "a", "type": "t"}), file=file)
    history = load(tmp_path / "history.jsonl")
    failure = locate_failure(tmp_path, history, {"counterexample": {"operations": [*range(8)]}})
    rows = story_of(tmp_path, history, failure, origin=0)
    assert len(rows) <= ROWS_MAX
    assert "t ok=false" in [row.text for row in rows]
    assert sum("returned 7" in row.text for row in rows) == len(spans)


@pytest.mark.parametrize("recorded", [5, 8])
def test_the_summary_explains_counts_that_differ_from_those_of_the_report(recorded):
    size = {"faults": [], "clients": 1, "operations": 5, "time_limit_s": 1}
    result = {"reproduced": True, "anomaly": "stale read", "original": size, "smallest": size}
    result |= dict.fromkeys(("attempts", "failures", "measured", "identical"), 1)
    result |= {"stopped_by": None, "injected": [], "report": "", "replay": ""}
    text = summary(result | {"recorded_operations": recorded})
    assert (f"whole run    0 faults, {recorded} operations" in text) == (recorded == 8)


def test_the_summary_counts_the_steps_of_removed_faults_and_has_no_negative_zero():
    def size(*counts):
        faults = [{"kind": "storm", "seed": n, "steps": [{}] * n} for n in counts]
        return {"faults": faults, "clients": 1, "operations": 5, "time_limit_s": 1}

    storm = {"fault": "storm", "nodes": [], "start_s": -0.0001, "seconds": None}
    result = {"reproduced": True, "anomaly": "lost write", "recorded_operations": 5}
    result |= {"original": size(2, 7), "smallest": size(2), "injected": [storm]}
    result |= dict.fromkeys(("attempts", "failures", "measured", "identical"), 1)
    text = summary(result | {"stopped_by": None, "report": "", "replay": ""})
    assert "removed      1 fault, 7 steps\n" in text
    assert "storm at 0.000 s" in text


@pytest.mark.parametrize("words", [("explain",), ("inspect", "--at", "1")])
def test_a_run_in_real_time_is_refused(tmp_path, capsys, words):
    done = caller(capsys)(*words, RunDirectory.create(RunOptions(out=tmp_path)).path)
    assert done.code == 254
    assert "expects a run that was made with --virtual-time" in done.err


def test_the_story_does_not_mistake_an_arrow_in_a_value_for_a_result(tmp_path):
    with Recorder(tmp_path / "history.jsonl") as recorder:
        recorder.ok(recorder.invoke(0, "write", key="x", value="a → b", node="a"))
    history = load(tmp_path / "history.jsonl")
    failure = locate_failure(tmp_path, history, {"counterexample": {"operations": [0]}})
    (row,) = story_of(tmp_path, history, failure, origin=0)
    assert row.text.endswith(": ok")


TRIALS = dataclasses.replace(
    GIVEN,
    faults=tuple(
        PlannedFault(kind="storm", start_s=2.0 + 10 * n, length_s=0.1, seed=n) for n in range(10)
    ),
    load_s=102.0,
)
TRIALS = dataclasses.replace(TRIALS, ends_s={each: each.start_s + 10 for each in TRIALS.faults})


@pytest.mark.parametrize(
    ("failed_at_s", "cause_after_s", "ends_s"),
    [
        (47.0, 45.0, [47.1]),
        (103.0, 45.0, [51.9, 71.9, 81.9, 91.9]),
        (None, inf, [51.9, 71.9, 81.9, 91.9]),
    ],
    ids=["seen under load", "seen by the final reads", "not dated"],
)
def test_the_first_candidates_only_end_earlier(failed_at_s, cause_after_s, ends_s):
    parts = dataclasses.replace(TRIALS, failed_at_s=failed_at_s, cause_after_s=cause_after_s)
    first = [*map(parts.without, islice(parts.removals(), len(ends_s)))]
    assert first == [Changes(load_s=end_s) for end_s in ends_s]


def test_the_earlier_trials_go_first_and_take_their_time_with_them():
    parts = dataclasses.replace(TRIALS, failed_at_s=101.95, cause_after_s=95.0)
    alone, _, pair, half, *_ = map(parts.without, parts.removals())
    assert [[f.seed for f in each.faults] for each in (alone, pair, half)] == [
        [9],
        [8, 9],
        [5, 6, 7, 8, 9],
    ]
    assert (alone.faults[0].start_s, alone.load_s) == (2, 14.95)
    assert parts.without(next(parts.removals()), seed=1).branches


@pytest.mark.medium
async def test_a_given_budget_buys_more_schedules(autojump_clock):
    def fails(parts):
        return 7 in {f.seed for f in parts.faults} and 5 in {b.seed for b in parts.changes.branches}

    given = dataclasses.replace(GIVEN, faults=GIVEN.faults[7:])
    assert await shrunk(fails, given=given, stopped_by="stagnation") == given
    assert len((await shrunk(fails, given=given, uses_budget=True)).requests) <= 10


@pytest.mark.parametrize(("passed", "limit"), [(0, "2m"), (20, "10m")])
def test_the_next_command_has_the_time_that_a_rare_failure_needs(passed, limit):
    recurrence = Recurrence(failed=1, passed=passed, run_cpu_s=4.0)
    assert to_check("small", recurrence) == f"gong replay small --search {limit}"
