"""`gong.records` takes the files that the built-in readers take."""

import gzip
import json
import math
from io import BytesIO

import pytest

import gong
from gong.history import HistoryError, Outcome
from tests.support.history.file_encodings import FORMATS, lines, operations, porcupine, table

WRITERS = {
    "lines": lines,
    "array": json.dumps,
    "object": lambda ops: json.dumps({"limit": math.inf, "ops": ops}),
    "comment": lambda ops: f"// by hand\n{lines(ops)}",
    "csv": lambda ops: table(ops, ","),
}


def copy(path):
    return ({**record, "line": line} for line, record in gong.records(path))


WAYS = {"directly": {}, "fields": {"fields": {"f": "f"}}, "reader": {"reader": copy}}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("writer", WRITERS)
@pytest.mark.parametrize("never", [math.inf, "Infinity"])
def test_an_infinite_return_time_is_an_unknown_outcome(never, writer, way):
    first, *others = operations("green")
    text = WRITERS[writer]([first | {"return": never}, *others])
    history = gong.load(BytesIO(text.encode()), **WAYS[way])
    assert [o.outcome for o in history.operations] == [Outcome.UNKNOWN, Outcome.OK, Outcome.OK]


def test_the_first_operation_of_porcupine_may_never_return():
    first, *others = operations("green")
    text = json.dumps([porcupine(o) for o in (first | {"return": math.inf}, *others)])
    assert gong.load(BytesIO(text.encode())).operations[0].outcome is Outcome.UNKNOWN


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("value", [math.inf, [1, -math.inf]])
def test_an_infinite_value_does_not_become_null(value, way):
    with pytest.raises(HistoryError, match="inf is a number that a history cannot hold"):
        gong.load(BytesIO(lines(operations(value)).encode()), **WAYS[way])


@pytest.mark.parametrize("name", FORMATS)
def test_each_file_of_records_is_read(name):
    assert len(list(gong.records(BytesIO(FORMATS[name]("green").encode())))) in (3, 6)


def test_a_log_of_jepsen_has_the_records_of_its_edn_and_a_run_those_of_its_history(tmp_path):
    (tmp_path / "history.edn.gz").write_bytes(gzip.compress(FORMATS["jepsen-edn"]("a").encode()))
    log = BytesIO(FORMATS["jepsen-log"]("a").encode())
    assert list(gong.records(log)) == list(gong.records(tmp_path))


@pytest.mark.parametrize("text", ["w(7,5,0,0)\nr(7,0,1,1)\n", "w 7 5\n=====\nr 7 0\n"])
def test_the_records_of_transactions_by_session_are_their_micro_operations(text):
    assert [record for _, record in gong.records(BytesIO(text.encode()))] == [
        {"f": "w", "key": 7, "value": 5, "session": 0, "transaction": 0},
        {"f": "r", "key": 7, "value": 0, "session": 1, "transaction": 1},
    ]


def test_an_empty_file_has_no_records():
    assert not list(gong.records(BytesIO(b"")))


def test_two_columns_with_one_name_are_refused():
    with pytest.raises(HistoryError, match="without its own name"):
        list(gong.records(BytesIO(b"who,what,what\n1,a,b\n")))
