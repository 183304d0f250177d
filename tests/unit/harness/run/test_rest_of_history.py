"""A simulated store loses writes in power cuts, which its test declares. It may have a second bug."""

from collections import Counter
from dataclasses import replace
from itertools import count
from random import Random

import pytest

import gong
from gong.checker.known import rest_of_history
from gong.checker.known.rest_of_history import sightings_in
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.verdicts import judge
from gong.harness.timeline.fault_context import with_faults
from gong.history import MISMATCH, History, Recorder, load
from tests.support.harness.ended_runs import OPTIONS, observed
from tests.support.harness.prepared import prepared

KNOWN = "lost write after power-cut"
CLIENTS = 3


class Store:
    """Each request takes effect at some step between its call and its response."""

    def __init__(self, recorder, random):
        self.recorder, self.random = recorder, random
        self.values, self.numbers, self.pending = {}, count(1), {}
        self.keys = "ab"[: random.randint(1, 2)]

    def work(self, steps):
        for _ in range(steps):
            self.step(self.random.randrange(CLIENTS))
        while self.pending:
            self.step(min(self.pending))

    def step(self, client):
        if client not in self.pending:
            self.pending[client] = self.request(client)
        if next(self.pending[client], None) is None:
            del self.pending[client]

    def request(self, client):
        f, key = self.random.choice(["get", "put", "cas"]), self.random.choice(self.keys)
        old, new = self.values.get(key), next(self.numbers)
        value = {"get": None, "put": new, "cas": [old, new]}[f]
        call = self.recorder.invoke(client, f, value, key=key)
        yield "sent"
        found = self.values.get(key)
        is_mismatch = f == "cas" and found != old
        if f != "get" and not is_mismatch:
            self.values[key] = new
        yield "executed"
        if is_mismatch:
            self.recorder.fail(call, MISMATCH)
        else:
            self.recorder.ok(call, found if f == "get" else value)

    def alone(self, f, key, value):
        self.recorder.ok(self.recorder.invoke(0, f, None if f == "get" else value, key=key), value)
        if f == "put":
            self.values[key] = value

    def lose_writes(self, fault):
        self.alone("put", "a", next(self.numbers))
        synced = dict(self.values)
        self.work(20)
        self.alone("put", "a", next(self.numbers))
        number = next(self.numbers)
        self.recorder.annotate("nemesis", fault, {"node": "n1", "nemesis": fault, "starts": number})
        self.recorder.annotate("nemesis", "restart", {"node": "n1", "ends": number})
        self.values = synced
        for key in self.keys:
            self.alone("get", key, self.values.get(key))

    def have(self, bug):
        old = next(self.numbers)
        self.alone("put", "a", old)
        if bug == "garbage":
            self.alone("get", "a", -1)
        elif bug == "stale read":
            self.alone("put", "a", next(self.numbers))
            self.alone("get", "a", old)
        elif bug == "loss at a kill":
            self.lose_writes("kill")


def recorded(out, write, model="kv", **options):
    options = replace(OPTIONS, out=out, faults=(), **{"nodes": 1} | options)
    directory, ticks = RunDirectory.create(options), count(0, 1_000_000)
    header = {"model": model, "nodes": options.nodes, "nemesis": []}
    with Recorder(directory.history, ticks.__next__, header=header) as recorder:
        write(recorder)
    run = prepared(options)
    return run, directory


def result_of(out, seed, bug, **options):
    def write(recorder):
        store = Store(recorder, random := Random(seed))
        cuts = random.randint(1, 3)
        place = random.randint(0, cuts)
        for number in range(cuts + 1):
            store.work(40)
            if number == place:
                store.have(bug)
            if number < cuts:
                store.lose_writes("power-cut")

    return judge(*recorded(out, write, known_failure=KNOWN, **options), observed(asked=()))


def kinds_of(result):
    return Counter(each.kind for each in result.findings)


@pytest.mark.slow
@pytest.mark.parametrize("bug", [None, "garbage", "stale read", "loss at a kill"])
def test_a_known_failure_excuses_only_its_own_evidence(tmp_path, bug):
    for seed in range(220, 240):
        result = result_of(tmp_path / str(seed), seed, bug)
        assert result.outcome == ("failed" if bug else "passed"), (seed, result.notes)
        assert not kinds_of(result)["unjudged operations"], seed


def test_what_is_left_at_the_limit_is_listed(tmp_path, monkeypatch):
    monkeypatch.setattr(rest_of_history, "_WORK_MAX", 0)
    result = result_of(tmp_path, 1, None)
    assert result.outcome == "passed"
    assert "unjudged operations" in [each.kind for each in result.findings]


@pytest.mark.parametrize(("pause_ms", "outcome"), [(1_000, "passed"), (20_000, "failed")])
def test_a_cluster_may_miss_a_write_shortly_after_its_fault_but_that_gets_a_note(
    tmp_path, pause_ms, outcome
):
    def write(recorder):
        store = Store(recorder, Random(1))
        store.lose_writes("power-cut")
        for _ in range(pause_ms):
            recorder._clock()
        store.have("stale read")

    run = recorded(tmp_path, write, known_failure=KNOWN, nodes=3)
    result = judge(*run, observed(asked=()))
    assert result.outcome == outcome
    assert any("after the fault had ended" in w for w in result.notes) == (outcome == "passed")


@pytest.mark.parametrize("has_rest", [False, True])
def test_a_model_that_cannot_go_on_lists_the_rest(tmp_path, has_rest):
    def write(recorder):
        steps = [("add", 1), ("add", 2), ("read", 1), *[("add", 4), ("read", 9)] * has_rest]
        for f, value in steps:
            recorder.ok(recorder.invoke(0, f, value if f == "add" else None), value)

    run = recorded(tmp_path, write, "counter", known_failure="lost write")
    result = judge(*run, observed(asked=()))
    listed = [each.text for each in result.findings if each.kind == "unjudged operations"]
    assert (result.outcome, [each[:6] for each in listed]) == ("passed", ["2 of 5"] * has_rest)


def test_an_operation_that_the_verdict_has_not_seen_leaves_the_run_undecided(tmp_path):
    def write(recorder):
        for f in "put", "get", "get":
            Store(recorder, Random(1)).alone(f, "a", 1)

    run, directory = recorded(tmp_path, write)
    operations = load(directory.history).operations
    for seen, outcome in (operations, "passed"), (operations[:2], "undecided"):
        verdict = gong.check(History(operations=seen), gong.find_model("kv"))
        assert judge(run, directory, observed(asked=()), by_model=verdict).outcome == outcome


def test_an_earlier_violation_among_appends_is_explained(tmp_path):
    """The check of a prefix returns a counterexample that has no explanation of its own."""

    def write(recorder):
        store = Store(recorder, Random(1))

        def kill(number):
            recorder.annotate("nemesis", "kill", {"node": "n1", "starts": number})
            recorder.annotate("nemesis", "restart", {"node": "n1", "ends": number})

        for f, value in ("append", "1;"), ("append", "2;"), ("put", "3;"):
            store.alone(f, "a", value)
        kill(1)
        store.alone("get", "a", "1;")
        store.alone("get", "a", "1;")
        for call in [recorder.invoke(n, "put", f"{n};", key="a") for n in (4, 5)]:
            recorder.ok(call, call.value)
        kill(2)
        for f, value in ("get", "1;"), ("put", "6;"), ("get", "6;"):
            store.alone(f, "a", value)

    result = judge(*recorded(tmp_path, write), observed(asked=()))
    assert '"1;"' in result.counterexample.explanation


def test_a_regular_expression_sees_the_evidence_and_not_the_faults(tmp_path):
    path = tmp_path / "history.jsonl"
    with Recorder(path) as recorder:
        recorder.ok(recorder.invoke(0, "write", 1), 1)
        recorder.annotate("nemesis", "kill", {"node": "worker-1", "starts": 1})
        recorder.ok(recorder.invoke(0, "read"), 2)
    history = load(path)
    plain = gong.check(history, gong.find_model("register"))
    verdict = with_faults(with_faults(plain, history), history)
    assert verdict.counterexample.explanation.count("kill on worker-1") == 1
    assert next(sightings_in(verdict, history, None)).text == plain.counterexample.explanation
