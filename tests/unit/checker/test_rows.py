"""Columns give the same fields and verdicts as a list does, and an easy history needs few operations."""

import json
from collections import defaultdict
from random import Random
from typing import get_args

import pytest

import gong
from benchmarks.custom_models.plain_histories import write
from benchmarks.everyday import classes, steps
from benchmarks.everyday.histories import CASES, history_of
from gong.checker import rows
from gong.checker.budget import Budget
from gong.checker.follow_up import other_keys
from gong.checker.linearizability import witness
from gong.checker.linearizability.search import prepare
from gong.checker.linearizability.user_models import schedule
from gong.checker.linearizability.user_models.finders.live import objects, search as live_search
from gong.checker.model import actions_of, objects_of
from gong.history.columns import Columns, Field
from tests.support.strategies import timeline

REGISTERS = next(case for case in CASES if case.kind is classes.Register)


def loaded(path):
    history = gong.load(path)
    if history.columns is None:
        pytest.skip("no native reader in this build")
    return history


def file_of(tmp_path, case, bug, **size):
    write(history_of(case._replace(**size), bug, 0), path := tmp_path / "history.jsonl")
    return loaded(path)


def refuse(*_):
    pytest.fail("this was not needed")


class Cache:
    @gong.read_only
    def get(self):
        return None

    def put(self, value):
        del value


def test_rows_have_the_fields_and_actions_of_their_operations(tmp_path):
    rng, values = Random(1), [None, True, False, -3, "put", "ok", [1, 2], [], [[1], "a"], {"a": 1}]
    lines = []
    for n in range(30):
        call = {"process": n, "f": rng.choice(["get", "put"]), "key": rng.choice([1, "1", True])}
        call["session"] = rng.choice([None, f"session {n}"])
        lines.append(call | {"type": "invoke", "value": rng.choice(values), "time": 2 * n})
        end = {"type": rng.choice(["ok", "ok", "fail", "info"]), "value": rng.choice(values)}
        lines.append(call | end | {"time": 2 * n + 1})
    (path := tmp_path / "history.jsonl").write_text("".join(f"{json.dumps(o)}\n" for o in lines))
    everything, view = list(loaded(path).operations), loaded(path).operations
    for positions in [2, 0], [], rng.sample(range(30), 20), [*range(30)]:
        some, expected = rows.taken(view, positions), [everything[at] for at in positions]
        for name in get_args(Field.__value__):
            assert repr(rows.field(some, name)) == repr([getattr(o, name) for o in expected])
        for model in gong.model_of(Cache), steps.Register():
            assert actions_of(some, model) == [*map(model.action, expected)]
            assert objects_of(some, model) == [*map(model.partition, expected)]
        assert list(some) == expected
        assert list(some[1:]) == expected[1:]


@pytest.mark.medium
@pytest.mark.parametrize("kind", [classes.Register, steps.Register], ids=["class", "step"])
def test_an_easy_history_is_replayed_once_and_needs_no_analysis(tmp_path, monkeypatch, kind):
    history = file_of(tmp_path, REGISTERS, "none", operations=1_000, clients=3, keys=2)
    created, replayed, misfit = [], [], witness._first_misfit
    create = history.columns.operation_class

    def counted(**fields):
        created.append(fields["index"])
        return create(**fields)

    monkeypatch.setattr(history.columns, "operation_class", counted)
    monkeypatch.setattr(witness, "_first_misfit", lambda *a: replayed.append(1) or misfit(*a))
    monkeypatch.setattr(prepare, "TransitionTable", refuse)
    monkeypatch.setattr(schedule, "independent_keys", refuse)
    assert gong.check(history, gong.model_of(kind))
    assert len(created) < 100
    assert len(replayed) == 1


@pytest.mark.slow
@pytest.mark.parametrize("is_large", [False, True])
def test_a_large_state_is_split_by_keys_long_before_the_end(tmp_path, monkeypatch, is_large):
    maps = next(case for case in CASES if case.kind is classes.Map)
    history = file_of(tmp_path, maps, "none", operations=3_000, clients=5)
    asked, keys = [], schedule.independent_keys
    monkeypatch.setattr(schedule, "independent_keys", lambda one: asked.append(1) or keys(one))
    monkeypatch.setattr(live_search, "_EASY_PER_RESPONSE", 10**6)
    monkeypatch.setattr(live_search, "_SUSPICIOUS_WORK", 10**6)
    monkeypatch.setattr(live_search, "_SPLIT_PER_OPERATION", 2)
    monkeypatch.setattr(live_search, "_LARGE_COPY_WORK", 10 if is_large else 10**6)
    assert gong.check(history, gong.model_of(classes.Map))
    assert bool(asked) == is_large


@pytest.mark.slow
@pytest.mark.parametrize("bug", ["none", "lost", "stale"])
@pytest.mark.parametrize("case", CASES[1:], ids=lambda case: case.kind.__name__)
def test_columns_and_objects_get_the_same_verdict(tmp_path, case, bug):
    history = file_of(tmp_path, case, bug, operations=120, clients=2)
    operations = list(Columns(history.columns.native).operations(0, len(history.operations)))
    verdicts = [
        gong.check(one, gong.model_of(case.kind), shrink=False) for one in (history, operations)
    ]
    assert verdicts[0] == verdicts[1]


class Tally:
    """A read of a missing key changes the size."""

    def __init__(self):
        self.counts = defaultdict(int)

    def get(self, key):
        return self.counts[key]

    def add(self, key):
        self.counts[key] += 1

    def size(self):
        return len(self.counts)


def test_a_wrong_guess_about_a_read_changes_no_verdict(monkeypatch):
    monkeypatch.setattr("gong.checker.stages.case.reject_mistakes", lambda *_: None)
    # A failed attempt at the `get` adds its key, so that the size fits although it is too early.
    early = ("get", "a", 1, 0, 7), ("size", None, 1, 1, 2), ("add", "a", None, 3, 4)
    monkeypatch.setattr(objects, "_is_pure", lambda _, f: f != "add")
    assert gong.check(timeline(*early), gong.model_of(Tally)).kind == "not-linearizable"
    valid = *early[:2], ("add", "a", None, -1, 8)
    assert gong.check(timeline(*valid), gong.model_of(Tally))


@pytest.mark.slow
@pytest.mark.parametrize(("bug", "count"), [("lost", 3), ("late", 1)])
def test_the_other_keys_are_decided_and_none_is_searched_again(tmp_path, monkeypatch, bug, count):
    history = file_of(tmp_path, REGISTERS, bug, operations=3_000, clients=4, keys=3)
    model, searched, search = gong.model_of(classes.Register), [], other_keys.check_key
    verdict = gong.check(history, model, shrink=False)
    monkeypatch.setattr(other_keys, "check_key", lambda *a: searched.append(1) or search(*a))
    monkeypatch.setattr(other_keys, "_LEAST_S", 60)  # the machine may be busy
    found = other_keys.with_violated_keys(history, verdict, model, budget=Budget(), started=0)
    assert (found.keys.count, found.keys.unchecked) == (count, 0)
    assert len(searched) == 2 - len(verdict.counterexample.other_orders)
