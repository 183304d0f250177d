"""A result that reveals a version changes what the model knows, and not the store."""

import json

import pytest

import gong

PUT = {"f": "put", "value": "a", "output": 1, "stamp": [0, 1]}
UNKNOWN = {"f": "put", "value": "b", "outcome": "unknown"}
GET = {"f": "get", "output": ["b", 2], "stamp": [0, 2]}
REFUSED = {"f": "cas", "value": [5, "c"], "output": False, "stamp": [0, 2]}


def outcome_of(tmp_path, model, *operations):
    lines = (
        json.dumps({"process": at, "key": "x", "call": 2 * at, "return": 2 * at + 1, **each})
        for at, each in enumerate(operations)
    )
    (path := tmp_path / "history.jsonl").write_text("\n".join(lines) + "\n")
    return gong.check(gong.load(path), model, trust_stamps=True).outcome


@pytest.mark.parametrize("model", ["versioned-kv", "revisioned-kv"])
@pytest.mark.parametrize("revealing", [[GET], [REFUSED, GET]], ids=["get", "cas"])
def test_a_result_may_repeat_the_stamp_of_an_unknown_write(tmp_path, model, revealing):
    assert outcome_of(tmp_path, model, PUT, UNKNOWN, *revealing) == "passed"


def test_an_unknown_write_still_needs_a_gap(tmp_path):
    assert outcome_of(tmp_path, "versioned-kv", PUT, UNKNOWN, GET | {"stamp": [0, 1]}) == "failed"
