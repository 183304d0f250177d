"""The reference by which the other tests know that a read is wrong."""

import json

import pytest

from tests.truth.histories import History


@pytest.mark.parametrize(
    ("operations", "is_wrong"),
    [
        ("put a 1 2, put b 3 4, get b 5 6", False),
        ("put a 1 2, put b 3 4, get a 5 6", True),
        ("put a 1 2, put b 3 5, get a 5 6", False),
        ("put a 1 3, put b 3 4, get a 5 6", False),
        ("put a 1 -, put b 3 4, get a 5 6", False),
        ("put a 1 2, put b 3 -, get a 5 6", False),
        ("put a 1 2, get - 5 6", True),
        ("put a 1 2, delete - 3 4, get - 5 6", False),
        ("put a 1 2, append b 3 4, get ab 5 6", False),
        ("get a 1 2, put a 3 4", True),
    ],
)
def test_a_read_is_wrong_only_if_no_order_explains_it(tmp_path, operations, is_wrong):
    events = [{"history": 1}]
    for process, words in enumerate(operations.split(", ")):
        f, value, *times = (None if word == "-" else word for word in words.split())
        for kind, time in zip(("invoke", "ok"), filter(None, times), strict=False):
            fields = {"process": process, "f": f, "value": value}
            events.append({"type": kind, "time": int(time), **fields})
    (tmp_path / "history").write_text("\n".join(map(json.dumps, events)))
    assert bool(History(tmp_path / "history").wrong_read()) == is_wrong
