"""Keys can be checked in other processes."""

import time
from collections.abc import Iterator
from concurrent.futures import Executor, Future, ProcessPoolExecutor
from contextlib import contextmanager
from functools import partial

import pytest

from gong.checker import Budget, Undecided, find_model
from gong.checker.formal import check
from gong.checker.linearizability.per_key.parallel import pack
from gong.history import Operation
from tests.support.strategies import operation

KV = find_model("kv")


def keyed(count: int) -> list[Operation]:
    """Writes of one value and reads of it, on many keys."""
    return [
        operation(i, "get" if i % 2 else "put", None if i % 2 else 1, 1 if i % 2 else None,
                  call=2 * i, return_=2 * i + 1, key=i // 4)
        for i in range(count)
    ]  # fmt: skip


def boot_at_another_time(offset_s: float) -> None:
    """What a worker on another machine reads off its monotonic clock."""
    clock = time.monotonic
    time.monotonic = lambda: clock() + offset_s


@pytest.mark.slow
@pytest.mark.parametrize("offset_s", [-100_000.0, 100_000.0])
def test_a_worker_has_its_own_clock(offset_s: float) -> None:
    begin = partial(boot_at_another_time, offset_s)
    with ProcessPoolExecutor(2, initializer=begin) as executor:
        verdict = check(
            keyed(400), KV, engine="native", executor=executor, budget=Budget(time_limit_s=60)
        )
    assert verdict.kind == "linearizable"


class Busy(Executor):
    """Takes what it is given, and never comes to it."""

    def __init__(self) -> None:
        self.given: list[Future[None]] = []

    def submit(self, *_: object, **__: object) -> Future[None]:  # type: ignore[override]
        self.given.append(Future())
        return self.given[-1]


@contextmanager
def no_longer_than(seconds: float) -> Iterator[None]:
    begun = time.monotonic()
    yield
    assert time.monotonic() - begun < seconds


def test_a_worker_that_misses_the_deadline_is_not_awaited() -> None:
    executor = Busy()
    with no_longer_than(1):
        verdict = check(
            keyed(40), KV, engine="native", executor=executor, budget=Budget(time_limit_s=0.05)
        )
    assert isinstance(verdict, Undecided)
    assert "before all keys were checked" in verdict.reason
    assert all(future.cancelled() for future in executor.given)


def test_values_that_encoding_would_change_are_sent_unencoded() -> None:
    plain = operation(0, "put", [1, {"a": None}], call=0, return_=1)
    assert isinstance(pack([[plain]]), bytes)
    for value in ({1}, {1: 2}, [b"a"]):
        other = operation(0, "put", value, call=0, return_=1)
        assert pack([[other]]) == [[other]]
