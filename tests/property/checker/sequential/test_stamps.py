"""Stamps that imply a valid order decide a check, and other stamps never change its verdict.

Histories are small and random; of those that have an order, one is drawn to be what the shards did. A key
is in one shard, as it has to be. `GONG_HISTORIES_COUNT` asks for more of them.
"""

import os
import random
from collections.abc import Sequence
from itertools import islice

import pytest
from msgspec import structs

from gong.checker import Budget, Linearizable, VerdictKind, find_model
from gong.checker.formal import check
from gong.history import Operation, Outcome
from tests.support.checker.brute_force_sequential import all_orders
from tests.support.checker.mdl_histories import bursting_history, with_lost_ends
from tests.support.checker.sequential_histories import LETTERS, SHAPES, random_history
from tests.support.strategies import Letter

COUNT = int(os.environ.get("GONG_HISTORIES_COUNT", "400"))
SEED = int(os.environ.get("GONG_SEED", "1"))

COUNTER_LETTERS: Sequence[Letter] = [
    *(("add", amount, None) for amount in (1, 2, -1)),
    *(("read", None, value) for value in range(4)),
]

CONSISTENCIES = ("sequential", "mdl")


def stamped(
    operations: Sequence[Operation], order: Sequence[Operation], rng: random.Random
) -> list[Operation]:
    """With the stamps that shards would have told, had this been their order."""
    shards = rng.choice([1, 2])
    number, stamps = 0, {}
    for one in order:
        number += rng.randrange(1, 4)
        shard = 0 if shards == 1 or one.key is None else "xyz".index(one.key)
        stamps[one.index] = (shard, number)
    return [
        structs.replace(one, stamp=stamps[one.index] if one.outcome is Outcome.OK else None)
        for one in operations
    ]


@pytest.mark.parametrize("consistency", CONSISTENCIES)
@pytest.mark.slow
def test_stamps_decide_the_order_and_unknown_operations_are_placed_where_observed(
    consistency: str,
) -> None:
    rng = random.Random(f"{SEED} {consistency}")
    decided = {True: 0, False: 0}
    while sum(decided.values()) < COUNT:
        name, shape = rng.choice(list(LETTERS)), rng.choice(SHAPES)
        model, plain = find_model(name), random_history(rng, LETTERS[name], shape)
        orders = list(islice(all_orders(plain, model, consistency), 20))
        if not orders or all(one.outcome is not Outcome.OK for one in plain):
            continue
        told = stamped(plain, rng.choice(orders), rng)
        verdict = check(told, model, consistency=consistency)
        assert isinstance(verdict, Linearizable), told
        is_decided = "proposed" in verdict.statistics.engines
        decided[is_decided] += 1
        # Only what was lost can be missing from the claim.
        assert is_decided or any(one.outcome is Outcome.UNKNOWN for one in told), told
    assert decided[False] < COUNT / 50, decided


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.slow
def test_trailing_unknown_operations_of_many_clients_are_placed(seed: int) -> None:
    """A run of 50 clients, all of which lose the last operations that they had in flight."""
    rng = random.Random(seed)
    whole = bursting_history(rng, operations=2_000, sessions=50, keys=10, has_stamps=True)
    history = with_lost_ends(rng, whole, 4)
    budget = Budget(time_limit_s=20)
    verdict = check(history, find_model("kv"), consistency="mdl", budget=budget)
    assert verdict.kind is VerdictKind.LINEARIZABLE
    assert verdict.statistics.engines == {"proposed": 1}
    assert verdict.statistics.crashed > 50


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.slow
def test_appends_with_unknown_outcome_need_no_search(seed: int) -> None:
    rng = random.Random(seed)
    whole = bursting_history(
        rng, operations=4_000, sessions=20, keys=10, has_stamps=True, has_appends=True
    )
    history = with_lost_ends(rng, whole, 10)
    assert any(one.f == "append" and one.return_ is None for one in history)
    verdict = check(history, find_model("kv"), consistency="mdl", budget=Budget(time_limit_s=20))
    assert verdict.statistics.engines == {"proposed": 1}


@pytest.mark.parametrize("consistency", CONSISTENCIES)
@pytest.mark.slow
def test_no_stamps_change_a_verdict(consistency: str) -> None:
    rng = random.Random(f"{SEED} lies {consistency}")
    kinds = dict.fromkeys(VerdictKind, 0)
    believed = 0
    for _ in range(COUNT):
        name, shape = rng.choice([*LETTERS, "counter"]), rng.choice(SHAPES)
        letters = COUNTER_LETTERS if name == "counter" else LETTERS[name]
        model, plain = find_model(name), random_history(rng, letters, shape)
        share = rng.choice([0.4, 0.8])
        lying = [
            structs.replace(one, stamp=(rng.choice([0, 1, "a"]), rng.randrange(-3, 6)))
            if rng.random() < share
            else one
            for one in plain
        ]
        verdict = check(lying, model, consistency=consistency)
        believed += "proposed" in verdict.statistics.engines
        kinds[verdict.kind] += 1
        assert verdict.kind is check(plain, model, consistency=consistency).kind, lying
    assert min(kinds[VerdictKind.LINEARIZABLE], kinds[VerdictKind.NOT_LINEARIZABLE]) > COUNT / 8
    assert believed > COUNT / 20, "some lies happen to be true"
