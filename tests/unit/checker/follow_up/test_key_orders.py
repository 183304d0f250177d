"""The order that a report shows is valid, has the right states, and is a longest one."""

import random

import pytest
from hypothesis import given

from gong.checker import ILLEGAL, Linearizable, find_model
from gong.checker.follow_up.key_orders.orders import key_orders
from gong.checker.formal import check
from gong.checker.guarantee import GuaranteeModel
from gong.checker.input.interpretation import interpreted
from gong.history import History, Outcome
from tests.support.checker.generated_models import generate
from tests.support.checker.model_samples import SAMPLES, saved
from tests.support.strategies import CAS_LETTERS, any_history, timeline


def following(left):
    """Return the operations that real time allows next."""
    ends = [each.return_ for each in left if each.return_ is not None]
    return [each for each in left if each.call < min(ends, default=each.call + 1)]


def most_placed(model, state, left):
    """Count the completed operations of a longest order, by trying every order."""
    counts = [0]
    for each in following(left):
        if (after := model.after(state, model.action(each))) is not ILLEGAL:
            rest = [other for other in left if other is not each]
            counts.append((each.return_ is not None) + most_placed(model, after, rest))
    return max(counts)


def verified_orders(history, model, *, engine="auto", is_short=True):
    verdict = check(history, model, engine=engine)
    found = getattr(verdict, "counterexample", None)
    orders = key_orders(
        history,
        model,
        set(range(len(history.operations))),
        witness=verdict.witness.order if isinstance(verdict, Linearizable) else None,
        counterexample=found.operations if found else (),
        seconds=60,
    )
    operations = interpreted(history, model).operations
    listed = sorted(index for order in orders for index in (*order.placed, *order.unplaced))
    assert listed == [each.index for each in operations if each.outcome is not Outcome.FAILED]
    assert all(order.is_valid for order in orders) == (found is None)
    for order in orders:
        assert not order.problem
        part = [operations[index] for index in (*order.placed, *order.unplaced)]
        left, state = list(part), model.initial
        for position, index in enumerate(order.placed):
            assert operations[index] in following(left)
            assert order.states[position] == model.describe_states(state)
            left.remove(operations[index])
            state = model.after(state, model.action(operations[index]))
            assert state is not ILLEGAL
            assert order.states[position + 1] == model.describe_states(state)
        waiting = [each for each in following(left) if each.return_ is not None]
        assert sorted(order.blocked) == sorted(each.index for each in waiting)
        assert all(model.after(state, model.action(each)) is ILLEGAL for each in waiting)
        assert order.is_valid == (not waiting)
        if is_short and waiting:
            placed = sum(operations[index].return_ is not None for index in order.placed)
            assert placed == most_placed(model, model.initial, part)
    return orders


@pytest.mark.slow
@given(any_history(CAS_LETTERS, keys=("a", "a", "b")))
def test_each_key_has_a_longest_valid_order(operations):
    verified_orders(History(operations=operations), find_model("cas-register"))


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["auto", "reference"])
@pytest.mark.parametrize("seed", range(12))
def test_a_model_of_a_user_has_orders_too(seed, engine):
    generated, dice = generate(seed), random.Random(seed)
    for size in (7, 90):
        valid = generated.history(dice, operations=size, clients=3, unknown=1 / size)
        for operations in (valid, generated.with_other_result(valid, dice)):
            history = History(operations=operations)
            verified_orders(history, generated.model(), engine=engine, is_short=size < 10)


@pytest.mark.medium
@pytest.mark.parametrize("seen", [1, None])
@pytest.mark.parametrize(
    "name", [name for name in SAMPLES if not isinstance(find_model(name), GuaranteeModel)]
)
def test_every_sequential_model_has_orders(tmp_path, name, seen):
    history = saved(tmp_path / "history.jsonl", SAMPLES[name](1, seen))
    (order,) = verified_orders(history, find_model(name))
    assert (order.placed, order.blocked) == (([0, 1], []) if seen else ([0], [1]))


def test_the_order_ends_at_the_first_of_many_stale_reads():
    rows = [("write", 1, None), ("write", 2, None), *[("read", None, 1)] * 300]
    operations = timeline(*((*row, 2 * n, 2 * n + 1) for n, row in enumerate(rows)))
    (order,) = verified_orders(History(operations=operations), find_model("register"))
    assert (order.placed, order.blocked, order.states[2]) == ([0, 1], [2], "2")


def test_the_other_keys_of_a_file_with_violations_keep_their_orders(tmp_path):
    records = [
        {"f": f, "key": key, **fields}
        for key, seen in enumerate((2, 1, 2, 1))
        for f, fields in (("put", {"value": 1}), ("put", {"value": 2}), ("get", {"output": seen}))
    ]
    orders = verified_orders(saved(tmp_path / "history.jsonl", records), find_model("kv"))
    assert {order.key: len(order.placed) for order in orders} == {"0": 3, "1": 2, "2": 3, "3": 2}


def test_only_the_states_of_the_wanted_operations_are_described():
    operations = timeline(*(("write", n, None, 2 * n, 2 * n + 1) for n in range(1000)))
    (order,) = key_orders(History(operations=operations), find_model("register"), {900}, seconds=60)
    assert order.states == {900: "899", 901: "900"}


def test_a_model_that_cannot_describe_its_state_keeps_its_order():
    class Mute(type(find_model("register"))):
        def describe_state(self, state):
            raise KeyError(state)

    history = History(operations=timeline(("write", 1, None, 0, 1)))
    (order,) = key_orders(history, Mute(), {0}, seconds=60)
    assert (order.placed, order.problem) == ([0], "the model raised KeyError: None")
