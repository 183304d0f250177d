"""Which values are equal, also those that JSON does not have: each history here is judged by all engines."""

import math
from dataclasses import dataclass
from decimal import Decimal

import pytest

from gong.checker import Budget, Linearizable, OperationError, find_model
from gong.checker.formal import check
from gong.checker.values import show, token, value_of
from gong.history import Operation
from gong.history.values import Double
from tests.support.strategies import timeline

NAN = float("nan")

REGISTER = find_model("register")


@dataclass(frozen=True)
class Point:
    x: int


@dataclass
class Mutable:
    x: int


def read_back(written: object, read: object) -> list[Operation]:
    """And something else, twice over, so that no engine has it easy."""
    return timeline(
        ("write", "other", None, 0, 9),
        ("write", written, None, 1, 2),
        ("write", written, None, 3, 4),
        ("read", None, read, 10, 11),
        ("read", None, read, 12, 13),
    )


def judged(history: list[Operation], engine: str, model: str = "register") -> str:
    return check(history, find_model(model), engine=engine, budget=Budget(time_limit_s=20)).kind


EQUAL = [
    (NAN, float("nan")),
    ([1, NAN], [1, math.nan]),
    ({"a": NAN}, {"a": NAN}),
    (math.inf, float("inf")),
    (0, -0.0),
    (1, 1.0),
    (2**80, 2**80),
    ((1, 2), [1, 2]),
    (b"ab", b"ab"),
    ({1, 2}, frozenset({2, 1})),
    ({(1, 2): 3}, {(1, 2): 3.0}),
    (Point(1), Point(1)),
    (Decimal(1), 1),
]

DIFFERENT = [
    (NAN, None),
    (NAN, math.inf),
    (math.inf, -math.inf),
    (2**53, 2**53 + 1),
    (1, True),
    (0, None),
    ([1], {1}),
    (Point(1), Point(2)),
]

ALIKE = [(NAN, "NaN"), (float(2**53), 2**53 + 1), (b"ab", "ab")]
"""Two as well, but clients make one of the other."""


@pytest.mark.medium
@pytest.mark.parametrize("engine", ["auto", "native", "reference"])
@pytest.mark.parametrize(("one", "other"), EQUAL, ids=repr)
def test_equal_values_are_treated_as_the_same(one: object, other: object, engine: str) -> None:
    assert token(one) == token(other)
    assert judged(read_back(one, other), engine) == "linearizable"


@pytest.mark.medium
@pytest.mark.parametrize("engine", ["auto", "native", "reference"])
@pytest.mark.parametrize(("one", "other"), DIFFERENT, ids=repr)
def test_different_values_are_treated_as_distinct(one: object, other: object, engine: str) -> None:
    assert token(one) != token(other)
    assert judged(read_back(one, other), engine) == "not-linearizable"


@pytest.mark.parametrize("engine", ["auto", "native", "reference"])
@pytest.mark.parametrize(("one", "other"), ALIKE, ids=repr)
def test_values_that_look_alike_are_refused(one: object, other: object, engine: str) -> None:
    assert token(one) != token(other)
    with pytest.raises(OperationError, match="Record reads and writes in the same encoding"):
        judged(read_back(one, other), engine)


def test_a_value_is_recovered_from_its_token_and_shown_in_explanations() -> None:
    for value in (value for pair in EQUAL for value in pair):
        is_list_now = isinstance(value, set | frozenset)
        assert token(value_of(token(value))) == token(value) or is_list_now
        assert show(value)
        assert show(token(value))


def test_incomparable_values_are_rejected_by_name() -> None:
    for history in (read_back(Mutable(1), 1), read_back(1, Mutable(1)), read_back(1, [Mutable(1)])):
        with pytest.raises(OperationError, match=r"^operation \d: .*Mutable.* cannot be compared"):
            check(history, REGISTER)


def test_a_whole_double_differs_from_an_integer_in_every_engine() -> None:
    """The search asks whether two values are equal, and who replays its order whether they are not."""
    assert Double(1.0) != 1
    assert not Double(1.0) == 1  # noqa: SIM201 - the other question
    for engine in ("auto", "native", "reference"):
        history = timeline(("enqueue", Double(1.0), None, 0, 9), ("dequeue", None, 1, 3, 8))
        assert judged(history, engine, "fifo-queue") == "not-linearizable"


def test_a_result_may_be_a_dict_with_keys_of_any_type() -> None:
    for answer in ({1: "a"}, {(1, 2): b"a"}):
        assert check(timeline(("put", 1, answer, 0, 1)), find_model("kv"))


def test_non_finite_amounts_and_nan_priorities_are_rejected() -> None:
    for value in (NAN, math.inf):
        with pytest.raises(OperationError, match="add takes a finite number, not"):
            check(timeline(("add", value, None, 0, 1)), find_model("counter"))
    with pytest.raises(
        OperationError, match=r"insert takes a number or \[priority, payload\], not"
    ):
        check(timeline(("insert", NAN, None, 0, 1)), find_model("priority-queue"))
    assert isinstance(
        check(timeline(("insert", math.inf, None, 0, 1)), find_model("priority-queue")),
        Linearizable,
    )


@pytest.mark.parametrize(
    ("model", "insert", "take"),
    [("fifo-queue", "enqueue", "dequeue"), ("stack", "push", "pop"), ("set", "add", "contains")],
)
def test_nan_can_be_inserted_and_removed(model: str, insert: str, take: str) -> None:
    asked, answer = (float("nan"), True) if model == "set" else (None, float("nan"))
    history = timeline((insert, NAN, None, 0, 1), (take, asked, answer, 2, 3))
    for engine in ("auto", "native", "reference"):
        assert judged(history, engine, model) == "linearizable"
