"""A check that only adds to a report ends soon, however slow the user's model is."""

import pytest
from msgspec.structs import replace

from gong.checker import Budget, Model, NotLinearizable, check, find_model, with_weaker_orders
from gong.checker.budget import Meter
from gong.checker.follow_up import weaker_orders
from gong.checker.model import ILLEGAL
from gong.checker.models.set import Set
from gong.history import Operation, Outcome


class Cell(Model):
    name, initial = "cell", 0

    def step(self, state, action):
        if action.f == "write":
            return action.value
        return state if action.output == state else ILLEGAL


STALE = [
    Operation(
        index=n, process=n, f=f, value=value, output=output, outcome=Outcome.OK, call=2 * n,
        return_=2 * n + 1, call_time=None, return_time=None,
    )
    for n, (f, value, output) in enumerate([("write", 1, None), ("read", None, 0)])
]  # fmt: skip


@pytest.mark.parametrize("limit", ["_UNASKED_S", "_UNASKED_OPERATIONS_MAX"])
def test_sequential_consistency_is_limited_only_if_it_was_not_asked_for(limit, monkeypatch):
    verdict = check(STALE, Cell())
    assert isinstance(verdict, NotLinearizable)

    def is_sequential(budget):
        return with_weaker_orders(STALE, verdict, Cell(), budget=budget).also["sequential"]

    allowance = Meter(Budget()).allowing(10**9).as_budget()
    monkeypatch.setattr(weaker_orders, "_UNASKED_S", 60)
    assert is_sequential(allowance) is True
    monkeypatch.setattr(weaker_orders, limit, 0)
    assert is_sequential(allowance) is None
    assert is_sequential(None) is True


@pytest.mark.medium
def test_the_sets_that_the_sequential_check_keeps_count_as_its_work(monkeypatch):
    calls = [*(("add", n, True) for n in range(3_000)), ("read", None, list(range(1, 3_000)))]
    history = [
        replace(
            STALE[0], index=n, process=n % 2, f=f, value=value, output=output, call=2 * n,
            return_=2 * n + 1,
        )
        for n, (f, value, output) in enumerate(calls)
    ]  # fmt: skip
    model, states, step = find_model("set"), set(), Set.step
    verdict = check(history, model, shrink=False)

    def measured(self, state, action):
        states.add(state)
        return step(self, state, action)

    monkeypatch.setattr(Set, "step", measured)
    with_weaker_orders(history, verdict, model)
    assert 0 < sum(map(len, states)) < 2_000_000
