"""The end of a shortcut's share does not end the search, which has the rest of the budget."""

from types import SimpleNamespace

import pytest

from gong.checker import Budget, budget, find_model
from gong.checker.linearizability.key_engine import Accepted
from gong.checker.sequential import decide
from gong.checker.sequential.problem import Consistency, prepare
from tests.support.strategies import operation

TWO_KEYS = [operation(n, "put", n, None, call=2 * n, return_=2 * n + 1, key=n) for n in range(2)]


@pytest.mark.parametrize("is_in_time", [False, True], ids=["one key", "a stricter order"])
def test_a_pause_while_a_shortcut_is_prepared_leaves_the_history_decided(monkeypatch, is_in_time):
    clock = SimpleNamespace(monotonic=lambda: 0)

    def prepare_after_a_pause(*arguments):
        clock.monotonic = lambda: 6
        return prepare(*arguments)

    monkeypatch.setattr(budget, "time", clock)
    monkeypatch.setattr(decide, "prepare", prepare_after_a_pause)
    found = decide.search_history(
        TWO_KEYS, find_model("kv"), Consistency.SEQUENTIAL, budget.Meter(Budget(time_limit_s=10)),
        is_in_time=is_in_time, engine="reference",
    )  # fmt: skip
    assert isinstance(found, Accepted)
