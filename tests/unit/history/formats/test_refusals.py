"""A refusal names the field and the cause."""

import io
import json

import pytest

import gong
from gong.checker import CheckerError
from gong.checker.formal import check

KV = gong.find_model("kv")
TABLE = "process,f,value,call,return,stamp"


def line(**fields):
    return json.dumps({"process": 1, "f": "put", "value": 1, "call": 1, "return": 2} | fields)


def porcupine(*outputs):
    inputs = {"Op": "put", "Value": "a"}, {"Op": "get"}
    return json.dumps([
        {"ClientId": n, "Input": inputs[n], "Call": 2 * n, "Output": output, "Return": 2 * n + 1}
        for n, output in enumerate(outputs)
    ])  # fmt: skip


def checked(*lines, **options):
    return check(gong.load(io.BytesIO("\n".join([*lines, ""]).encode())), KV, **options)


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        ([line(), line(), "// a remark"], "3: expected one JSON object"),
        ([line(f=2)], "f is 2, expected the operation's name"),
        ([line(call=None)], "call is empty"),
        ([line(**{"return": ""})], "return: '' is not a time.* or null"),
        ([TABLE, "1,put,1,,2,"], "call is empty"),
        ([line(stamp="[0, 1]")], "in line 1 is not such a pair"),
        ([line(), line(stamp=[0, "1"])], "in line 2 is not such a pair"),
        ([line(stamp=17)], "17 in line 1 is not such a pair"),
        ([porcupine({"Ok": True}, {"Value": "a"})], "Output of .* line 1.* has the field Ok"),
        ([porcupine({}, {})], "every Output is empty"),
    ],
)
def test_a_refusal_names_its_cause(lines, words):
    with pytest.raises((gong.HistoryError, CheckerError), match=words):
        checked(*lines, trust_stamps=True)


def test_an_output_without_fields_is_an_absent_value():
    assert checked(porcupine({}, {"Value": "a"}))
    assert not checked(porcupine({"Value": ""}, {}))


def test_a_cell_can_hold_a_stamp():
    assert checked(TABLE, '1,put,1,1,2,"[0, 1]"', trust_stamps=True)
