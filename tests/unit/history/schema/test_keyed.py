"""`[key value]` pairs: when they are taken for keys, when not, and what is said of it."""

import io
import json
from pathlib import Path
from typing import Any

import pytest

from gong.history import History, HistoryError, load
from gong.history.formats import jepsen_edn
from gong.history.schema.keyed import LOOKED_AT

Asked = tuple[str, Any, Any]
"""Operation, value of the invocation, value of the answer."""

KEYED: list[Asked] = [
    ("write", [1, 5], [1, 5]),
    ("write", ["x", 7], ["x", 7]),
    ("cas", [1, [5, 6]], [1, [5, 6]]),
    ("read", [1, None], [1, 6]),
    ("read", ["x", None], ["x", None]),
]
PAIRS: list[Asked] = [("write", [1, 5], None), ("write", [2, 5], None), ("read", None, [1, 5])]
QUEUE: list[Asked] = [("insert", [1, "a"], None), ("poll", None, [1, "a"])]


def events(operations: list[Asked]) -> list[dict[str, Any]]:
    return [
        {"type": kind, "process": 0, "f": f, "value": value}
        for f, asked, told in operations
        for kind, value in (("invoke", asked), ("ok", told))
    ]


def lines(tmp_path: Path, operations: list[Asked], *, keyed: bool | None = None) -> History:
    path = tmp_path / "h.jsonl"
    path.write_text("".join(f"{json.dumps(event)}\n" for event in events(operations)))
    return load(path, keyed=keyed)


def split(history: History) -> list[tuple[Any, Any, Any]]:
    return [(o.key, o.value, o.output) for o in history.operations]


SPLIT = [(1, 5, 5), ("x", 7, 7), (1, [5, 6], True), (1, None, 6), ("x", None, None)]


def test_pairs_in_read_invocations_are_detected_as_keyed_values(tmp_path: Path) -> None:
    history = lines(tmp_path, KEYED)
    assert split(history) == SPLIT
    (warning,) = history.warnings
    assert "--no-keyed" in warning


def test_the_value_read_from_a_key_may_be_compound(tmp_path: Path) -> None:
    """Jepsen's test of etcd reads a version, and a value."""
    history = lines(
        tmp_path, [("write", [1, [None, 5]], [1, [3, 5]]), ("read", [1, [None, None]], [1, [3, 5]])]
    )
    assert [operation.key for operation in history.operations] == [1, 1]


def test_a_key_may_be_any_number(tmp_path: Path) -> None:
    history = lines(tmp_path, [("write", [1.5, 5], None), ("read", [1.5, None], [1.5, 5])])
    assert split(history) == [(1.5, 5, None), (1.5, None, 5)]


def test_cas_arguments_may_follow_the_key_without_nesting(tmp_path: Path) -> None:
    history = lines(tmp_path, [*KEYED, ("cas", ["x", None, 5], ["x", None, 5])])
    assert split(history) == [*SPLIT, ("x", [None, 5], True)]


def test_the_user_can_specify_whether_pairs_are_keyed(tmp_path: Path) -> None:
    assert split(lines(tmp_path, KEYED, keyed=True)) == SPLIT
    assert lines(tmp_path, KEYED, keyed=True).warnings == []
    assert split(lines(tmp_path, PAIRS, keyed=True)) == [(1, 5, None), (2, 5, None), (1, None, 5)]
    for operations in (KEYED, PAIRS):
        history = lines(tmp_path, operations, keyed=False)
        assert {key for key, _, _ in split(history)} == {None}
        assert history.warnings == []


@pytest.mark.parametrize("asked", [None, [1, 5]])  # some recorders repeat the answer there
def test_pairs_that_may_be_values_are_left_alone_with_a_warning(
    asked: list[int] | None, tmp_path: Path
) -> None:
    history = lines(tmp_path, [*PAIRS[:2], ("read", asked, [1, 5])])
    assert split(history) == [(None, [1, 5], None), (None, [2, 5], None), (None, asked, [1, 5])]
    (warning,) = history.warnings
    assert "the read in line 5 was not invoked with [key null]" in warning
    assert "--keyed" in warning


@pytest.mark.parametrize(
    "operations",
    [
        QUEUE,
        [("cas", [1, 2], [1, 2]), ("read", None, 2)],
        [("write", 5, 5), ("read", None, [1, 2])],
        [("write", [1, None], None)],
        [("txn", [["w", 9, 1], ["r", 0, None]], None)],
        [("add", [1, 2], None), ("read", None, [[1, 2]])],
        [("put", ["x", 5], None), ("get", "x", 5)],  # what a model of somebody's own may be asked
        [("put", ["x", 5], None), ("get", "x", [5, 1])],
        [],
    ],
)
def test_unkeyed_values_are_left_unchanged_without_a_warning(
    operations: list[Asked], tmp_path: Path
) -> None:
    history = lines(tmp_path, operations)
    assert {key for key, _, _ in split(history)} <= {None}
    assert history.warnings == []


@pytest.mark.parametrize("before", [3, LOOKED_AT + 3])
def test_one_value_that_is_not_a_pair_disables_key_splitting(before: int, tmp_path: Path) -> None:
    operations = [("read", [1, None], [1, 5])] * before + [("write", 5, 5)]
    history = lines(tmp_path, operations)
    assert {key for key, _, _ in split(history)} == {None}
    (warning,) = history.warnings
    assert f"the value in line {2 * before + 1} is not," in warning
    with pytest.raises(HistoryError, match="pair") as caught:
        lines(tmp_path, operations, keyed=True)
    assert caught.value.line == 2 * before + 1


@pytest.mark.parametrize("asked", ["x", ["x"]])
@pytest.mark.parametrize("told", [5, ["x", 5]])
def test_a_read_may_be_invoked_with_only_its_key(
    asked: object, told: object, tmp_path: Path
) -> None:
    operations = [("put", ["x", 5], None), ("put", ["y", 6], None), ("get", asked, told)]
    assert split(lines(tmp_path, operations, keyed=True))[2] == ("x", None, 5)
    assert split(lines(tmp_path, operations))[2] == (None, asked, told)


def test_a_response_must_have_the_key_of_its_request(tmp_path: Path) -> None:
    with pytest.raises(HistoryError, match="invocation has key 1, but the response has key 2"):
        lines(tmp_path, [("read", [1, None], [2, 5])], keyed=True)


def test_in_edn_nil_is_also_unknown_after_a_key() -> None:
    text = (
        "{:process 0 :type :invoke :f :read :value [x nil]}"
        "{:process 0 :type :ok :f :read :value [x nil]}"
    )
    (operation,) = jepsen_edn.read(io.BytesIO(text.encode())).operations
    assert (operation.key, operation.return_) == ("x", None)
