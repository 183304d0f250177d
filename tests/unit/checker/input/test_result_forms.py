"""Results in the forms that real clients record: nil reads, batches, operations for indices."""

import json
from io import BytesIO
from typing import Any

import pytest

from gong.checker import (
    CheckerError,
    Counterexample,
    Explanation,
    OperationError,
    TimelineStep,
    find_model,
)
from gong.checker.formal import check
from gong.history import History, load


def in_edn(*operations: tuple[str, str, str]) -> History:
    lines = (
        f"{{:process 0, :type :invoke, :f :{f}, :value {argument}}}\n"
        f"{{:process 0, :type :ok, :f :{f}, :value {result}}}\n"
        for f, argument, result in operations
    )
    return load(BytesIO("".join(lines).encode()))


def in_json(*operations: tuple[str, Any, Any]) -> History:
    """Load operations that do not overlap. The result `...` stands for an unknown outcome."""
    lines = (
        {"process": at, "f": f, "value": value, "call_ns": 2 * at}
        | ({"return_ns": None} if output is ... else {"output": output, "return_ns": 2 * at + 1})
        for at, (f, value, output) in enumerate(operations)
    )
    return load(BytesIO("\n".join(map(json.dumps, lines)).encode()))


def kind(history: History, model: str) -> str:
    return check(history, find_model(model)).kind.value


@pytest.mark.parametrize(
    ("model", "f", "value", "seen", "expected"),
    [
        ("bank", "transfer", "{:from 0, :to 1, :amount 4}", "{0 6, 1 4}", "invalid"),
        ("set-full", "add", "1", "#{1}", "invalid"),
        ("set-full", "add", "1.5", "#{1.5}", "invalid"),  # read without the native reader
        ("eventual-set", "broadcast", "1", "[1]", "invalid"),
        ("append-list", "append", "1", "[1]", "not-linearizable"),
        ("register", "write", "1", "1", "linearizable"),
    ],
)
def test_only_a_register_ignores_a_read_of_nil(
    model: str, f: str, value: str, seen: str, expected: str
) -> None:
    history = in_edn((f, value, value), ("read", "nil", seen), ("read", "nil", "nil"))
    assert kind(history, model) == expected


@pytest.mark.parametrize("model", ["counter", "counter-bounds", "eventual-counter", "set"])
def test_a_read_of_nil_is_refused_where_it_has_no_meaning(model: str) -> None:
    with pytest.raises(OperationError, match="must return"):
        kind(in_edn(("add", "1", "1"), ("read", "nil", "nil")), model)


def test_a_missing_id_does_not_pass() -> None:
    history = in_json(("generate", None, 1), ("generate", None, 2), ("generate", None, None))
    assert kind(history, "unique-ids") == "undecided"


SENT = [("enqueue", message, None) for message in "abc"]


@pytest.mark.parametrize(
    ("taken", "expected"),
    [
        ([("dequeue", ["a", "b", "c"]), ("drain", [])], "valid"),
        ([("dequeue", ["a"]), ("dequeue", []), ("dequeue", ["b", "c"])], "valid"),
        ([("drain", [["a", "b"], ["c"], []])], "valid"),
        ([("final-dequeue", ["a", "b"]), ("final-dequeue", [])], "invalid"),
        ([("dequeue", ["a", "b", "c", "z"])], "invalid"),
        ([("dequeue", ["a"]), ("dequeue", ...), ("drain", [])], "undecided"),
        ([("dequeue", "a"), ("dequeue", ...), ("drain", [])], "invalid"),
    ],
)
def test_a_batch_counts_as_its_messages(taken: list[tuple[str, Any]], expected: str) -> None:
    history = in_json(*SENT, *((f, None, output) for f, output in taken))
    assert kind(history, "at-least-once-queue") == expected


@pytest.mark.parametrize("model", ["at-least-once-queue", "fifo-queue"])
def test_a_message_may_be_a_list(model: str) -> None:
    history = in_json(("enqueue", [1, 2, 3], None), ("dequeue", None, [1, 2, 3]))
    assert check(history, find_model(model))


@pytest.mark.medium
@pytest.mark.parametrize("before", [0, 600])
@pytest.mark.parametrize(
    ("model", "put", "take"),
    [
        ("fifo-queue", "enqueue", "dequeue"),
        ("stack", "push", "pop"),
        ("priority-queue", "insert", "poll"),
    ],
)
def test_an_ordered_collection_refuses_a_batch(
    model: str, put: str, take: str, before: int
) -> None:
    start = [one for n in range(9, 9 + before) for one in ((put, n, None), (take, None, n))]
    history = in_json(*start, *((put, n, None) for n in (1, 2, 3)), (take, None, [1, 2, 3]))
    with pytest.raises(OperationError, match=r"returned the batch \[1, 2, 3\]"):
        kind(history, model)


@pytest.mark.parametrize("model", ["at-least-once-queue", "fifo-queue"])
def test_an_enqueued_batch_is_refused(model: str) -> None:
    with pytest.raises(OperationError, match="counts as a single item"):
        kind(in_json(("enqueue", [1, 2, 3], None), ("dequeue", None, 1)), model)


@pytest.mark.parametrize("result", [["queue", "a"], [7, {}, "a"], [{"body": "a"}] * 3])
def test_a_wrapped_message_is_refused(result: list[Any]) -> None:
    with pytest.raises(OperationError, match="Record only that part"):
        kind(in_json(*SENT, ("dequeue", None, result)), "at-least-once-queue")


def test_operations_stand_for_their_indices() -> None:
    history = in_json(("write", 1, None), ("read", None, 1))
    write, read = operations = list(history.operations)
    details = Explanation(anomaly="odd", headline="Odd.")
    assert Counterexample.of(read, [write], details) == Counterexample.of(read, [0], details)
    assert Counterexample(read, operations, "") == Counterexample(1, (0, 1), "")
    assert TimelineStep(text="", operation=read, process=0, node=None, line=None).operation == 1
    verdict = check(history, find_model("register"), proposed=operations)
    assert verdict.statistics.engines == {"proposed": 1}
    for arguments in (
        (1, [], details),
        (read, ["x"], details),
        (read, write, details),
        (read, [], ""),
    ):
        with pytest.raises(CheckerError, match="expected"):
            Counterexample.of(*arguments)
