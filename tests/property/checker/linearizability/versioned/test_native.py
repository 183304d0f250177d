"""The native order and replay of stores with versions agree with the Python ones."""

import os
from collections import Counter
from random import Random
from time import monotonic

import pytest
from msgspec.structs import replace

import gong
from gong.checker.budget import Budget
from gong.checker.errors import OperationError
from gong.checker.follow_up.other_keys import with_violated_keys
from gong.checker.formal import check
from gong.checker.linearizability.columnar.operations import IS_NATIVE, NativeHistory
from gong.checker.linearizability.search.partition import partition
from gong.checker.linearizability.versioned.native import order_natively
from gong.checker.linearizability.versioned.order import find_order
from gong.checker.linearizability.versioned.versions import Versions
from gong.checker.linearizability.witness import validate_order
from gong.history import History
from gong.history.columns import OperationsView
from gong.history.files.columnar import columns_of
from tests.support.checker.versioned_histories import versioned_history, with_wrong_result

pytestmark = [
    pytest.mark.skipif(not IS_NATIVE, reason="no native engines in this build"),
    pytest.mark.parametrize("name", ["versioned-kv", "revisioned-kv"]),
]

SEEDS = int(os.environ.get("GONG_SEEDS", "200"))


def on_columns(operations):
    columns = columns_of(operations, lambda: False)
    return History(operations=OperationsView(columns), columns=columns)


def histories(name, most):
    for seed in range(SEEDS):
        random = Random(seed)
        history = versioned_history(
            name, seed=seed, operations=random.randint(3, most), clients=random.randint(1, 4),
            keys=random.randint(1, 3), unknown=random.choice((0, 0.1, 0.3)),
            values=random.choice((2, None)), gaps=random.choice((0, 0.2)),
        )  # fmt: skip
        yield seed, with_wrong_result(history, random) if seed % 3 else history


def outcome_of(history, model):
    try:
        verdict = check(history, model)
    except OperationError as why:
        return str(why)
    if isinstance(verdict, gong.Linearizable):
        operations = getattr(history, "operations", history)
        assert validate_order(operations, model, verdict.witness.order) is None
    return type(verdict), getattr(verdict, "counterexample", None)


@pytest.mark.medium
def test_verdicts_and_counterexamples_are_those_of_python(name):
    model, seen = gong.find_model(name), Counter()
    for seed, history in histories(name, most=14):
        expected = outcome_of(history, model)
        assert outcome_of(on_columns(history), model) == expected, seed
        seen[expected[0]] += 1
    assert min(seen[gong.Linearizable], seen[gong.NotLinearizable]) > SEEDS // 10


@pytest.mark.medium
def test_nearly_every_object_that_python_orders_is_ordered_natively(name):
    model, in_python, missed = gong.find_model(name), 0, 0
    for seed, history in histories(name, most=80):
        native = order_natively(on_columns(history), model)
        left = set(native.left)
        decided = [operation for operation in history if operation.index not in left]
        assert validate_order(decided, model, native.order) is None, seed
        for part in partition(history, model).values():
            order = find_order(Versions(part, model))
            if order and validate_order(part, model, [o.index for o in order]) is None:
                in_python += 1
                missed += part[0].index in left
    assert missed < in_python // 50


@pytest.mark.medium
def test_the_keys_with_a_violation_are_counted_as_in_python(name):
    model, counts = gong.find_model(name), set()
    for seed, history in histories(name, most=14):
        history = with_wrong_result(history, Random(-seed))  # noqa: PLW2901 - a second one
        verdict = check(history, model, shrink=False)
        if isinstance(verdict, gong.NotLinearizable):
            # A long time since the start gives the count as much time.
            ours, expected = (
                with_violated_keys(one, verdict, model, budget=Budget(), started=monotonic() - 600)
                for one in (on_columns(history), History(operations=history))
            )
            assert ours.keys == expected.keys, seed
            counts.add(ours.keys)
    assert len(counts) > 2 or model.shares_versions


@pytest.mark.medium
def test_the_replay_accepts_no_order_that_python_rejects(name):
    from gong.checker._native import replay_versions  # noqa: PLC0415 - may be missing

    model, seen = gong.find_model(name), Counter()
    for seed, history in histories(name, most=6):
        random, view = Random(seed), NativeHistory(on_columns(history).columns, model)
        for _ in range(10):
            order = sorted(range(len(history)), key=lambda index: index + random.uniform(0, 2))
            if random.random() < 0.3:
                order[random.randrange(len(order))] = random.randrange(len(order) + 1)
            if random.random() < 0.3:
                del order[random.randrange(len(order))]
            entries = [(index, random.randrange(5)) for index in order]
            is_valid = validate_order(history, model, order) is None
            accepted = replay_versions(view, 0, model.shares_versions, entries)
            is_exact = all(operation.outcome is gong.Outcome.OK for operation in history)
            assert accepted == is_valid if is_exact else accepted <= is_valid, seed
            seen[accepted] += 1
    assert min(seen[True], seen[False]) > SEEDS // 2


@pytest.mark.medium
@pytest.mark.parametrize("initial", [[None, 0], ["red", 0], [None, 1], [[1], -3], [0, 2**70]])
def test_unusual_operations_and_initial_states_are_treated_as_in_python(name, initial):
    model = gong.find_model(name).with_initial(initial)
    values = [None, True, False, 0, -1, "red", [1], [None, None], ["red", 0], [0, "1"], [[1], 1]]
    for seed in range(SEEDS // 4):
        random = Random(seed)
        history = versioned_history(name, seed=seed, operations=3, clients=2, unknown=0.2)
        index, field = random.randrange(3), random.choice(("f", "key", "value", "output"))
        if field != "output" or history[index].outcome is gong.Outcome.OK:
            new = random.choice(("set", "read", "write", "pop") if field == "f" else values)
            history[index] = replace(history[index], **{field: new})
        if columns_of(history, lambda: False) is not None:
            assert outcome_of(on_columns(history), model) == outcome_of(history, model), seed
