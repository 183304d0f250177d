"""All engines and entry points treat a history with unusual values alike."""

import os
import random
from typing import Any

import pytest

from gong.checker import (
    Budget,
    CheckerError,
    NotLinearizable,
    Undecided,
    cut_down,
    lint,
    with_weaker_orders,
)
from gong.checker.formal import check
from gong.checker.models.catalogue import MODELS
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import History, Operation, Outcome
from tests.support.strategies import operation

VALUES: list[Any] = [
    None, True, False, 0, 1, 2, -0.0, 1.0, 1.5, float("nan"), float("inf"), 2**70, "", "1", "a",
    "ab", [], [1], [1, 2], [2, 1], [[1, 2], 3], {}, {"a": 1}, (1, 2), b"a", {1, 2},
]  # fmt: skip

CLIENTS: list[tuple[int | str, ...]] = [(1, 2, 3), ("client-1", "client-2"), (1, "1")]

TAME: dict[str, list[Any]] = {
    "append-list": [None, [], [1], [1, 2], [2, 1], [float("nan")]],
    "counter": [1, 2, 3, 0],
    "priority-queue": [1, 2, None, [1, "a"]],
    "set": [True, False, None, 1, [1], [1, 2], []],
}
"""Answers that a model may well give; without them nearly everything is refused."""


def odd_history(rng: random.Random, name: str) -> list[Operation]:
    """Up to seven operations; mostly such as occur, with something odd among them."""
    model = MODELS[name]
    tame: list[Any] = TAME.get(name, [None, 1, 2, "a", "ab", True])
    count = rng.randrange(1, 8)
    ends = [number for number in range(count) for _ in range(2)]
    rng.shuffle(ends)
    oddity = rng.choice([0.0, 0.05, 0.3])
    clients: tuple[int | str, ...] = rng.choice(CLIENTS)
    found = []
    for number in range(count):
        call, return_ = (place for place, end in enumerate(ends) if end == number)
        f = rng.choice(model.operations)
        value = rng.choice(VALUES if rng.random() < oddity else [1, 2, "a", "b"])
        if f == "cas" and rng.random() > oddity:
            value = [rng.choice([None, 1, 2, "a"]), rng.choice([1, 2, "a"])]
        output = rng.choice(VALUES if rng.random() < oddity else tame)
        if f in model.answers and rng.random() > oddity:
            output = rng.choice([None, True, value])
        outcome = rng.choice([Outcome.OK] * 8 + [Outcome.FAILED, Outcome.UNKNOWN])
        is_open = outcome is Outcome.UNKNOWN
        found.append(
            operation(number, f, value, output, call=call, return_=None if is_open else return_,
                      outcome=outcome, process=rng.choice(clients))
        )  # fmt: skip
    return sorted(found, key=lambda one: one.index)


DOUBTED = "doubted"
"""A violation that is not told, because a read may name another object; another order may well hold."""


def said(history: list[Operation], name: str, **how: Any) -> str:  # noqa: ANN401 - as for `check`
    try:
        return check(history, MODELS[name], budget=Budget(time_limit_s=20), **how).kind
    except CheckerError as why:
        is_violation = "has a violation if all operations are on one object" in str(why)
        return DOUBTED if is_violation else type(why).__name__


def hold(history: list[Operation], name: str) -> str:
    """All ways to ask, and what is done with the answer; the verdict, or the name of the refusal."""
    model = MODELS[name]
    first = said(history, name)
    for how in ({"engine": "native"}, {"engine": "reference"}, {"partitioned": False}):
        assert said(history, name, **how) == first, (how, history)
    for order in ("sequential", "mdl"):
        by_engine = {
            said(history, name, consistency=order, engine=e) for e in ("auto", "reference")
        }
        assert len(by_engine) == 1, (order, by_engine, history)
        assert ("Error" in by_engine.pop()) == ("Error" in first), (order, history)
    if first.endswith("Error") or first == DOUBTED:
        return first
    lint(History(operations=history), model)
    verdict = check(history, model, shrink=False)
    if isinstance(verdict, NotLinearizable):
        verdict = with_weaker_orders(history, cut_down(history, verdict, model), model)
    if not isinstance(verdict, Undecided):
        assert verify(history, certify(history, verdict, model=name), model) is None, history
    return first


@pytest.mark.slow
@pytest.mark.parametrize("name", list(MODELS))
def test_one_verdict_or_one_refusal(name: str) -> None:
    rng = random.Random(f"odd {name} {os.environ.get('GONG_SEED', '1')}")
    kinds = [
        hold(odd_history(rng, name), name) for _ in range(int(os.environ.get("GONG_BUDGET", "200")))
    ]
    assert {"linearizable", "not-linearizable"} <= set(kinds), set(kinds)
