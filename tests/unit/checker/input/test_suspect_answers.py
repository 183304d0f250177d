"""Results that look like values, but stand for errors or missing values, are rejected."""

import io
import json
from typing import Any

import pytest
from msgspec import structs

from gong.checker import Linearizable, NotLinearizable, OperationError, Verdict, check, find_model
from gong.history import History, Outcome
from gong.history.formats.jsonl import read
from tests.support.strategies import timeline

KV = find_model("kv")


def _both(*rows: tuple[str, Any, Any]) -> list[list[Any] | History]:
    """The same operations as objects, and out of a file."""
    operations = timeline(*((*row, 2 * i, 2 * i + 1) for i, row in enumerate(rows)))
    lines = [
        {
            "process": 1, "f": o.f, "value": o.value, "output": o.output,
            "call": o.call, "return": o.return_,
        }
        for o in operations
    ]  # fmt: skip
    return [operations, read(io.BytesIO("\n".join(map(json.dumps, lines)).encode()))]


@pytest.mark.medium
@pytest.mark.parametrize(
    "nothing",
    [
        "",
        "nil",
        "(nil)",
        "None",
        "NOT_FOUND",
        "key not found",
        "timeout",
        "-",
        "<null>",
        ":nil",
        "Optional.empty",
        "redis: nil",
        "rpc error: code = NotFound",
        "key does not exist",
        "-1",
        False,
        -1,
        [],
        {},
    ],
    ids=repr,
)
def test_placeholders_for_a_missing_value_are_rejected(nothing: object) -> None:
    for history in _both(("get", None, nothing), ("put", 1, None), ("get", None, 1)):
        with pytest.raises(OperationError, match=r"never written\. Record a missing value as null"):
            check(history, KV)
        assert isinstance(check(history, KV, initial=nothing), Linearizable)
    for history in _both(("put", nothing, None), ("put", 1, None), ("get", None, nothing)):
        assert isinstance(check(history, KV), NotLinearizable)


def test_a_cas_that_replaces_a_placeholder_is_rejected() -> None:
    for history in _both(("get", None, None), ("cas", ["", "a"], True), ("get", None, "a")):
        with pytest.raises(OperationError, match="record the old value as null"):
            check(history, KV)
    for history in _both(("put", "", None), ("put", "b", None), ("cas", ["", "a"], True)):
        assert isinstance(check(history, KV), NotLinearizable)


@pytest.mark.parametrize(("written", "found"), [(1, "1"), ("7", 7), (-5, "-5")])
def test_a_number_read_as_a_string_is_reported(written: object, found: object) -> None:
    for history in _both(("put", written, None), ("get", None, found)):
        with pytest.raises(OperationError, match="Record reads and writes with the same type"):
            check(history, KV)
    for history in _both(("put", written, None), ("put", found, None), ("get", None, written)):
        assert isinstance(check(history, KV), NotLinearizable)


@pytest.mark.parametrize(
    "found", [{"value": "a", "version": 7}, ["a"], ["q", "a"]], ids=["object", "list", "pair"]
)
def test_a_value_within_an_answer_is_named(found: object) -> None:
    for history in _both(("put", "a", None), ("get", None, found)):
        with pytest.raises(OperationError, match=r'but "a" was written\. Record only that part'):
            check(history, KV)
    for history in _both(("put", "a", None), ("put", found, None), ("get", None, found)):
        assert isinstance(check(history, KV), Linearizable)


def _after_a_failure(error: object) -> Verdict:
    first, second, look = timeline(
        ("put", 1, None, 0, 1), ("put", 2, None, 2, 3), ("get", None, 2, 4, 5)
    )
    failed = structs.replace(second, outcome=Outcome.FAILED, return_=None, error=error)
    return check([first, failed, look], KV)


def test_a_write_that_timed_out_did_not_fail() -> None:
    with pytest.raises(OperationError, match=r"unknown outcome: record it as info, not as fail"):
        _after_a_failure("context deadline exceeded")
    with pytest.raises(OperationError, match="A timeout has an unknown outcome"):
        _after_a_failure(["timeout", "i/o"])
    assert isinstance(_after_a_failure("not the leader"), NotLinearizable)


@pytest.mark.parametrize(
    ("model", "add", "look"),
    [
        ("set", "add", ("read", None, ["1"])),
        ("set", "add", ("contains", "1", True)),
        ("append-list", "append", ("read", None, ["1"])),
    ],
    ids=["set", "contains", "list"],
)
def test_elements_read_as_strings_are_reported(
    model: str, add: str, look: tuple[str, Any, Any]
) -> None:
    for history in _both((add, 1, None), look):
        with pytest.raises(OperationError, match='the string "1", but the number 1 was added'):
            check(history, find_model(model))
    for history in _both((add, "1", None), look):
        assert isinstance(check(history, find_model(model)), Linearizable)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("written", "found"),
    [
        ([3, "a"], "a"),
        (1234567890123456789, 1234567890123456800),
        ("v1", "b'v1'"),
        ("v1", '"v1"'),
        ("v1", "v1\n"),
        ("blue", "Ymx1ZQ=="),
        (True, "true"),
        (2.5, "2.5"),
        ([7, 8, 9], "[7, 8, 9]"),
        ({"a": 1}, '{"a":1}'),
    ],
    ids=repr,
)
def test_a_value_altered_by_the_client_is_reported(written: object, found: object) -> None:
    """Such as a payload without its priority, or a number that went through JavaScript."""
    stack = find_model("stack")
    for history in _both(("push", written, None), ("pop", None, found)):
        with pytest.raises(OperationError, match=r"but .* was written\. Record reads and writes"):
            check(history, stack)
    for history in _both(("push", written, None), ("push", found, None), ("pop", None, found)):
        assert isinstance(check(history, stack), Linearizable)
    for history in _both(("push", written, None), ("pop", None, "other")):
        assert isinstance(check(history, stack), NotLinearizable)


def test_bytes_that_came_back_as_text_are_named() -> None:
    history = timeline(("add", b"a", None, 0, 1), ("read", None, ["a"], 2, 3))
    with pytest.raises(OperationError, match="Record reads and writes"):
        check(history, find_model("set"))
