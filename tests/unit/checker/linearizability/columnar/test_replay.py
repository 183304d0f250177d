"""The native replay accepts exactly the orders that the models accept, for any number of keys."""

from itertools import permutations

import pytest
from msgspec import structs

from gong.checker import find_model
from gong.checker.linearizability.columnar import IS_NATIVE
from gong.checker.linearizability.witness import validate_order
from gong.history.files.columnar import columns_of
from tests.support.checker import native_replay
from tests.support.strategies import operation

pytestmark = pytest.mark.skipif(not IS_NATIVE, reason="no native engine in this build")


def history_of(rows, *, concurrent=True):
    """Rows are (key, f, value, output). The operations either all overlap, or run one by one."""
    times = [(i, len(rows) + i) if concurrent else (2 * i, 2 * i + 1) for i in range(len(rows))]
    return [
        structs.replace(
            operation(i, call=call, return_=return_, f=f, value=value, output=output), key=key
        )
        for i, ((key, f, value, output), (call, return_)) in enumerate(
            zip(rows, times, strict=True)
        )
    ]


def accepted_orders(history, model):
    """Try every order, and require that both replays agree on each."""
    columns, accepted = columns_of(history), []
    for order in permutations(range(len(history))):
        is_valid = native_replay.validate_order(columns, model, order) is None
        assert is_valid is (validate_order(history, model, order) is None), order
        if is_valid:
            accepted.append(order)
    return accepted


@pytest.mark.parametrize(
    ("name", "change", "observation"),
    [
        ("fifo-queue", ("enqueue", 1, None), ("dequeue", None, 1)),
        ("stack", ("push", 1, None), ("pop", None, 1)),
        ("priority-queue", ("insert", 1, None), ("poll", None, 1)),
        ("set", ("add", 1, True), ("read", None, [1])),
        ("mutex", ("acquire", None, True), ("release", None, True)),
        ("counter", ("add", 1, None), ("read", None, 1)),
        ("append-list", ("append", 1, None), ("read", None, [1])),
        ("register", ("write", 1, None), ("read", None, 1)),
        ("kv", ("append", "a", None), ("get", None, "a")),
    ],
)
def test_each_key_has_its_own_state_and_real_time_holds_across_keys(name, change, observation):
    model, rows = find_model(name), [(key, *row) for key in "xy" for row in (change, observation)]
    assert len(accepted_orders(history_of(rows), model)) == 6  # all interleavings of two pairs
    assert accepted_orders(history_of(rows, concurrent=False), model) == [(0, 1, 2, 3)]


def test_appends_and_cas_continue_from_the_initial_value():
    rows = [
        ("x", "get", None, "a"),
        ("x", "append", "b", None),
        ("x", "cas", ["ab", 1], True),
        ("x", "get", None, 1),
    ]
    assert accepted_orders(history_of(rows), find_model("kv").with_initial("a")) == [(0, 1, 2, 3)]
    assert accepted_orders(history_of(rows), find_model("kv")) == []


@pytest.mark.parametrize(
    ("f", "value", "output"), [("put", 1, False), ("append", "a", False), ("cas", [None, 1], 7)]
)
def test_an_unclear_response_does_not_count_as_success(f, value, output):
    columns = columns_of(history_of([("x", f, value, output)]))
    assert "cannot have had its result" in native_replay.validate_order(
        columns, find_model("kv"), [0]
    )


def test_an_operation_of_another_model_is_rejected():
    columns = columns_of(history_of([("x", "cas", [None, 1], True)]))
    assert native_replay.validate_order(columns, find_model("cas-register"), [0]) is None
    why = native_replay.validate_order(columns, find_model("register"), [0])
    assert why == "operation 0 is not an operation of the model"
