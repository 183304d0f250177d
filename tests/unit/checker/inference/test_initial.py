"""The search for an initial value reads only the beginning of a history, and invents none at its edge."""

import json

import pytest

import gong
from gong.checker.inference import initial

BEGINNING = 3


@pytest.fixture(params=["file", "objects"])
def early_value(request, tmp_path, monkeypatch):
    """Return a function that finds the early value if `reads` reads of null precede the rows."""
    monkeypatch.setattr(initial, "_BEGINNING", BEGINNING)

    def find(reads, *rows):
        rows = [*rows, *(("read", None, None, 2 * n, 2 * n + 1) for n in range(reads))]
        fields = ("process", "f", "value", "output", "call", "return")
        lines = [dict(zip(fields, (n, *row), strict=True)) for n, row in enumerate(rows)]
        path = tmp_path / "history.jsonl"
        path.write_text("".join(f"{json.dumps(line)}\n" for line in lines))
        history = gong.load(path)
        if request.param == "objects":
            history = gong.History(operations=list(history.operations))
        found = initial.early_value(history, gong.find_model("register"), 0)
        return found and found.value

    return find


def test_the_last_operation_of_the_beginning_is_read_and_the_next_is_not(early_value):
    read, later_write = ("read", None, 7, 20, 30), ("write", 7, None, 31, 40)
    assert early_value(BEGINNING - 1, read, later_write) == 7
    assert early_value(BEGINNING, read, later_write) is None


@pytest.mark.parametrize("call", [25, 30])
def test_a_write_just_beyond_the_beginning_may_explain_a_read_within_it(early_value, call):
    read, write = ("read", None, 7, 20, 30), ("write", 7, None, call, 40)
    assert early_value(BEGINNING - 1, read, write) is None
