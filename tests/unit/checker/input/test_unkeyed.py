"""Operations on many objects without a key: refused by name rather than judged as one object."""

import io
import json
from typing import Any, ClassVar

import pytest

from gong.checker import (
    Linearizable,
    Model,
    OperationError,
    State,
    StreamingChecker,
    check,
    find_model,
)
from gong.checker.model import Action
from gong.history import Call, History, Invocation, Ok, record
from gong.history.formats.jsonl import read


def store(**calls: str | Call) -> dict[str, str | Call]:
    return {"__setitem__": "put", "get": "get", **calls}


def used(methods: dict[str, str | Call]) -> Any:  # noqa: ANN401 - a recording of a dict
    recording = record(dict[str, int](), methods)
    recording.object["a"] = 1
    recording.object["b"] = 2
    assert recording.object.get("a") == 1
    return recording


def test_a_dictionary_that_is_recorded_without_keys_is_refused_by_name() -> None:
    with pytest.raises(
        OperationError, match=r'get "a" and put \["a", 1\] seem to have keys .* no .* key'
    ):
        check(used(store()), find_model("kv"))
    key = store(
        __setitem__=Call("put", key=lambda k, _: k, value=lambda _, v: v),
        get=Call("get", key=lambda k: k),
    )
    assert isinstance(check(used(key), find_model("kv")), Linearizable)


def test_a_custom_model_may_hold_all_objects() -> None:
    class Whole(Model):
        name = "whole"
        operations: ClassVar[tuple[str, ...]] = ("put", "get")
        initial = ()

        def step(self, state: State, action: Action) -> State:
            """Anything goes."""
            return state

    assert isinstance(check(used(store()), Whole(), known_failure="blind model"), Linearizable)


def from_file(*calls: tuple[str, object, object]) -> History:
    lines = [
        {"process": 1, "f": f, "value": value, "call": 2 * n, "return": 2 * n + 1, "output": output}
        for n, (f, value, output) in enumerate(calls)
    ]
    return read(io.BytesIO(b"".join(json.dumps(line).encode() + b"\n" for line in lines)))


@pytest.mark.parametrize(("asked", "told"), [("a", 1), (["a"], 1), ("b", None)])
def test_a_file_without_keys_is_refused_too(asked: object, told: object) -> None:
    with pytest.raises(OperationError, match="the field key of a file"):
        check(from_file(("put", ["a", 1], None), ("get", asked, told)), find_model("kv"))


def test_keyword_arguments_are_not_taken_for_a_value() -> None:
    put = ("put", {"key": "a", "value": 1}, None)
    with pytest.raises(OperationError, match=r"the field key of a file$"):
        check(from_file(put, ("get", {"key": "a"}, 1)), find_model("kv"))
    assert isinstance(check(from_file(put, ("get", None, put[1])), find_model("kv")), Linearizable)


def test_pairs_may_be_values_and_reads_may_repeat_their_result() -> None:
    history = from_file(("write", [1, 2], None), ("read", [1, 2], [1, 2]), ("read", None, [1, 2]))
    assert isinstance(check(history, find_model("register")), Linearizable)


def test_reads_of_several_objects_are_refused_also_where_only_they_name_them() -> None:
    plain = store(__setitem__=Call("put", value=lambda _, v: v))
    recording = record(dict[str, int](), plain)
    recording.object["a"] = 1
    recording.object["b"] = 2
    assert recording.object.get("a") == 1
    assert recording.object.get("b") == 2
    with pytest.raises(OperationError, match=r'get "a" and get "b" seem to have keys .* no .* key'):
        check(recording, find_model("kv"))


def test_a_read_may_repeat_its_answer_or_always_have_the_same_argument() -> None:
    repeated = [("write", 1, None), ("read", 1, 1), ("write", 2, None), ("read", 2, 2)]
    always = [("write", 1, None), ("read", "x", 1), ("write", 2, None), ("read", "x", 2)]
    for calls in (repeated, always):
        assert isinstance(check(from_file(*calls), find_model("register")), Linearizable)


@pytest.mark.parametrize(
    ("calls", "why"),
    [
        ([("put", ["a", 1], None), ("put", ["b", 2], None), ("get", "a", 1)], "seem to have keys"),
        ([("put", 1, None), ("get", "a", 1), ("get", "b", None)], "seem to have keys"),
        ([("put", 1, None), ("get", [["r", 9, None]], [["r", 9, 1]])], "is a transaction"),
    ],
)
def test_a_stream_rejects_unkeyed_operations_instead_of_raising_an_alarm(
    calls: list[tuple[str, Any, Any]], why: str
) -> None:
    stream = StreamingChecker(find_model("kv"), has_ties=False)

    def feed() -> None:
        for f, value, output in calls:
            assert stream.feed(Invocation(process=1, f=f, value=value)) is None
            assert stream.feed(Ok(process=1, f=f, value=output)) is None

    with pytest.raises(OperationError, match=why):
        feed()


def test_a_violation_where_one_object_is_read_by_name_is_refused_by_all() -> None:
    """Two objects, of which one is read: its value seems to be overwritten."""
    plain = store(__setitem__=Call("put", value=lambda _, v: v))
    with pytest.raises(OperationError, match=r'get "a" may be a key, but no operation has a key'):
        check(used(plain), find_model("kv"))
    stream = StreamingChecker(find_model("kv"), has_ties=False)

    def feed() -> None:
        for f, value, output in (("put", 1, None), ("put", 2, None), ("get", "a", 1)):
            stream.feed(Invocation(process=1, f=f, value=value))
            stream.feed(Ok(process=1, f=f, value=output))

    with pytest.raises(OperationError, match='get "a" may be a key'):
        feed()
