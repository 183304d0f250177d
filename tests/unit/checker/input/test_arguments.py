"""What people hand to `check` by mistake is refused in a sentence, not in a traceback."""

from pathlib import Path
from typing import Any

import pytest
from msgspec import structs

from gong.checker import (
    CheckerError,
    ModelError,
    OperationError,
    StreamingChecker,
    check,
    find_model,
)
from gong.history import Invocation, Ok, pair
from tests.support.strategies import timeline

REGISTER = find_model("register")
EVENTS = [Invocation(process=1, f="write", value=1), Ok(process=1, f="write", value=1)]


@pytest.mark.parametrize(
    ("history", "said"),
    [
        ("history.jsonl", "use gong.load to read one from a file"),
        (Path("history.jsonl"), "use gong.load to read one from a file"),
        (EVENTS, r"history.pair\(enumerate\(events\)\).operations"),
        (None, "expected a history, or a list of operations, not None"),
        (7, "expected a history, or a list of operations, not 7"),
        ([{"process": 1, "f": "write"}], "expected gong.Operation objects, not {'process'"),
    ],
)
def test_an_invalid_history_argument_is_named(history: Any, said: str) -> None:  # noqa: ANN401
    with pytest.raises(OperationError, match=said):
        check(history, REGISTER)


def test_the_advice_for_events_works() -> None:
    assert check(pair(enumerate(EVENTS)).operations, "register", known_failure="no result")


@pytest.mark.parametrize("model", [type(REGISTER), None])
def test_an_invalid_model_argument_is_named(model: Any) -> None:  # noqa: ANN401
    for judge in (lambda: check([], model), lambda: StreamingChecker(model)):
        with pytest.raises(ModelError, match=r'expected a model, such as find_model\("register"\)'):
            judge()


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"outcome": "ok"}, "operation 1: expected a gong.Outcome, not 'ok'"),
        ({"return_": 1}, "operation 1: return 1 is before call 2"),
        ({"return_": None}, "operation 1: its outcome is OK, but it has no return"),
        ({"index": 0}, "several operations have the same index"),
    ],
)
def test_operations_that_contradict_themselves_are_refused(
    changes: dict[str, Any], said: str
) -> None:
    write, read = timeline(("write", 1, None, 0, 1), ("read", None, 1, 2, 3))
    with pytest.raises(CheckerError, match=said):
        check([write, structs.replace(read, **changes)], REGISTER)
