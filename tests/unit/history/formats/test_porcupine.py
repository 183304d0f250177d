"""Porcupine's operations are converted for the built-in models, or else kept whole for a user's."""

import json
from pathlib import Path
from typing import Any

import pytest

import gong
from gong.checker import OperationError
from gong.checker.formal import check
from gong.history import HistoryError, load

PUT: dict[str, Any] = {
    "ClientId": 0,
    "Input": {"Op": "Put", "Key": "x", "Value": "a"},
    "Call": 1000,
    "Output": {"Value": ""},
    "Return": 2000,
    "Metadata": None,
}
GET = {
    **PUT,
    "ClientId": 1,
    "Input": {"Op": "Get", "Key": "x", "Value": ""},
    "Call": 3000,
    "Output": {"Value": "a"},
    "Return": 4000,
}


@pytest.mark.parametrize("form", ["[%s, %s]", "%s\n%s\n"])
def test_words_name_operations(form: str, tmp_path: Path) -> None:
    path = tmp_path / "operations.json"
    path.write_text(form % (json.dumps(PUT), json.dumps(GET)))
    history = load(path)
    assert history.format == "porcupine"
    put, get = history.operations
    assert (put.f, put.key, put.value, put.output) == ("put", "x", "a", None)
    assert (get.f, get.key, get.output, get.process) == ("get", "x", "a", 1)
    assert put.return_ is not None
    assert put.return_ < get.call


def loaded(records, tmp_path, **options):
    path = tmp_path / "operations.json"
    path.write_text(json.dumps(records, indent=1))
    return load(path, **options)


def go(*rows):
    return [
        {"ClientId": 0, "Input": request, "Call": 2 * n, "Output": response, "Return": 2 * n + 1}
        for n, (request, response) in enumerate(rows)
    ]


def go_events(*rows):
    return [
        {"ClientId": 0, "Kind": kind, "Value": value, "Id": n}
        for n, row in enumerate(rows)
        for kind, value in zip((False, True), row, strict=True)
    ]


def old_go(*rows):
    return [{name: one[name] for name in one if name != "ClientId"} for one in go(*rows)]


def rust(*rows):
    return [
        {"client_id": 0, "input": request, "call_time": n, "output": response, "ret": n + 0.5}
        for n, (request, response) in enumerate(rows)
    ]


class Store:
    def __init__(self):
        self.values = {}

    def put(self, key, new_value):
        self.values[key] = new_value

    def get(self, key):
        return {"value": self.values.get(key)}

    def size(self):
        return len(self.values)

    def call(self, key, new_value=None):
        return self.get(key) if new_value is None else self.put(key, new_value)

    op_0, op_1, op_true, op_false = get, put, get, put


def struct(field, put, get):
    return [
        ({field: put, "Key": "x", "NewValue": 5, "Unused": ""}, {"Value": 0, "Found": False}),
        ({field: get, "Key": "x", "NewValue": 0, "Unused": ""}, {"Value": 5, "Found": False}),
    ]


SHAPES = {
    "a number": (go, struct("Op", 1, 0), ["op_1", "op_0"]),
    "a flag": (go, struct("Op", False, True), ["op_false", "op_true"]),
    "a string": (go, struct("Kind", "Put", "GET"), ["put", "get"]),
    "events": (go_events, struct("OpType", 1, 0), ["op_1", "op_0"]),
    "no client": (old_go, struct("Op", 1, 0), ["op_1", "op_0"]),
    "no name": (
        go, [({"Key": "x", "NewValue": 5}, None), ({"Key": "x"}, {"Value": 5})], ["call", "call"]
    ),
    "a tag": (rust, struct("type", "put", "get"), ["put", "get"]),
    "variants": (
        rust,
        [({"Put": ["x", 5]}, "Ok"), ("Size", 1), ({"Get": {"key": "x"}}, {"Value": 5})],
        ["put", "size", "get"],
    ),
}  # fmt: skip


@pytest.mark.medium
@pytest.mark.parametrize(("write", "rows", "names"), SHAPES.values(), ids=SHAPES)
def test_inputs_and_outputs_are_kept_whole_and_fill_a_class(write, rows, names, tmp_path):
    history = loaded(write(*rows), tmp_path)
    assert [(one.value, one.output) for one in history.operations] == rows
    assert [one.f for one in history.operations] == names
    assert check(history, gong.model_of(Store))
    for wrong in (6, 0):
        stale = loaded(write(*rows, (rows[-1][0], rows[-1][1] | {"Value": wrong})), tmp_path)
        assert not check(stale, gong.model_of(Store))
    with pytest.raises(OperationError, match="Pass a model of your own"):
        check(history, gong.find_model("kv"))


def test_an_operation_may_hold_its_own_result(tmp_path):
    records = [
        {"client_id": 0, "call_time": n, "return_time": n + 1, "op": op}
        for n, op in enumerate(["Clear", {"Get": 5}])
    ]
    operations = loaded(records, tmp_path).operations
    assert [(one.f, one.value) for one in operations] == [("clear", "Clear"), ("get", {"Get": 5})]


def test_a_field_that_is_set_needs_a_parameter_unless_it_is_the_key(tmp_path):
    class Register:
        def op_1(self, new_value): ...

    records = go(*(({"Op": 1, "Key": key, "NewValue": 5}, None) for key in "xy"))
    assert "pass --key-fields Key" in loaded(records, tmp_path).warnings[0]
    with pytest.raises(OperationError, match="a parameter for each field that is set"):
        check(loaded(records, tmp_path), gong.model_of(Register))
    history = loaded(records, tmp_path, key_fields="Key")
    assert [one.key for one in history.operations] == ["x", "y"]
    assert check(history, gong.model_of(Register))


@pytest.mark.parametrize(
    "change", [{"Return": 2**63 - 1}, {"Return": None}, {"Output": {"Unknown": True}}]
)
def test_the_usual_marks_of_an_unknown_outcome_are_understood(change, tmp_path):
    first, second = go(*struct("Op", 1, 0))
    assert loaded([first | change, second], tmp_path).operations[0].outcome is gong.Outcome.UNKNOWN


def test_a_call_without_a_return_has_an_unknown_outcome(tmp_path):
    history = loaded(go_events(*struct("Op", 1, 0))[:-1], tmp_path)
    assert [one.return_ is None for one in history.operations] == [False, True]


@pytest.mark.parametrize(
    ("records", "words"),
    [
        (go(({}, 1)), "every Input is empty.*capital letter"),
        (go(({"Op": 1}, {})), "every Output is empty"),
        (go_events(({"Op": 1}, 1))[::-1], "the Id 0 returns, but is not in flight"),
        (go_events(({"Op": 1}, 1))[:1] * 2, "the Id 0 is already in flight"),
        ([PUT, {"ClientId": 1}], "has no Input"),
        ([PUT, {"ClientId": 1, "Input": 1, "Call": 5}], "return"),
    ],
)
def test_a_file_that_cannot_be_understood_is_refused(records, words, tmp_path):
    with pytest.raises(HistoryError, match=words):
        loaded(records, tmp_path)


def test_the_field_that_names_the_operation_may_be_a_part_of_the_key(tmp_path):
    record = {"Input": {"type": "start", "id": "a"}, "Call": 0, "Output": 1, "Return": 1}
    (operation,) = loaded([record], tmp_path, key_fields=["type", "id"]).operations
    assert (operation.f, operation.key) == ("start", '["start","a"]')
