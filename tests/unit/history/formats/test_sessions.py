"""The formats of Plume and AWDIT."""

from io import BytesIO

import pytest

from gong.history import HistoryError, Outcome, load


def rows(text):
    history = load(BytesIO(text.encode()))
    assert not history.has_invocations
    return [(o.line, o.process, o.value, o.outcome is Outcome.OK) for o in history.operations]


def test_plume_has_interleaved_transactions_aborted_writes_and_keys_that_start_as_zero():
    text = "w(1,5,0,7)\r\nr(1,0,1,3)\n\nw(2,0,0,7)\nw(1,6,0,-1)\nr(1,6,0,-1)\nr(2,0,1,3)"
    assert rows(text) == [
        (1, 0, [["w", 1, 5], ["w", 2, 0]], True),
        (2, 1, [["r", 1, None], ["r", 2, 0]], True),
        (5, 0, [["w", 1, 6], ["r", 1, 6]], False),
    ]


def test_awdit_separates_transactions_and_sessions():
    assert rows("w 0 0\nw 1 1\n-----\nr 0 0\n=====\n\nr 1 1") == [
        (1, 0, [["w", 0, 0], ["w", 1, 1]], True),
        (4, 0, [["r", 0, 0]], True),
        (7, 1, [["r", 1, 1]], True),
    ]


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("w(1,1,0,0)\nr(1,1,0\n", "four integers"),
        ("w(1,1,0,0)\nr(1,1  1,0,0)\n", "four integers"),
        ("w(1,1,0,0)\nr(1,x,0,0)\n", "four integers"),
        ("w(1,1,0,0)\nr(1,1,1,0)\n", "line 1 puts it in session 0"),
        ("w 1 1\nr 1\n", "expected `r KEY VALUE`"),
    ],
)
def test_a_malformed_line_is_refused_with_its_number(text, complaint):
    with pytest.raises(HistoryError, match=f":2: .*{complaint}"):
        rows(text)


@pytest.mark.parametrize(
    "initial", ["w(1,0,0,0)\nw(2,0,0,0)\n", "w(1,0,0,0)\nw(2,0,0,9)\n", "w(2,0,1,0)\n"]
)
def test_plume_drops_writes_of_the_initial_value_wherever_the_session_is_listed(initial):
    stale = "w(2,7,5,1)\nr(2,0,5,2)\n"
    for text in (initial + stale, stale + initial):
        assert [row[2] for row in rows(text)] == [[["w", 2, 7]], [["r", 2, None]]]
        assert not load(BytesIO(text.encode())).warnings


def test_plume_keeps_the_rest_of_a_transaction_that_begins_with_initial_writes():
    assert rows("w(1,0,0,0)\nw(2,3,0,0)\n") == [(1, 0, [["w", 2, 3]], True)]


def test_plume_warns_of_a_later_write_of_zero():
    [warning] = load(BytesIO(b"w(1,5,0,0)\nw(1,0,0,1)\nr(1,0,0,2)\n")).warnings
    assert "line 2 writes 0 to key 1" in warning


@pytest.mark.parametrize("line", ["w(1,5,0,0) ", "\tw (1 ,\t5,  0,0 )\t\r", " w( 1,5,0,0)\r\r"])
def test_plume_ignores_blanks(line):
    assert rows(f"{line}\n{line}\n") == [(1, 0, [["w", 1, 5]] * 2, True)]


def test_plume_reads_a_transaction_of_thousands_of_lines():
    ((_, _, micros, is_ok),) = rows("w(1,1,0,7)\n" * 2001)
    assert (len(micros), is_ok) == (2001, True)
