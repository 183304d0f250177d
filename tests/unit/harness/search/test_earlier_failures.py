"""Stored failures, the check of a fix and `--keep-going`, with runs that are only prepared."""

import json
import os
import re
import shutil
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest
import trio
from trio.testing import MockClock

import gong as package
from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.faults.plan import Moment, PlannedFault, Step
from gong.harness.loading.jobs import prepare_job
from gong.harness.planning.options import RunOptions
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import CHANGES, Changes, Sent
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.search.exact_run import exact_replay, link_to
from gong.harness.search.keeping import keep_failure
from gong.harness.search.next_command import CommandLine
from gong.harness.search.original import add_original
from gong.harness.search.planning import check_of
from gong.harness.search.recurring import measure_recurrence
from gong.harness.search.retries import Retry
from gong.harness.search.running import Search
from gong.harness.search.scenario import Scenario, _hurried, _overtime_s, scenario_of
from gong.harness.search.tally import Tally
from gong.harness.virtual.shell import shell_of
from gong.harness.virtual.supervisor import environment
from gong.harness.workers.budget import Budget
from tests.support.command_line import caller
from tests.support.pages import blocks, read
from tests.support.programs import small_store

pytestmark = pytest.mark.medium

SYSTEM = f"{small_store.__file__}:System"
SEARCH = ("run", "--system", SYSTEM, "--no-virtual-time", "--no-vary", "--failures=failures")
CHECK = ("run", "--replay=runs/latest")
AT = Moment("log", point="flushed table #")
PASSED = {"outcome": "passed"}


RELIABLE = Recurrence(failed=3)


def failed(subject="a", recurrence=RELIABLE):
    found = {"level": "failure", "kind": "broken assertion", "subject": subject}
    return {"outcome": "failed", "reason": subject, "findings": [found], "recurrence": recurrence}


class Runs:
    """Returns the `results` in order, each after one second of the search's clock."""

    def __init__(self):
        self.results, self.prepared, self.at = [], [], AT

    async def __call__(self, job, out):
        await trio.sleep(1)
        is_attempt = job.plan is not None
        if not is_attempt:
            steps = (Step(kind="kill", at=self.at),)
            entry = PlannedFault(kind="kill-at-event", start_s=1, length_s=1, steps=steps)
            job = replace(job, plan=(entry,))
        run = prepare_job(job.with_options(out=out))
        self.prepared.append(run if is_attempt else None)
        (directory := RunDirectory.create(run.options)).write_plan(run.plan)
        usual = {"run": str(directory.path), "ok": 9, "faults": {"kill-at-event": 1}}
        return RunResult.of(usual | {"reached": [self.at.place]} | self.results.pop(0))


@pytest.fixture
def runs(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", runs := Runs())
    monkeypatch.setattr("gong.harness.search.running.write_run_report", lambda path: None)
    run = trio.run
    monkeypatch.setattr(trio, "run", lambda *a: run(*a, clock=MockClock(autojump_threshold=0)))
    return runs


@pytest.fixture
def search(runs, capsys):
    def perform(results, *arguments):
        runs.results, runs.prepared = [*results], []
        return caller(capsys)(*arguments, f"--search={len(results) + 0.5}", "--jobs=1")

    return perform


def stored():
    return sorted(Path("failures").iterdir())


def test_a_search_that_goes_on_keeps_one_run_of_each_kind(search):
    done = search([failed("a"), PASSED, failed("b"), failed("a")], *SEARCH, "--keep-going")
    kinds = json.loads(Path("runs/latest/result.json").read_text())["search"]["failures"]
    assert [(each["subject"], each["runs"]) for each in kinds] == [("a", 2), ("b", 1)]
    assert {*map(str, Path("runs").glob("kv-*"))} == {each["run"] for each in kinds}
    assert (done.code, len(stored())) == (1, 2)
    assert "failure 2    broken assertion: b, in 1 run" in done.out


def test_a_search_cannot_pass_if_it_has_no_time_for_a_stored_failure(search, runs, capsys):
    search([failed(name) for name in "abcd"], *SEARCH, "--keep-going")
    runs.results = [PASSED] * 4
    done = caller(capsys)(*SEARCH, "--search=1.2", "--jobs=1")
    assert done.code == 2
    assert "no time was left for the stored failure" in done.out


def test_stored_failures_go_first_and_leave_time_for_new_runs(search, runs):
    search([failed()], *SEARCH, "--seed=7", "--clients=3", "--keys=2")
    done = search([PASSED] * 5, *SEARCH, "--seed=100", "--keys=4")
    tried = [
        run and (run.options.seed, run.options.clients, run.options.keys) for run in runs.prepared
    ]
    assert tried == [(7, 3, 4), (101, 3, 4), (7, 3, 4), None, None]
    assert runs.prepared[2].changes.branches
    assert "gong tried 1 stored failure again, and no run failed." in done.out
    assert "reached 3 times" in search([PASSED] * 5, *SEARCH, "--verbose").out


def test_a_failure_is_stored_once(search):
    search([failed()], *SEARCH)
    assert "Not fixed: it still fails" in search([PASSED, failed()], *SEARCH).out
    assert len(stored()) == 1


def test_a_failure_in_real_time_is_tried_in_real_time(search, runs):
    search([failed()], *SEARCH)
    search([failed()], *(each for each in SEARCH if each != "--no-virtual-time"))
    assert not runs.prepared[0].options.virtual_time


def test_a_stored_failure_does_not_inject_what_the_search_rules_out(search, runs):
    search([failed()], *SEARCH)
    done = search([PASSED], *SEARCH, "--faults=pause")
    assert (done.code, runs.prepared) == (2, [None])
    assert "was not tried: it needs kill-at-event" in done.out
    assert "--known-failure 'untried failure'" in done.out
    assert search([PASSED], *SEARCH, "--faults=pause", "--known-failure=untried failure").code == 0


def test_the_stored_failure_of_another_test_leaves_no_gap(search):
    search([failed()], *SEARCH)
    stored()[0].write_text(stored()[0].read_text().replace("small_store", "other"))
    done = search([PASSED], *SEARCH, "--faults=pause", "--verbose")
    assert (done.code, "was not tried" in done.out) == (0, True)


@pytest.mark.parametrize(("last", "code"), [(PASSED, 0), (PASSED | {"reached": []}, 2)])
def test_a_stored_failure_gets_six_runs_to_reach_its_steps(search, runs, capsys, last, code):
    search([failed()], *SEARCH)
    missed = {"outcome": "undecided", "reached": []}
    runs.results = [missed, PASSED, *[missed] * 4, last]
    done = caller(capsys)(*SEARCH, "--search=0.1", "--jobs=1")
    assert (done.code, runs.results) == (code, [])
    assert ("was not tested: the code no longer reaches" in done.out) == bool(code)


@pytest.mark.parametrize(
    ("results", "code", "text"),
    [
        ([PASSED, failed("a")], 1, "Not fixed: it still fails"),
        ([failed("b"), *[PASSED] * 3], 1, "A different failure: with the steps of"),
        ([failed("b"), failed("a")], 1, "Not fixed"),
        (
            [PASSED, PASSED | {"reached": []}, *[PASSED] * 3],
            0,
            "Fixed (broken assertion: a). The steps",
        ),
        ([*[PASSED] * 3, *[PASSED | {"reached": []}] * 9], 2, "reached only 3 times in 12 runs"),
        ([PASSED | {"reached": []}] * 3, 2, "did not reach the event"),
        ([PASSED | {"faults": {}}] * 3, 2, "did not reach the fault"),
        ([PASSED | {"reached": []}, *[{"outcome": "undecided"}] * 2], 2, "with a verdict"),
        ([*[PASSED] * 4, *[{"outcome": "undecided", "reason": "too quiet"}] * 8], 2, "too quiet"),
    ],
)
def test_the_answer_to_whether_it_is_fixed(search, results, code, text):
    search([failed()], *SEARCH)
    done = search(results, *CHECK)
    assert done.code == code
    assert text in done.out


def test_a_check_goes_on_after_its_time_until_it_has_tried_several_schedules(search, runs, capsys):
    search([failed()], *SEARCH)
    runs.results = [*[PASSED] * 3, failed()]
    assert caller(capsys)(*CHECK, "--search=0.1", "--jobs=1").code == 1


def test_some_runs_do_not_wait_for_an_event_that_is_gone(search, runs):
    search([failed()], *SEARCH)
    assert search([PASSED | {"reached": []}] * 5, *CHECK).code == 2
    assert [len(run.plan) for run in runs.prepared] == [1, 1, 0, 0, 1]


def test_a_file_has_neither_the_paths_nor_the_secrets_of_a_log_line(search, runs, monkeypatch):
    monkeypatch.setenv("API_TOKEN", "open42sesame")
    runs.at = Moment("log", point=f"login open#sesame at db://me:hunter@host in {Path.cwd()}")
    search([failed("open42sesame was refused")], *SEARCH)
    text = stored()[0].read_text()
    assert not re.search(f"sesame|hunter|{Path.cwd().name}|support", text)
    pattern = json.loads(text)["steps"][0]["steps"][0]["at"]["pattern"]
    assert re.search(pattern, "login other at db://you:too@host in /elsewhere")


@pytest.mark.parametrize(
    ("old", "new", "code"),
    [("", "", 1), ('"seed": 1,', '"system": "x.py",', 254), ("20.0", '"x"', 254), ("]", "", 254)],
)
def test_the_file_of_the_manual_works_and_a_damaged_one_is_refused(search, old, new, code):
    Path("failures").mkdir()
    (text,) = blocks(read("running/debugging.md"), "json")
    Path("failures/a.json").write_text(text.replace(old, new))
    done = search([failed()], *SEARCH, "--faults=kill")
    assert done.code == code
    assert ("steps of failures/a.json" if code == 1 else "failures/a.json: ") in done.out + done.err


@pytest.mark.parametrize("seconds", [0, float("nan"), "5"])
def test_a_search_from_python_needs_a_time(seconds):
    with pytest.raises(package.InputError, match="seconds"):
        package.search(package.Test(), seconds)


def test_a_rare_crash_point_gets_more_time_and_some_runs_do_without_it():
    moments = Moment("file", point="rare"), Moment("file", point="fatal", recovery="during")
    steps = tuple(Step(kind="crash", at=at, options={"how": "kill"}) for at in moments)
    entry = PlannedFault(kind="crash-points", start_s=1, length_s=1, steps=steps)
    scenario = Scenario(anomaly="stuck", options={}, steps=(entry,))
    assert [s.at.point for s in _hurried(entry).steps] == ["", "fatal"]
    assert _overtime_s(scenario.steps) > 0
    assert Retry(Path(), scenario).why_untested().endswith("rare, nor 1 later step")


def test_a_check_of_a_maelstrom_node_refuses_another_workload(search):
    search([failed()], *SEARCH)
    shown = search([], "maelstrom", "test", "-w", "echo", "--bin=/bin/cat", "--replay=runs/latest")
    assert "has another workload; pass -w" in str(shown)


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"checks": {"the invariant a": "passed", "the final reads": "passed"}}, 0),
        ({"checks": {"the invariant a": "skipped", "the final reads": "passed"}}, 2),
        ({"checks": {"the invariant a": "passed"}}, 2),
        ({"checks": {"the invariant b": "passed", "the final reads": "passed"}}, 2),
    ],
)
def test_a_fix_is_verified_only_if_the_check_that_failed_has_run_again(search, fields, code):
    checks = {"the invariant a": "failed", "the invariant b": "passed", "the final reads": "passed"}
    search([failed() | {"checks": checks}], *SEARCH)
    done = search([PASSED | fields] * 5, *CHECK)
    assert (done.code, "did not run again in 5 of 5 runs" in done.out) == (code, bool(code))


def test_a_failure_that_is_only_excused_is_not_fixed(search):
    search([failed()], *SEARCH)
    excused = {"level": "note", "kind": "broken assertion", "subject": "a"}
    assert search([PASSED | {"findings": [excused]}] * 5, *CHECK).code == 2


def test_a_fault_that_no_longer_has_an_effect_verifies_no_fix(search):
    search([failed() | {"bites": {"kill-at-event": 3}}], *SEARCH)
    assert search([PASSED | {"bites": {"kill-at-event": 0}}] * 5, *CHECK).code == 2


def test_a_stored_failure_is_not_tried_if_one_of_its_steps_is_left_out(search, runs):
    search([failed()], *SEARCH)
    done = search([PASSED], *SEARCH, "--faults=all,kill-at-event,-kill")
    assert "was not tried: it needs kill, which this search leaves out" in done.out


def test_a_check_does_not_take_the_write_once_keys_for_a_change_of_the_test(search):
    source = f"import gong\ntest = gong.Test({SYSTEM!r}, keys=100)"
    Path("keyed.py").write_text(source)
    search([failed()], "run", "keyed.py", "--no-virtual-time", "--no-vary")
    assert RunDirectory(Path("runs/latest")).read_options().keys < 100
    assert "stored --keys" not in search([PASSED] * 5, *CHECK).out


def test_the_scenario_of_a_shrunk_run_keeps_the_fault_before_its_first_request(tmp_path):
    run = RunDirectory.create(RunOptions(out=tmp_path))
    times = iter(round(seconds * 10**9) for seconds in (4.0, 4.1, 4.5, 4.6))
    with package.Recorder(run.history, lambda: next(times)) as recorder:
        recorder.ok(recorder.invoke(0, "put", 1, key="x"))
        recorder.ok(recorder.invoke(0, "get", key="x"), None)
    (run.path / CHANGES).parent.mkdir()
    changes = Changes(kept=(), removed=(Sent(0, 0, 0.1, "wrote", 10**9),))
    (run.path / CHANGES).write_bytes(msgspec.json.encode(changes))
    run.write_plan((PlannedFault(kind="kill", start_s=3.2, length_s=0.1),))
    fields = {"verdict": "not-linearizable", "counterexample": {"operations": [0, 1]}}
    fields["fault_times"] = [{"kind": "kill", "planned_s": 3.2, "start_s": 3.2, "end_s": 3.4}]
    run.write_result(RunResult.of({"outcome": "failed", "faults": {"kill": 1}} | fields))
    scenario = scenario_of(run.path, {})
    assert (scenario.goals, scenario.seen_s) == (["the fault kill"], 3.6)


def test_a_stale_read_does_not_answer_the_check_of_a_lost_write(search):
    stale, lost = (
        {"outcome": "failed", "counterexample": {"anomaly": name}}
        for name in ("stale read", "lost write")
    )
    search([lost], *SEARCH)
    run = f"--replay={Path('runs/latest').resolve()}"
    assert "Not fixed" in search([stale, lost], "run", run).out
    assert "the bug may be the same" in search([stale] * 4, "run", run).out


def covered(*, is_failover):
    fault = {"fault": "kill-at-event", "nodes": ["n1"], "start_s": 1, "seconds": 1}
    fault |= {"reads": 0, "writes": 0, "hit_leader": True, "leader_changed": is_failover}
    return RunResult.of(PASSED | {"faults": {"kill-at-event": 1}, "coverage": [fault]})


@pytest.mark.parametrize("is_failover", [True, False])
def test_a_step_counts_only_with_the_change_of_leader_that_it_caused(is_failover):
    steps = (PlannedFault(kind="kill-at-event", start_s=1, length_s=1, target=2, seed=5),)
    effects = {"failovers": ("kill-at-event",), "on_leader": (5,)}
    scenario = Scenario(anomaly="stale read", options={}, steps=steps, **effects)
    retry = Retry(Path(), scenario, recurrence=RELIABLE)
    targets = set()
    for _ in range(4):
        targets.add(retry.next_job(Job(options={"seed": 1})).plan[0].target)
        retry.add(covered(is_failover=is_failover))
    assert (retry.is_verified, targets) == (is_failover, {2, "leader-or-any"})
    assert is_failover or "a change of leader" in retry.why_untested()


def test_a_replay_stores_the_failure_of_its_run(search):
    search([failed()], *SEARCH[:-1])
    assert search([PASSED] * 4, *CHECK, "--failures=failures").code == 0
    assert "steps of failures/" in search([failed()], *SEARCH).out


def test_a_failure_that_a_search_has_stored_is_not_stored_again(search):
    search([failed()], *SEARCH, "--faults=kill")
    (file,) = stored()
    assert (keep_failure(Path("runs/latest"), Path("failures")), stored()) == (file, [file])


def test_a_shrunk_failure_replaces_the_one_from_which_it_was_made(search):
    search([failed("a"), failed("b")], *SEARCH, "--keep-going")
    run, before = RunDirectory(Path("runs/latest")), stored()
    run.write_plan(())
    fields = run.read_result().as_json() | {"faults": {}, "signature": {"needs": []}}
    run.write_result(RunResult.of(fields))
    file = keep_failure(run.path, Path("failures"))
    assert (len(stored()), file in before) == (2, False)
    assert {json.loads(each.read_text())["subject"] for each in stored()} == {"a", "b"}


MISSED = PASSED | {"reached": []}


@pytest.mark.parametrize(
    ("results", "more", "command"),
    [
        ([failed()], [], "replay {run} --search 2m"),
        ([PASSED] * 4, [], "run --replay={run} --jobs=1 --search 1 --failures failures"),
        ([PASSED] * 4, ["--failures=kept"], "search --system {system} --failures kept"),
        ([*[PASSED] * 3, *[MISSED] * 9], [], "run --replay={run} --jobs=1 --search 2m"),
        ([MISSED] * 3, [], "search --system {system}"),
    ],
    ids=["not fixed", "fixed", "kept", "seldom reached", "never reached"],
)
def test_a_check_ends_with_the_next_command(search, results, more, command):
    search([failed()], *SEARCH)
    run = f"runs/{Path('runs/latest').readlink()}"
    last = search(results, *CHECK, *more).out.splitlines()[-1]
    assert last == f"  next         gong {command.format(run=run, system=SYSTEM)}"


def test_a_search_that_lacked_time_names_a_longer_one(runs, capsys):
    runs.results = [PASSED]
    done = caller(capsys)(
        "search", *SEARCH[1:4], "--time", "1.5", "--cpu=60", "--rounds=1", "--jobs=1"
    )
    assert done.out.endswith("--rounds=1 --jobs=1 --time 2m --cpu 4m\n")


def test_the_next_command_repeats_no_secret():
    line = CommandLine(arguments=["search"], settings=["password=open42sesame"])
    assert line.after(RunResult(outcome="undecided"), None, None, lacks_time=True) is None


def test_the_check_of_a_failed_restart_does_not_wait_for_the_time_limit(tmp_path):
    run = RunDirectory.create(RunOptions(out=tmp_path, time_limit_s=180))
    run.history.write_text("")
    run.write_plan((PlannedFault(kind="kill", start_s=3, length_s=1),))
    fields = {"fault_times": [{"kind": "kill", "planned_s": 3, "start_s": 3, "end_s": 4}]}
    run.write_result(RunResult.of(failed() | fields | {"seconds": 4.0, "faults": {"kill": 1}}))
    job = Retry(Path(), scenario_of(run.path, {})).next_job(Job(options={"seed": 1}))
    assert (len(job.plan), job.changes.load_s) == (1, 9)


@pytest.mark.slow
@pytest.mark.parametrize(("vary", "storms"), [(True, [5, 8]), (False, [])])
def test_the_check_of_a_failover_also_has_storms_of_its_kinds(tmp_path, vary, storms):
    kinds = ("kill-leader", "partition-leader")
    given = {"system": "gong", "vary": vary, "faults": kinds, "seed": 1, "out": tmp_path}
    run = RunDirectory.create(prepare_job(Job(options=given)).options)
    run.write_result(RunResult.of(failed()))
    steps = tuple(PlannedFault(kind=k, start_s=1, length_s=1, target="leader") for k in kinds)
    scenario = msgspec.structs.replace(scenario_of(run.path, {}), steps=steps, failovers=kinds)
    retry = Retry(run.path, scenario, named={"system": "gong"})
    jobs = [retry.next_job(Job(options={"seed": 2})) for _ in range(10)]
    assert [number for number, job in enumerate(jobs) if job.plan is None] == storms
    for number in storms:
        prepared = prepare_job(jobs[number])
        assert {each.kind for each in prepared.plan} == {"storm"}
        assert {*prepared.options.handover.storm_kinds} == {*kinds}


def test_the_check_of_a_shrunk_failure_without_faults_is_about_as_short(search):
    search([failed() | {"faults": {}}], *SEARCH)
    run = Path("runs/latest")
    (run / CHANGES).parent.mkdir()
    (run / CHANGES).write_bytes(msgspec.json.encode(Changes(load_s=0.2, shrunk_from="8 faults")))
    assert Retry(run, scenario_of(run, {})).next_job(Job(options={"seed": 1})).changes.load_s == 3.3


def test_a_failure_before_the_first_fault_has_no_steps(search):
    search([failed() | {"faults": {}}], *SEARCH)
    assert json.loads(stored()[0].read_text())["steps"] == []


@pytest.mark.parametrize(
    ("kind", "is_shrunk", "is_misled"),
    [
        ("unexplained reply", True, True),
        ("unexplained reply", False, False),
        ("dead thread", True, False),
    ],
)
def test_the_few_requests_of_a_shrunk_run_leave_no_check_undecided(
    tmp_path, kind, is_shrunk, is_misled
):
    (tmp_path / CHANGES).parent.mkdir()
    changes = Changes(shrunk_from="2 faults" if is_shrunk else None)
    (tmp_path / CHANGES).write_bytes(msgspec.json.encode(changes))
    retry = Retry(tmp_path, Scenario(anomaly="stale read", options={}, steps=()))
    found = {"level": "suspect", "kind": kind}
    result = RunResult.of({"outcome": "undecided", "findings": [found]})
    assert retry.is_misled(Job(replay=tmp_path), result) == is_misled
    assert not retry.is_misled(Job(), result)


@pytest.mark.slow
@pytest.mark.parametrize("code", [0, 1])
@pytest.mark.parametrize("recurrence", [None, Recurrence(failed=3, passed=9)])
def test_a_failure_that_may_be_rare_gets_more_runs(search, runs, capsys, recurrence, code):
    passes, last = 12 if recurrence else 18, failed() if code else PASSED
    search([failed(recurrence=recurrence)], *SEARCH)
    runs.results = [*[PASSED] * passes, last]
    done = caller(capsys)(*CHECK, "--search=0.1", "--jobs=1")
    assert (done.code, runs.results) == (code, [])
    assert f"this check needs {passes + 1} runs" in done.err


def test_an_interrupted_check_says_how_far_it_has_come(search, monkeypatch):
    search([failed(recurrence=None)], *SEARCH)
    try_seed = Search._try_seed

    async def once(self, *arguments, **named):
        await try_seed(self, *arguments, **named)
        self.tally.problem, self.signal = "the search was interrupted", 2

    monkeypatch.setattr(Search, "_try_seed", once)
    monkeypatch.setattr(Search, "_is_time_up", lambda *_: True)
    assert "only once in 1 run, and this check needs 19" in search([PASSED], *CHECK).out


def test_a_failure_that_never_recurred_is_not_fixed_by_a_few_runs(search):
    search([failed(recurrence=Recurrence(passed=20))], *SEARCH)
    done = search([PASSED] * 5, *CHECK)
    assert done.code == 2
    assert "needs 399, because the failure recurred in 0 of 20 runs" in done.out
    assert done.out.endswith("--search 10m\n")


@pytest.mark.parametrize(
    ("results", "expected"),
    [
        ([failed()] * 3, Recurrence(failed=3)),
        ([PASSED, MISSED, failed("b"), *[failed()] * 3], Recurrence(failed=3, passed=1)),
        ([failed("b")] * 6, Recurrence()),
    ],
)
def test_only_the_same_failure_counts_as_a_recurrence(search, runs, monkeypatch, results, expected):
    search([failed()], *SEARCH)
    monkeypatch.setattr("gong.harness.search.recurring.run_in_child", runs)
    runs.results, before = [*results], {*Path("runs").iterdir()}
    found = measure_recurrence(Path("runs/latest"), budget=Budget(), jobs=1, show_progress=len)
    assert (found, runs.results, {*Path("runs").iterdir()}) == (expected, [], before)


@pytest.mark.parametrize("is_real", [False, True])
def test_a_short_run_with_unexplained_replies_gets_the_full_load(
    search, runs, monkeypatch, is_real
):
    search([failed()], *SEARCH)
    short = msgspec.structs.replace(scenario_of(Path("runs/latest"), {}), seen_s=1)
    monkeypatch.setattr("gong.harness.search.planning.scenario_of", lambda *_: short)
    doubt = {
        "outcome": "undecided",
        "findings": [{"level": "suspect", "kind": "unexplained reply"}],
    }
    done = search([doubt, doubt if is_real else PASSED, *[PASSED] * 4], *CHECK)
    assert [run.changes.load_s for run in runs.prepared[:3]] == [4.5, None, 4.5]
    assert done.code == (2 if is_real else 0)


def shrunk_copy(original, **changed):
    """Return a run that shrinking has made from this one, with a single other step."""
    run = RunDirectory(Path(shutil.copytree(original, "runs/shrink-1/small")))
    Path("runs/shrink-1/shrink.json").write_text(json.dumps({"run": str(original)}))
    run.write_plan((msgspec.structs.replace(run.read_plan()[0], start_s=0.5),))
    run.write_result(RunResult.of(run.read_result().as_json() | changed))
    return run.path


@pytest.mark.parametrize(
    ("of_original", "code", "fix", "words"),
    [
        ([PASSED] * 4, 0, "fixed", "The steps of the original run were reached 4 times in 4 runs"),
        ([PASSED, failed()], 1, "not fixed", "Not fixed: it still fails with the steps of /"),
        ([{"outcome": "undecided"}] * 4, 2, None, "passed in 0 of the 4 runs"),
    ],
)
def test_the_check_of_a_shrunk_run_also_tries_the_original(
    search, runs, capsys, *, of_original, code, fix, words
):
    search([failed()], *SEARCH)
    small = shrunk_copy(Path("runs/latest").resolve())
    runs.results, runs.prepared = [*[PASSED] * 4, *of_original], []
    done = caller(capsys)("replay", small, "--search=0.1", "--jobs=1", "--json")
    assert (done.code, json.loads(done.out)["search"]["fix"]) == (code, fix)
    assert words in done.out
    assert [run.plan[0].start_s for run in runs.prepared] == [0.5] * 4 + [1] * len(of_original)


@pytest.mark.parametrize("place", ["moved", "deleted"])
def test_the_original_may_move_with_the_shrunk_run_or_be_gone(search, runs, capsys, place):
    search([failed()], *SEARCH)
    original = Path("runs/latest").resolve()
    shrunk_copy(original)
    if place == "deleted":
        shutil.rmtree(original)
    Path("runs").rename("artifacts")
    runs.results = [PASSED] * (8 if place == "moved" else 4)
    done = caller(capsys)("replay", "artifacts/shrink-1/small", "--search=0.1", "--jobs=1")
    assert (done.code, runs.results) == (0, [])
    assert ("the original run were not tried" in done.out) == (place == "deleted")


def test_the_fix_of_another_failure_that_shrinking_met_owes_the_original_nothing(search, runs):
    search([failed()], *SEARCH)
    other = shrunk_copy(Path("runs/latest").resolve(), **failed("b"))
    assert search([PASSED] * 5, "replay", other).code == 0
    assert {run.plan[0].start_s for run in runs.prepared} == {0.5}


def store_shell(variables):
    shell = shell_of(variables, [small_store.__file__])
    Path("runs/latest/shell.json").write_bytes(msgspec.json.encode(shell))


def test_a_check_leaves_out_a_new_variable(search, monkeypatch):
    search([failed()], *SEARCH)
    store_shell(environment())
    monkeypatch.setenv("GOFLAGS", "-mod=mod")
    _, job = check_of(Path("runs/latest"), {}, has_own_environment=False)
    _, own = check_of(Path("runs/latest"), {}, has_own_environment=True)
    assert (job.left_out_variables, own.left_out_variables) == (("GOFLAGS",), ())
    assert search([PASSED] * 4, *CHECK).code == 0


def test_a_check_stops_at_once_if_it_lacks_a_variable(search, runs):
    search([failed()], *SEARCH)
    store_shell(environment() | {"STORE_IS_FAST": "1"})
    done = search([PASSED] * 4, *CHECK)
    assert (done.code, runs.prepared) == (2, [])
    assert "failed in STORE_IS_FAST. Restore those variables, or pass --own-environment" in done.out
    assert search([PASSED] * 4, *CHECK, "--own-environment").code == 0


def test_the_state_of_a_version_manager_is_no_difference(search, monkeypatch):
    search([failed()], *SEARCH)
    store_shell(environment() | {"PYENV_DIR": "/a", "KITTY_WINDOW_ID": "3"})
    monkeypatch.setenv("PYENV_DIR", "/elsewhere")
    assert search([PASSED] * 4, *CHECK).code == 0


@pytest.mark.parametrize(
    ("recurrence", "limit", "words"),
    [
        (RELIABLE, "--cpu=900", "needs 4 runs. That takes about 20 CPU s, so the check may exceed"),
        (Recurrence(failed=3, run_cpu_s=1), "--cpu=900", "about 4 CPU s. Unless a run fails"),
        (RELIABLE, "--cpu=19", "may exceed its limit, up to 38 CPU s"),
        (Recurrence(failed=3, run_cpu_s=15), "--cpu=19", "to let it finish, pass --cpu 2m"),
        (Recurrence(passed=20), "--cpu=30m", "to let it finish, pass --cpu 67m"),
        (Recurrence(passed=20), "--cpu=1h", "33 CPU min, which exceeds its time; to let it finish"),
    ],
)
def test_a_check_says_at_its_start_what_it_will_cost(search, recurrence, limit, words):
    search([failed(recurrence=recurrence) | {"cpu_s": 5.0}], *SEARCH)
    before, _, _ = search([PASSED] * 4, *CHECK, limit).err.partition("checking the fix")
    assert words in before


def test_a_check_does_not_expect_to_pay_for_the_time_after_the_failure(search, monkeypatch):
    search([failed() | {"cpu_s": 22.0, "start_cpu_s": 2.0, "seconds": 60.0}], *SEARCH)
    early = msgspec.structs.replace(scenario_of(Path("runs/latest"), {}), seen_s=8)
    monkeypatch.setattr("gong.harness.search.planning.scenario_of", lambda *_: early)
    checked, _ = check_of(Path("runs/latest"), {}, has_own_environment=False)
    assert (checked.run_cpu_s, checked.real_s) == (7, 15)


def test_an_unmeasured_check_expects_the_load_of_the_original(search):
    search([failed() | {"cpu_s": 10.0, "seconds": 20.0}], *SEARCH)
    small = shrunk_copy(Path("runs/latest").resolve(), cpu_s=1.0, seconds=10.0)
    checked, _ = check_of(small, {}, has_own_environment=False)
    add_original(checked, {})
    assert checked.run_cpu_s == 5


@pytest.mark.parametrize(("reached", "run_cpu_s"), [([AT.place], 3), ([], 4.5)])
def test_the_measured_cost_includes_the_runs_that_miss_the_steps(
    search, runs, monkeypatch, reached, run_cpu_s
):
    search([failed()], *SEARCH)
    monkeypatch.setattr("gong.harness.search.recurring.run_in_child", runs)
    results = [*[PASSED | {"reached": reached}] * 2, *[failed()] * 3]
    runs.results = [each | {"cpu_s": 3.0} for each in results]
    found = measure_recurrence(Path("runs/latest"), budget=Budget(), jobs=1, show_progress=len)
    assert found.run_cpu_s == run_cpu_s


def test_the_progress_of_a_check_counts_only_the_runs_that_it_needs():
    scenario = Scenario(anomaly="stuck", options={}, steps=())
    retry = Retry(Path(), scenario, recurrence=RELIABLE, original=Retry(Path(), scenario))
    for outcome in ("passed", "undecided"):
        retry.add(RunResult(outcome=outcome, cpu_s=3))
    line = Tally(first_seed=1, limit_s=60).progress_line(9, checked=retry)
    assert line.startswith("checking the fix, 9 of 60 s: 1 of 8 runs, about 26 CPU s left")


@pytest.mark.parametrize(
    ("kind", "counts"), [("kill", False), ("kill-all", True), ("power-cut-all", True)]
)
def test_the_old_leader_may_win_again_only_after_a_restart_of_all_nodes(kind, counts):
    steps = (PlannedFault(kind=kind, start_s=1, length_s=1),)
    retry = Retry(Path(), Scenario(anomaly="stuck", options={}, steps=steps, failovers=(kind,)))
    retry.add(RunResult.of(PASSED | {"faults": {kind: 1}}))
    assert retry.times_reached == counts


@pytest.mark.parametrize("shrunk_from", ["3 faults", None])
def test_a_stored_failure_that_recurs_leads_to_the_check_of_its_shrunk_run(tmp_path, shrunk_from):
    run = tmp_path / "runs/small"
    (run / CHANGES).parent.mkdir(parents=True)
    (run / CHANGES).write_bytes(msgspec.json.encode(Changes(shrunk_from=shrunk_from)))
    scenario = Scenario(anomaly="broken assertion", subject="a", options={}, steps=())
    retry = Retry(Path("failures/a.json"), scenario, first=Job(replay=run))
    tally, result = Tally(first_seed=1, limit_s=60), RunResult.of(failed() | {"next": "its own"})
    tally.add(result, retry, 1)
    command = CommandLine(arguments=["search"]).after(result, tally, None, lacks_time=False)
    check = f"gong replay {os.path.relpath(run)} --search 2m"
    assert command == (check if shrunk_from else "its own")


@pytest.mark.parametrize(("count", "tries"), [(5, 3), (12, 4)])
def test_a_stored_failure_gets_the_runs_that_its_recurrence_requires(search, runs, count, tries):
    search([failed()], *SEARCH)
    done = search([PASSED] * count, *SEARCH)
    assert (done.code, sum(map(bool, runs.prepared))) == (0, tries)
    assert ("Half of the search was too short; raise --time" in done.out) == (tries < 4)


def test_a_stored_failure_that_may_be_rare_gets_more_runs(search):
    search([failed(recurrence=Recurrence(failed=3, passed=3))], *SEARCH)
    assert "Not fixed" in search([*[PASSED] * 5, failed(), *[PASSED] * 6], *SEARCH).out


@pytest.mark.parametrize(
    ("change", "is_replayed"),
    [({}, True), ({"settings": ("sync=always",)}, False), ({"virtual_time": False}, False)],
)
def test_the_exact_run_applies_only_under_the_same_options(tmp_path, change, is_replayed):
    run = RunDirectory.create(RunOptions(out=tmp_path / "runs", virtual_time=True))
    run.write_result(RunResult.of(failed()))
    today = replace(run.read_options(), out=Path("elsewhere"), **change)
    assert (exact_replay(run.path, today) is not None) == is_replayed
    assert exact_replay(tmp_path / "gone", today) is None


def test_a_file_names_no_directory_outside_the_project(tmp_path):
    run = RunDirectory(tmp_path / "runs/kv-1")
    run.virtual_inputs.parent.mkdir(parents=True)
    run.virtual_inputs.touch()
    assert link_to(run.path, tmp_path / "failures") == "../runs/kv-1"
    assert link_to(run.path, tmp_path / "other/failures") is None


def test_a_scenario_waits_only_for_the_event_that_its_run_has_had(tmp_path):
    run = RunDirectory.create(RunOptions(out=tmp_path))
    at = Moment("log", "installed", among=("log:started", "log:installed"))
    run.write_plan(
        (PlannedFault(kind="storm", start_s=1, length_s=1, steps=(Step(kind="kill", at=at),)),)
    )
    (run.path / "result.json").write_text('{"outcome": "failed", "faults": {"storm": 1}}')
    (trial,) = scenario_of(run.path, {}).steps
    assert trial.steps[0].at == Moment("log", "installed")
