"""An explanation shows the wrong part of a long value that was never written."""

import pytest

import gong

LONG = "a" * 500
PIECES = [f"<{number}>" for number in range(100)]


def explanation(f, values, result):
    rows = [*((f, value, None) for value in values), ("get", None, result)]
    records = [
        {"process": 1, "f": f, "value": value, "output": output, "call": 2 * n, "return": 2 * n + 1}
        for n, (f, value, output) in enumerate(rows)
    ]
    return gong.check(gong.load("h", reader=lambda _: records), "kv").counterexample.explanation


@pytest.mark.medium
@pytest.mark.parametrize(
    ("f", "values", "result", "parts"),
    [
        ("put", ["b", f"{LONG}X{LONG}", "a"], f"{LONG}Y{LONG}", ["aYa", "put in record 2", "aXa"]),
        ("put", [f"{LONG}end"], LONG, ['aa" where', 'aend"']),
        ("put", [[LONG, 41, LONG]], [LONG, 42, LONG], [" 42, ", " 41, "]),
        ("append", PIECES, "".join([*PIECES[:50], "?", *PIECES[50:]]), ["first 190 ", '"?<50>']),
    ],
)
def test_the_first_wrong_part_is_shown(f, values, result, parts):
    text = explanation(f, values, result)
    assert [part for part in parts if part not in text] == []


def test_a_value_without_a_similar_one_is_not_compared():
    assert " where " not in explanation("put", [LONG], "b" * 500)
