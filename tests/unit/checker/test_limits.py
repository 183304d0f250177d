"""Limits are looked at often enough, in every engine and every order, from the first operation on.

What is measured is the processor time between two looks: that of the clock on the wall depends on
who else runs on this machine.
"""

import gc
import os
import time
from collections.abc import Callable
from itertools import pairwise
from types import SimpleNamespace
from typing import Any

import pytest

from gong.checker import Undecided, VerdictKind, find_model
from gong.checker.budget import Budget, Meter
from gong.checker.formal import check
from gong.checker.limits import LimitReached, limited, watched
from gong.checker.linearizability.key_engine import Accepted
from gong.history import Operation, Outcome
from tests.support.strategies import operation

COUNT = 30_000
PROCESSES = 10

GAP_S = 1.5 if "ASAN_OPTIONS" in os.environ else 0.2
"""What is promised; with sanitizers everything takes several times as long."""

Fields = dict[str, Any]


def register(i: int) -> Fields:
    return {"f": "read", "output": 1} if i % 2 else {"f": "write", "value": 1}


def collection(insert: str, take: str) -> Callable[[int], Fields]:
    return lambda i: {"f": take, "output": i - 1} if i % 2 else {"f": insert, "value": i}


def elements(i: int) -> Fields:
    return {"f": "contains" if i % 2 else "add", "value": i // 2, "output": True}


def texts(i: int) -> Fields:
    return {"f": "append", "key": i % 20, "value": f"{i};"}


HISTORIES: dict[str, Callable[[int], Fields]] = {
    "register": register,
    "kv": texts,
    "fifo-queue": collection("enqueue", "dequeue"),
    "stack": collection("push", "pop"),
    "priority-queue": collection("insert", "poll"),
    "set": elements,
    "counter": lambda _: {"f": "add", "value": 1},
    "append-list": lambda i: {"f": "append", "value": i},
}


def history(fields: Callable[[int], Fields]) -> list[Operation]:
    """Ten processes, whose operations overlap and whose turns do not."""

    def one(i: int) -> Operation:
        turn, process = divmod(i, PROCESSES)
        call = 2 * PROCESSES * turn + process
        return operation(i, call=call, return_=call + PROCESSES, process=process, **fields(i))

    return [one(i) for i in range(COUNT)]


@pytest.fixture(params=["linearizable", "linearizable without columns", "sequential", "mdl"])
def consistency(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    name, _, without = str(request.param).partition(" ")
    if without:
        monkeypatch.setattr("gong.checker.linearizability.columnar.operations.IS_NATIVE", False)
    return name


@pytest.mark.slow
@pytest.mark.parametrize("name", list(HISTORIES))
def test_no_engine_works_for_long_without_a_look_at_the_limits(
    name: str, consistency: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    operations = history(HISTORIES[name])
    gc.collect()
    gc.freeze()  # what other tests left is not walked through in the middle of this one
    looks = [time.thread_time()]
    look = Meter.exhausted

    def noted(meter: Meter) -> str | None:
        looks.append(time.thread_time())
        return look(meter)

    monkeypatch.setattr(Meter, "exhausted", noted)
    budget = Budget(time_limit_s=100)
    verdict = check(operations, find_model(name), consistency=consistency, budget=budget)
    assert verdict.kind is VerdictKind.LINEARIZABLE
    looks.append(time.thread_time())
    assert max(after - before for before, after in pairwise(looks)) < GAP_S


@pytest.mark.slow
@pytest.mark.parametrize("name", list(HISTORIES))
def test_a_timeout_at_any_point_gives_an_undecided_verdict(
    name: str, consistency: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    operations = history(HISTORIES[name])[:2_000]
    looks = 0

    def over_after(limit: int) -> Callable[[Meter], str | None]:
        def exhausted(meter: Meter) -> str | None:
            nonlocal looks
            del meter
            looks += 1
            return "that was all" if looks > limit else None

        return exhausted

    undecided = 0
    for limit in (0, 1, 2, 3, 5, 8, 13, 21, 34, 55, 89, 144):
        looks = 0
        monkeypatch.setattr(Meter, "exhausted", over_after(limit))
        budget = Budget(time_limit_s=100)
        verdict = check(operations, find_model(name), consistency=consistency, budget=budget)
        assert verdict.statistics.operations == len(operations)
        if looks <= limit:
            assert verdict.kind is VerdictKind.LINEARIZABLE
            break
        assert isinstance(verdict, Undecided)
        assert "that was all" in verdict.reason
        undecided += 1
    assert undecided > 1


def test_a_key_decided_at_the_end_of_its_time_share_leaves_other_keys_their_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    now = 0.0

    def slowly(part: list[Operation], *_: object) -> tuple[str, Accepted]:
        nonlocal now
        now = 60.0
        return "slow", Accepted([each.index for each in part])

    monkeypatch.setattr("gong.checker.budget.time", SimpleNamespace(monotonic=lambda: now))
    monkeypatch.setattr("gong.checker.linearizability.per_key.all_keys.check_key", slowly)
    two = [operation(i, call=2 * i, return_=2 * i + 1, f="write", value=1, key=i) for i in (0, 1)]
    verdict = check(two, find_model("kv"), engine="reference", budget=Budget(time_limit_s=100))
    assert verdict.kind is VerdictKind.LINEARIZABLE


def test_watched_iterates_over_items_appended_during_iteration() -> None:
    todo = [0]
    with limited(Meter(Budget(time_limit_s=100))):
        for number in watched(todo):
            todo += [number + 1] if number < 10_000 else []
    assert len(todo) == 10_001


@pytest.mark.medium
@pytest.mark.parametrize("item_s", [1e-6, 1e-4, 1e-3, 0.01, 0.5])
@pytest.mark.parametrize("limit_s", [0.001, 0.03, 0.3])
def test_a_loop_ends_soon_after_its_limit_however_long_an_item_takes(
    monkeypatch: pytest.MonkeyPatch, item_s: float, limit_s: float
) -> None:
    clock = SimpleNamespace(now=0.0)
    clock.monotonic = lambda: clock.now
    monkeypatch.setattr("gong.checker.budget.time", clock)
    monkeypatch.setattr("gong.checker.limits.monotonic", clock.monotonic)

    def work() -> None:
        for _ in watched(range(10**6)):
            clock.now += item_s

    with limited(Meter(Budget(time_limit_s=limit_s))), pytest.raises(LimitReached):
        work()
    assert clock.now <= limit_s + max(item_s, 0.04)


def test_an_inner_meter_overrides_the_outer_meter() -> None:
    with limited(Meter(Budget(time_limit_s=1e-9))):
        with limited(Meter(Budget())):
            assert list(watched([1, 2])) == [1, 2]
        with pytest.raises(LimitReached, match="the time limit of 1e-09 s was reached"):
            list(watched([1, 2]))
    assert list(watched([1, 2])) == [1, 2]


def test_an_unchecked_history_is_still_counted() -> None:
    operations = [
        operation(0, "write", 1, call=0, return_=None, outcome=Outcome.UNKNOWN),
        operation(1, "read", None, 1, call=1, return_=2),
    ]
    verdict = check(operations, find_model("register"), budget=Budget(time_limit_s=1e-9))
    assert verdict.kind is VerdictKind.UNDECIDED
    assert (verdict.statistics.operations, verdict.statistics.crashed) == (2, 1)
