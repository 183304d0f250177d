"""Searches, with a stand-in for `gong run` that returns results at once."""

import json
import pickle  # noqa: TID251 - that is how a run in virtual time returns its observations
import re
import subprocess
import sys
from pathlib import Path

import pytest
import trio

from gong.findings import Kind
from gong.harness.faults.obstacle import Obstacle, advised
from gong.harness.files.scratch import in_use
from gong.harness.loading.jobs import prepare
from gong.harness.run.checks.calls import rows_of_calls
from gong.harness.run.result import RunResult
from gong.harness.run.rows import Due, Row
from gong.harness.search.tally import Tally
from gong.harness.workers.cpu_meter import CpuMeter
from tests.support.harness.planned_searches import ESSENTIALS
from tests.support.programs import small_store

pytestmark = pytest.mark.medium

SYSTEM = f"{small_store.__file__}:System"
SEARCH = ("run", "--system", SYSTEM, "--seed=1", "--no-virtual-time", "--jobs=1")


def kept():
    return sorted(path.name for path in Path("runs").iterdir() if not path.match("search-*"))


def did(kind, subject):
    return {"rows": [Row.done(kind, subject)]}


def test_only_the_first_failing_run_is_kept(runs, gong):
    runs.fields = lambda seed: {"outcome": "failed"} if seed >= 3 else {}
    done = gong(*SEARCH, "--search=60", "--json")
    result = json.loads(done.out)
    assert (done.code, result["runs"], kept()) == (1, 3, ["kv-3", "latest"])
    assert result["replay"] == "gong replay runs/kv-3"
    assert result["tracebacks"] == "runs/kv-3/errors.txt"
    assert json.loads(Path("runs/latest/result.json").read_text()) == result


def test_a_failure_says_what_all_runs_covered(runs, gong):
    runs.fields = lambda seed: {"operations": 10, "outcome": "failed" if seed == 3 else "passed"}
    assert "all runs     30 operations and 6 faults\n" in gong(*SEARCH, "--search=60").out


def test_a_pass_says_what_was_covered_and_keeps_only_what_its_notes_name(runs, gong):
    runs.fields = lambda seed: {
        "rows": [
            Row(Due.ASSERTION, "an election", "passed" if seed == 2 else "skipped"),
            Row.missed(Due.ASSERTION, "a snapshot"),
            Row.missed(Due.INJECTION, "power-cut", "no FUSE"),
            Row(Due.INJECTION, "kill", "passed" if seed == 2 else "skipped", "not drawn"),
        ],
        "findings": [{"level": "note", "kind": "logged error", "text": f"n{seed} was slow"}],
    }
    done = gong(*SEARCH, "--search=0.05")
    assert (done.code, kept()) == (0, ["kv-1"])
    for text in ("5 runs in", "kill 10", "changed 5 times", "not tested   power-cut and"):
        assert text in done.out
    assert "never satisfied: a snapshot" in done.out
    assert "an election" not in done.out
    assert "not drawn" not in done.out
    notes = json.loads(gong(*SEARCH, "--search=0.05", "--json").out)["notes"]
    assert notes[0].startswith("this pass rests on only 5 runs")
    assert re.fullmatch(r"in 5 runs, such as runs/kv-1\S*: n1 was slow", notes[1])


@pytest.mark.parametrize("changed", [None, False])
def test_a_pass_mentions_the_leader_only_if_there_was_one(runs, gong, changed):
    fault = {"fault": "kill", "nodes": [], "start_s": 1, "seconds": 1, "reads": 1, "writes": 1}
    fault |= {"hit_leader": changed, "leader_changed": changed}
    runs.fields = lambda seed: {"leader_changes": 0, "coverage": [fault]}
    assert ("no change was observed" in gong(*SEARCH, "--search=0.05").out) == (changed is False)


@pytest.mark.parametrize("complete", [None, 1, 3, 5])
def test_a_gap_in_one_run_is_reported_only_if_no_other_run_fills_it(runs, gong, complete):
    gap = "kill was injected 2 times: it never hit the leader, so it tested no failover"
    found = {"level": "note", "kind": "gap in a fault", "subject": "kill", "text": gap}
    missed = {"rows": [Row.missed(Due.FAULT, "kill", gap)], "findings": [found]}
    runs.fields = lambda seed: did(Due.FAULT, "kill") if seed == complete else missed
    assert (gap in gong(*SEARCH, "--search=0.05", "--verbose").out) == (complete is None)


@pytest.mark.parametrize("used_in", [1, 2, None])
def test_a_role_is_called_unused_only_if_no_run_has_used_it(runs, gong, used_in):
    text = "cron never connected to another role: cron.log says:\n    starting"
    found = {"level": "note", "kind": "unused role", "subject": "cron", "text": text}
    missed = {"rows": [Row.missed(Due.ROLE, "cron", text)], "findings": [found]}
    runs.fields = lambda seed: did(Due.ROLE, "cron") if seed == used_in else missed
    out = gong(*SEARCH, "--search=0.05", "--verbose").out
    assert ("cron never connected" in out) == (used_in is None)
    assert kept() == ([] if used_in else ["kv-1"])


def test_later_runs_learn_what_earlier_ones_tried(runs, gong):
    runs.fields = lambda seed: {"tried": [f"point {seed}"]}
    gong(*SEARCH, "--search=0.05")
    assert runs.calls[2]["already_tried"] == ("point 1", "point 2")
    assert runs.calls[0]["vary"]


@pytest.mark.parametrize(("undecided", "code"), [(2, 0), (3, 2)])
def test_most_runs_must_be_decided(runs, gong, undecided, code):
    quiet = {"outcome": "undecided", "reason": "too quiet"}
    runs.fields = lambda seed: quiet if seed <= undecided else {}
    done = gong(*SEARCH, "--search=0.05", "--verbose")
    assert (done.code, kept()) == (code, ["kv-3", "latest"] if code else ["kv-1"])
    assert "too quiet" in done.out


def test_runs_whose_special_faults_had_no_target_do_not_decide_the_search(runs, gong):
    found = [{"level": "inconclusive", "kind": "too quiet", "subject": "special faults"}]
    quiet = {"outcome": "undecided", "reason": "too quiet", "findings": found}
    runs.fields = lambda seed: quiet if seed <= 3 else {}
    done = gong(*SEARCH, "--search=0.05", "--verbose")
    assert done.code == 0
    assert "no verdict for 3 runs" in done.out


@pytest.mark.parametrize(
    ("reason", "ok"), [("n1 did not start", 0), ("too quiet: no put succeeded, of 9 attempted", 6)]
)
def test_a_test_that_cannot_run_does_not_use_up_the_time(runs, gong, reason, ok):
    found = [{"level": "inconclusive", "kind": "no success" if ok else "cut short"}]
    runs.fields = lambda _: {"outcome": "undecided", "reason": reason, "ok": ok, "findings": found}
    runs.interrupts = True
    done = gong(*SEARCH, "--search=3600")
    assert (done.code, len(runs.calls)) == (2, 4)
    assert done.out.startswith(f"UNDECIDED: {reason}")
    assert "The search gave up" in done.out


@pytest.mark.parametrize(
    ("kinds", "code", "count"),
    [
        ({"mistake in the test": "incomplete"}, 2, 3),
        ({"too quiet": "inconclusive", "mistake in the test": "inconclusive"}, 2, 3),
        ({"cut short": "incomplete", "mistake in the test": "inconclusive"}, 1, 5),
        ({"unfit workload": "incomplete"}, 254, 3),
    ],
)
def test_a_search_ends_at_its_first_run_with_a_mistake(runs, gong, kinds, code, count):
    found = [{"kind": kind, "level": level} for kind, level in kinds.items()]
    mistaken = {"outcome": "undecided", "reason": "a typo", "findings": found}
    runs.fields = lambda seed: {3: mistaken, 5: {"outcome": "failed"}}.get(seed, {})
    done = gong(*SEARCH, "--search=3600")
    assert (done.code, len(runs.calls)) == (code, count)
    assert code == 1 or "a typo" in done.out + done.err


def test_an_interrupted_search_is_undecided_and_keeps_no_run(runs, gong):
    runs.interrupts = True
    done = gong(*SEARCH, "--search=3600")
    assert (done.code, kept()) == (2, [])
    assert "5 runs" in done.out


def test_real_time_is_never_chosen_in_silence(runs, gong, monkeypatch):
    monkeypatch.setattr("gong.harness.run.preparation.why_no_virtual_time", lambda: "no ptrace")
    done = gong("run", "--system", SYSTEM, "--seed=1", "--search=0.05")
    assert "this search runs in real time: no ptrace" in done.err
    assert runs.calls[0]["virtual_time"] is False
    assert gong("run", "--system", SYSTEM, "--search=1", "--virtual-time").code == 254


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--search=1", "--keep"], "cannot be combined with --keep"),
        (["--search=1", "--replay=."], "run.json"),
        (["--failures=f"], "needs --search"),
        (["--jobs=2"], "needs --search"),
        (["--search=0"], "--search"),
        (["--search=1", "--faults=nonsense"], "nonsense"),
    ],
)
def test_wrong_arguments_are_refused_before_any_run(runs, gong, arguments, message):
    done = gong("run", *arguments)
    assert (done.code, runs.calls) == (254, [])
    assert message in done.err


def test_a_maelstrom_test_may_have_more_nodes_than_other_runs(runs, gong):
    test = ("maelstrom", "test", "-w", "broadcast", "--bin", sys.executable, "--node-count=25")
    runs.fields = lambda _: {"rows": ESSENTIALS}
    assert gong(*test, "--search=0.05", "--seed=1", "--no-virtual-time").code == 0
    assert prepare(runs.calls[0]).options.nodes == 25


def test_a_search_says_where_its_cpu_time_went(runs, gong):
    cpu_s = {"system": 1.0, "clients": 0.2, "gong": 0.8}
    runs.fields = lambda seed: {"virtual_time": {"digest": "d", "cpu_s": cpu_s}}
    runs.interrupts = True
    done = gong("run", "--search=60", "--seed=1", "--jobs=1", "--no-virtual-time", "--faults=kill")
    assert "CPU time     10." in done.out
    parts = json.loads(gong(*SEARCH, "--search=60", "--json").out)["search"]["cpu_s"]
    assert (parts["system"], parts["clients"]) == (5, 1)
    assert parts["gong"] > 4


@pytest.mark.parametrize("command", [("run", "--search=60"), ("search",)])
def test_a_search_ends_when_its_runs_have_used_its_cpu_time(runs, gong, command):
    runs.fields = lambda seed: {"cpu_s": 100.0}
    done = gong(*command, *SEARCH[1:], "--cpu=250", "--json")
    assert (done.code, json.loads(done.out)["runs"]) == (0, 3)


def test_a_run_in_progress_counts_towards_the_cpu_time(runs, gong, monkeypatch):
    async def burning(job, out):
        if job.options["seed"] == 2:
            monkeypatch.setattr("gong.harness.workers.cpu_meter.tree_cpu_s", lambda pid: 1e6)
            await trio.sleep_forever()
        return await runs(job, out)

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", burning)
    searched = json.loads(gong("search", *SEARCH[1:], "--cpu=1000", "--json").out)["search"]
    assert (searched["runs"], searched["unfinished"]) == (1, 1)
    assert searched["cpu_s"]["unfinished runs"] > 1000


@pytest.mark.parametrize("flag", ["--cpu", "--time"])
def test_a_limit_ends_even_the_first_run(runs, gong, monkeypatch, flag):
    async def burning(job, _out):
        job.allowance.set_mark(is_suspect=True)
        monkeypatch.setattr("gong.harness.workers.cpu_meter.tree_cpu_s", lambda pid: 1e6)
        await trio.sleep(60)
        pytest.fail("the run was not cancelled")

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", burning)
    done = gong("search", *SEARCH[1:], f"{flag}=30")
    assert done.code == 2
    assert f"no run finished within the limit of the search; raise {flag}" in done.out


@pytest.mark.parametrize(("limit_s", "count"), [(12, 2), (25, 3), (1, 3)])
def test_the_named_faults_get_a_bounded_extension(runs, gong, monkeypatch, limit_s, count):
    async def perform(job, out):
        await trio.sleep(10)
        return await runs(job, out)

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", perform)
    runs.fields = lambda seed: {
        "choices": {f"named fault: {n}": n == seed for n in (1, 2, 3)},
        **did(Due.NAMED_FAULT, str(seed)),
    }
    done = gong(*SEARCH, f"--search={limit_s}")
    assert (len(runs.calls), done.code) == (count, 0 if count == 3 else 2)


@pytest.mark.skipif(not Path("/proc/thread-self/children").exists(), reason="needs Linux's /proc")
def test_the_meter_counts_a_grandchild_that_is_still_running():
    burn = "import time\nwhile time.process_time() < 0.1: pass\nprint(flush=True)\ninput()"
    meter = CpuMeter()
    command = ["sh", "-c", '"$0" -S -c "$1"; exit', sys.executable, burn]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
        shell.stdout.readline()
        assert meter.total_s() - meter.own_s() > 0.05
        shell.communicate(b"\n")


def test_a_limit_of_cpu_time_needs_a_search(gong):
    assert "--cpu applies to the runs of a search" in gong("run", "--cpu=5").err


def test_a_search_shows_the_progress_of_its_first_run(tmp_path):
    tally = Tally(first_seed=1, limit_s=60, folder=tmp_path)
    assert tally.progress_line(1).endswith("waiting for the first run")
    (folder := tmp_path / "kv-1" / "virtual-time").mkdir(parents=True)
    for name in ("run.json", "history.jsonl"):
        (folder.parent / name).write_text(" " * 2000)
    assert tally.progress_line(2).endswith("2 kB of history")
    figures = {"phase": "loading", "ok": 5, "failed": 1, "unknown": 1}
    shown = {"loaded_s": 12, "faults": {"kill": 2}, "figures": figures}
    (folder / "progress.json").write_text(json.dumps(shown))
    assert tally.progress_line(3).endswith("at 12 s (loading), 7 operations, 2 faults")


def test_a_missed_write_is_one_failure_under_each_of_its_names():
    tally = Tally(first_seed=0, limit_s=1, keeps_going=True)
    for anomaly in ("stale read", "lost write", "G1c", "lost update"):
        found = {"anomaly": anomaly, "operations": [], "explanation": ""}
        tally.add(RunResult.of({"outcome": "failed", "counterexample": found}))
    assert [(f.result.anomaly, f.runs) for f in tally.failures] == [("stale read", 3), ("G1c", 1)]


@pytest.mark.parametrize("sign", [Kind.NEEDS_REAL_TIME, Kind.SERVER_EXITED])
def test_a_run_that_virtual_time_prevents_is_repeated_without_it(runs, gong, monkeypatch, sign):
    monkeypatch.setattr("gong.harness.run.preparation.why_no_virtual_time", lambda: None)
    findings = [{"level": "inconclusive", "kind": sign.value}]

    async def perform(job, out):
        if not job.options["virtual_time"]:
            return await runs(job, out)
        await trio.sleep(1 if job.options["seed"] == 1 else 2)
        return RunResult.of({"outcome": "undecided", "reason": "no", "findings": findings})

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", perform)
    done = gong("run", "--system", SYSTEM, "--seed=1", "--jobs=2", "--search=60", "--json")
    _few_runs, note = json.loads(done.out)["notes"]  # the other job's run does not count
    assert (done.code, "changed to real time" in note) == (0, True)
    assert runs.calls[0]["seed"] == 1


def test_a_pass_sums_up_the_gaps_of_its_runs_in_one_line(runs, gong):
    gap = Row.missed(Due.FAULT, "kill", "no read", "reads during kill")
    call = {
        "caller": "a",
        "callee": "b",
        "request": "SET",
        "seen": 9,
        "may_write": True,
        "tried": {},
        "untried": ["lose-response"],
    }
    runs.fields = lambda seed: {
        "tested": "a store",
        "rows": [gap, *rows_of_calls({"calls": [call]})],
        "choices": {"fault: kill": False, "fault: pause": False},
    }
    runs.last = 10
    out = gong(*SEARCH, "--search=0.05").out
    assert kept() == []
    assert out.startswith("LINEARIZABLE\n  system       a store\n")
    assert "not tested   pause and other faults; faults at 1 of 1 call; reads during kill" in out
    verbose = gong(*SEARCH, "--search=0.05", "--verbose").out
    for text in ("in 10 runs: no read", "a → b: SET", "fault: pause\n"):
        assert text in verbose


def undecided(kind, subject="", level="inconclusive"):
    found = {"level": level, "kind": kind, "subject": subject, "text": "the reason"}
    return {"outcome": "undecided", "reason": "the reason", "findings": [found]}


@pytest.mark.parametrize(
    ("fields", "is_outvoted"),
    [
        (undecided("not checked"), False),
        (undecided("hung run", level="incomplete"), False),
        (undecided("no progress", level="suspect"), False),
        (undecided("not checked", "nothing to check"), True),
        (undecided("cut short", level="incomplete"), True),
    ],
)
def test_passing_runs_do_not_outvote_one_that_may_hide_a_bug(runs, gong, fields, is_outvoted):
    runs.fields = lambda seed: {2: fields, 4: undecided("too quiet")}.get(seed, {})
    done = gong(*SEARCH, "--search=0.05", "--verbose")
    assert (done.code, kept()) == ((0, ["kv-2"]) if is_outvoted else (2, ["kv-2", "latest"]))
    assert "the reason" in done.out
    assert len(runs.calls) == 5


@pytest.mark.parametrize("delay", ["check", "thread"])
def test_a_search_waits_for_a_suspicious_run_and_limits_it(runs, gong, monkeypatch, delay):
    checking = []

    async def perform(job, out):
        if job.options["seed"] == 2:
            assert (job.allowance.busy_s, job.allowance.check_s) == (12, 20)
            checking.append(delay == "check")
            job.allowance.set_mark(is_suspect=delay == "thread")
            await trio.sleep(210)
            checking.clear()
        return await runs(job, out)

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", perform)
    monkeypatch.setattr("gong.harness.search.running.runs_being_checked", lambda: sum(checking))
    runs.fields = lambda seed: undecided("not checked") if seed == 2 else {"cpu_s": 4.0}
    assert (gong(*SEARCH, "--search=200").code, len(runs.calls)) == (2, 2)


@pytest.mark.parametrize(("ran_in", "code"), [(1, 0), (5, 0), (None, 2)])
def test_a_check_must_run_in_some_run(runs, gong, ran_in, code):
    skipped = {"rows": [Row.missed(Due.CHECK, "it", "it was skipped", is_required=True)]}
    runs.fields = lambda seed: did(Due.CHECK, "it") if seed == ran_in else skipped
    done = gong(*SEARCH, "--search=0.05", "--verbose")
    assert (done.code, "it was skipped" in done.out) == (code, bool(code))
    assert gong(*SEARCH, "--search=0.05", "--known-failure=skipped check").code == 0


@pytest.mark.parametrize("closed_in", [4, 0])
def test_a_gap_in_a_named_fault_must_be_closed_by_some_run(runs, gong, closed_in):
    missed = {"rows": [Row.missed(Due.FAULT, "kill", "it missed", is_required=True)]}
    runs.fields = lambda seed: did(Due.FAULT, "kill") if seed == closed_in else missed
    assert gong(*SEARCH, "--search=0.05").code == (0 if closed_in else 2)


def test_different_exceptions_in_one_log_are_different_notes(runs, gong):
    def fields(seed):
        name = "KeyError" if seed == 4 else "OSError"
        text = f"n1.log has a traceback at line {seed}:\n    {name}"
        found = {"level": "note", "kind": "logged error", "subject": name, "text": text}
        return {"findings": [found], "notes": [text]}

    runs.fields = fields
    result = json.loads(gong(*SEARCH, "--search=0.05", "--json").out)
    assert result["search"]["kept"] == ["runs/kv-1", "runs/kv-4"]
    assert result["notes"][-1].startswith("in 1 run (runs/kv-4): ")
    assert kept() == ["kv-1", "kv-4"]


def test_a_pass_names_all_sizes_of_the_cluster(runs, gong):
    def fields(seed):
        size, nodes = (1, "1 node") if seed == 5 else (3, "3 nodes")
        return {"cluster_size": size, "tested": f"etcd, {nodes}"}

    runs.fields = fields
    assert "etcd, 1 to 3 nodes\n" in gong(*SEARCH, "--search=0.05").out


@pytest.mark.parametrize("given", [(), ("--time-limit=5",)])
def test_a_search_advises_a_higher_time_limit_only_if_it_has_one(runs, gong, given):
    gong(*SEARCH, "--search=0.05", *given)
    late = pickle.loads(pickle.dumps(Obstacle("kill came too late", needs_time=True)))
    advice = "raise --time-limit" if given else "run a longer search"
    assert advised(late, runs.allowance.more_time) == f"kill came too late; {advice}"


def test_a_search_does_not_rewrite_what_a_log_says(runs, gong):
    runs.fields = lambda seed: {
        "findings": [{"level": "note", "kind": "hint", "text": "n1 says: raise --time-limit"}]
    }
    result = json.loads(gong(*SEARCH, "--search=0.05", "--json").out)
    found = result["findings"][1]
    assert (found["text"], found["runs"]) == ("n1 says: raise --time-limit", 5)
    assert result["notes"][1] == f"in 5 runs, such as {found['example']}: {found['text']}"


def test_a_search_removes_only_the_abandoned_directories_of_others(runs, gong):
    for name in (".search-abandond", ".search-is_alive", ".search-notes"):
        Path("runs", name, "kv-1").mkdir(parents=True)
    with in_use(Path("runs/.search-is_alive")):
        gong(*SEARCH, "--search=0.05")
    assert kept() == [".search-is_alive", ".search-notes"]


def test_the_progress_line_says_why_a_search_exceeds_its_time():
    tally = Tally(first_seed=1, limit_s=60)
    tally.add(RunResult(outcome="passed"))
    assert tally.progress_line(59).startswith("searching, 59 of 60 s: 1 passed")
    assert tally.progress_line(70).startswith("finishing required runs, 70 s: 1 passed")


def test_the_progress_line_fits_80_columns_and_keeps_the_failures():
    tally = Tally(first_seed=1, limit_s=28800, cpu_limit_s=50000, keeps_going=True, virtual_s=1e6)
    tally.add(RunResult(outcome="failed", faults={"kill": 50000}, leader_changes=9000))
    tally.outcomes.update(passed=12000, undecided=100)
    line = tally.progress_line(20000, checking=2)
    assert len(line) < 80
    assert "12,000 passed, 1 failed" in line
