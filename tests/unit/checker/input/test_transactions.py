"""A model of one object rejects transactions over several objects."""

from typing import Any, ClassVar

import pytest

from gong.checker import ILLEGAL, Action, Model, OperationError, State, VerdictKind, find_model
from gong.checker.formal import check
from gong.history import Operation, Outcome


def operation(f: str, value: Any, output: Any = None) -> Operation:  # noqa: ANN401 - any JSON value
    return Operation(
        index=0, process=0, f=f, value=value, output=output, outcome=Outcome.OK, call=0, return_=1,
        call_time=0, return_time=1, line=7,
    )  # fmt: skip


TRANSACTIONS = [
    ("txn", [[":r", 9, None], [":w", 9, 1]]),
    ("txn", [["append", "x", 1]]),
    ("txn", {"from": 1}),
    ("read", [[":r", 9, None]]),
    ("write", [["w", 9, 1]]),
]


@pytest.mark.parametrize(("f", "value"), TRANSACTIONS)
@pytest.mark.parametrize("name", ["register", "kv", "set"])
def test_a_transaction_is_refused_by_name(f: str, value: object, name: str) -> None:
    with pytest.raises(OperationError, match=r"^line 7: .* is a transaction on several objects"):
        check([operation(f, value)], find_model(name))


@pytest.mark.parametrize("value", [[["x", 9, 1]], [[":r", 9]], [":r", 9, 1], [], "txn"])
def test_other_lists_are_values(value: object) -> None:
    verdict = check([operation("write", value)], find_model("register"))
    assert verdict.kind is VerdictKind.LINEARIZABLE


@pytest.mark.parametrize("value", [[None, None], {"x": None, "y": None}, [[None], None]])
def test_a_read_of_several_things_is_refused_by_name(value: object) -> None:
    """A value and its version, or many registers: no single write made the answer."""
    with pytest.raises(OperationError, match="reads several things at once"):
        check([operation("read", value, [1, 2])], find_model("register"))


class Transactions(Model):
    name = "mine"
    operations: ClassVar[tuple[str, ...]] = ("txn",)

    def step(self, state: State, action: Action) -> State:
        return state if action.value == [["r", 9, None]] else ILLEGAL


def test_a_custom_model_may_accept_transactions() -> None:
    verdict = check([operation("txn", [["r", 9, None]])], Transactions())
    assert verdict.kind is VerdictKind.LINEARIZABLE
