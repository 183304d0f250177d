"""A table means the same in batches as row by row, and with or without the shortcuts for integers."""

import csv
import io
import random
from collections import Counter

import pytest

import gong
from gong.history import HistoryError
from gong.history.formats import cells, tables

INTEGERS = ["", "0", "7", "-3", "12", "123456789012345000", "987654321098765000000000"]
OTHERS = ["-0", "3.1", "3.10", "1e1", "10", "a", "a\nb", "1,2", "[1, 2]", "TRUE", "07", "nil", " "]


def table(rng):
    extra = rng.choice([[], [], ["note"], ['a "note"'], [""], ["value"]])
    file = io.StringIO()
    writer = csv.writer(
        file, lineterminator=rng.choice(["\n", "\r\n", "\r"]), quoting=csv.QUOTE_ALL
    )
    writer.writerow(["process", "f", "call", "return", "value", "output", *extra])
    spellings = rng.sample(INTEGERS, 3) + rng.sample(OTHERS, rng.choice([0, 1, 3]))
    for number in range(rng.randint(1, 7)):
        row = [number % 2, rng.choice(["write", "read"]), 2 * number, 2 * number + 1]
        writer.writerow(row + rng.choices(spellings, k=rng.choice([1, *[2] * 20, 3])))
        writer.writerows([[]] * rng.choice([0, 0, 1]))
    return file.getvalue().encode()


def readings(data):
    for read in (lambda file: gong.load(file, "csv").operations, gong.records):
        try:
            yield repr(list(read(io.BytesIO(data))))
        except HistoryError:
            yield None


@pytest.mark.medium
def test_batches_and_shortcuts_do_not_change_what_a_table_means(monkeypatch):
    rng = random.Random(0)
    files = [table(rng) for _ in range(120)]
    monkeypatch.setattr(tables, "_BATCH_ROWS", 3)
    monkeypatch.setattr(tables, "_CHUNK_CHARACTERS", 20)
    found = [[*readings(data)] for data in files]
    monkeypatch.setattr(tables, "_BATCH_ROWS", 1)
    monkeypatch.setattr(tables, "_CHUNK_CHARACTERS", 10**6)
    monkeypatch.setattr(cells, "_integers", lambda _: None)
    monkeypatch.setattr(cells, "_FRACTION", cells.re.compile(""))
    for data, own in zip(files, found, strict=True):
        assert [*readings(data)] == own, data
    assert min(Counter(loaded is None for loaded, _ in found)[each] for each in (True, False)) > 10


def test_an_unclear_cell_in_a_later_batch_is_reported_with_its_first_line(monkeypatch):
    monkeypatch.setattr(tables, "_BATCH_ROWS", 2)
    rows = ['1,write,"a\nb",0,1,', "1,write,c,2,3,", "1,read,,4,5,nil", "1,write,nil,6,7,"]
    data = "\n".join(["process,f,value,call,return,output", *rows, ""]).encode()
    with pytest.raises(HistoryError, match="the cell nil") as caught:
        gong.load(io.BytesIO(data), "csv")
    assert caught.value.line == 5


def test_rows_with_equal_cells_do_not_share_a_list():
    (_, one), (_, other) = gong.records(io.BytesIO(b"a,b,c\nx,[1],y\nx,[1],y\n"))
    one["b"].clear()
    assert other["b"] == [1]
