"""Which messages of a reader are doubts, and which are notes."""

import copy
from io import BytesIO

import pytest

import gong
from gong.history.errors import HistoryError
from tests.support.command_line import caller

WRITE = "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write :value 1}\n"
NIL = WRITE.replace(":value 1", ":value nil").replace("write", "read")


@pytest.mark.parametrize(
    ("text", "doubts", "notes"),
    [
        (NIL + WRITE, [], 0),
        (WRITE + NIL, [], 1),
        (WRITE + "{:process 1 :ty", [], 1),
        (f"[{WRITE}", ["truncated file"], 0),
        (f"[{WRITE}{{:process 1 :ty", ["truncated file"], 0),
        ('[{"type": "invoke", "process": 1, "f": "read"}, {"ty', ["truncated file"], 0),
        ("w(1,5,1,1)\nr(1,5,2", [], 1),
        ("w(1,5,1,1)\nw(1,0,1,2)\nr(1,0,2,3)\n", ["ambiguous zero"], 0),
    ],
)
def test_a_message_is_a_doubt_if_it_could_hide_a_violation(text, doubts, notes):
    history = gong.load(BytesIO(text.encode()))
    assert [doubt.name for doubt in history.doubts] == doubts
    assert len(history.notes) == notes
    assert history.warnings == [*history.doubts, *history.notes]


def test_a_doubt_keeps_its_name_in_a_copy():
    doubts = gong.load(BytesIO(f"[{WRITE}".encode())).doubts
    assert [each.name for each in copy.deepcopy(doubts)] == ["truncated file"]


def test_records_outside_a_reader_refuse_a_doubt_and_log_a_note(capsys):
    with pytest.raises(HistoryError, match="never closed"):
        list(gong.records(BytesIO(f"[{WRITE}".encode())))
    assert len(list(gong.records(BytesIO(f"{WRITE}{{:a".encode())))) == 2
    assert "line 3 is torn" in capsys.readouterr().err


def test_a_conversion_does_not_lose_a_doubt_in_silence(capsys, tmp_path):
    (tmp_path / "h.edn").write_text(WRITE + NIL)
    code, _, err = caller(capsys)("convert", tmp_path / "h.edn", tmp_path / "h.jsonl")
    assert code == 254
    assert "cannot keep this doubt: a read returned nil" in err
