"""A model that is written for the structs of a Go test never convicts a correct history."""

import json

import pytest

import gong
from gong.checker import ModelError, OperationError, find_model
from gong.checker.formal import check


def loaded(tmp_path, *rows):
    records = [
        {"ClientId": 0, "Input": sent, "Call": 2 * n, "Output": received, "Return": 2 * n + 1}
        for n, (sent, received) in enumerate(rows)
    ]
    (path := tmp_path / "history.json").write_text(json.dumps(records))
    return gong.load(path)


def get(value):
    return {"Op": "Get", "Key": "k", "Value": ""}, {"Value": value}


PUT = {"Op": "Put", "Key": "k", "Value": "x"}, {"Value": ""}


def cell(result):
    class Cell:
        def __init__(self):
            self.value = ""

        def put(self, value):
            self.value = value

        def get(self):
            return result(self.value)

    return gong.model_of(Cell)


@pytest.mark.parametrize(
    ("result", "rows"),
    [
        (str, [get("")]),
        (lambda value: {"value": value}, [get("")]),
        (lambda value: {"value": value or None}, [get("")]),
        (lambda value: {"Value": value}, [PUT, get("x")]),
    ],
)
def test_a_model_that_expects_the_unconverted_output_is_refused(tmp_path, result, rows):
    with pytest.raises(ModelError, match="Return the bare value"):
        check(loaded(tmp_path, *rows), cell(result))


def test_a_model_that_follows_the_advice_gets_both_verdicts(tmp_path):
    model = cell(lambda value: value or None)
    assert check(loaded(tmp_path, get(""), PUT, get("x")), model)
    assert isinstance(check(loaded(tmp_path, PUT, get("")), model), gong.NotLinearizable)


def test_a_model_that_tests_the_truth_of_a_result_still_convicts(tmp_path):
    class Present(gong.Model):
        name, initial = "present", 0

        def step(self, state, action):
            if action.f == "put":
                return 1
            return state if bool(action.output) == bool(state) else gong.ILLEGAL

    assert isinstance(check(loaded(tmp_path, PUT, get("")), Present()), gong.NotLinearizable)


def test_an_empty_initial_value_is_refused_in_place_of_a_violation(tmp_path):
    model = find_model("kv")
    assert check(loaded(tmp_path, PUT, get("x")), model, initial="")
    with pytest.raises(OperationError, match="Leave out the initial value"):
        check(loaded(tmp_path, get("")), model, initial="")
    assert isinstance(check(loaded(tmp_path, PUT, get("")), model), gong.NotLinearizable)


def test_a_method_that_returns_nothing_matches_the_zero_of_any_output(tmp_path):
    class Register:
        def op_false(self, value):
            self.value = value

    write = {"Op": False, "Value": 7}
    assert check(loaded(tmp_path, (write, 0)), gong.model_of(Register))
    with pytest.raises(OperationError, match="never returns a value"):
        check(loaded(tmp_path, (write, 3)), gong.model_of(Register))
