"""Porcupine's operations are read where their structures say one thing, else refused by name."""

import json
from pathlib import Path
from typing import Any

import pytest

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


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"Input": {"Op": 1, "Key": "x"}}, "in Input, the operation is 1, not a string"),
        ({"Input": {"Key": "x"}}, "in Input, no field names the operation"),
        ({"Input": {}}, "capital letter"),
        ({"Input": 7}, "Input is not a JSON object"),
        ({"Input": {"Op": "put", "Shard": 3}}, "Input has shard"),
        ({"Output": {"Value": 1, "Ok": True}}, "Output has ok"),
        ({"Kind": 1}, "also has Kind"),
    ],
)
def test_input_that_only_the_users_program_can_interpret_is_rejected(
    change: dict[str, Any], words: str, tmp_path: Path
) -> None:
    path = tmp_path / "operations.json"
    path.write_text(json.dumps([PUT, {**PUT, **change}], indent=1))
    with pytest.raises(HistoryError, match=f"Porcupine.*{words}.*write one object per operation"):
        load(path)
