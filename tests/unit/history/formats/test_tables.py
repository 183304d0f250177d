"""Tables of spreadsheets: one event or operation a row, whatever the country and the program."""

import re
from pathlib import Path

import pytest

from gong import records
from gong.history import History, HistoryError, Outcome, load

TABLE = """start,end,client,op,key,value,result
10,20,1,write,x,blue,
30,,2,write,x,green,
1050,1060,1,read,x,,blue
"""


def saved(tmp_path: Path, text: str) -> History:
    path = tmp_path / "h.csv"
    path.write_text(text, newline="")
    return load(path)


def meaning(history: History) -> list[object]:
    return [
        (o.process, o.f, o.key, o.value, o.output, o.outcome, o.call_time, o.return_time)
        for o in history.operations
    ]


def refused(tmp_path: Path, text: str) -> HistoryError:
    with pytest.raises(HistoryError) as caught:
        saved(tmp_path, text)
    return caught.value


def test_a_row_is_an_operation(tmp_path: Path) -> None:
    history = saved(tmp_path, TABLE)
    assert history.format == "csv"
    assert meaning(history) == [
        (1, "write", "x", "blue", None, Outcome.OK, 10, 20),
        (2, "write", "x", "green", None, Outcome.UNKNOWN, 30, None),
        (1, "read", "x", None, "blue", Outcome.OK, 1050, 1060),
    ]
    assert [o.line for o in history.operations] == [2, 3, 4]


def test_a_row_may_be_an_event(tmp_path: Path) -> None:
    history = saved(
        tmp_path,
        "type,process,f,value,time\n"
        'invoke,1,cas,"[1, 2]",10\nok,1,cas,"[1, 2]",20\ninvoke,2,read,,30\nok,2,read,2,40\n',
    )
    cas, read = history.operations
    assert (cas.value, cas.output) == ([1, 2], True)
    assert read.output == 2


WIDE = TABLE.replace(",", ";").replace("1050", "1.050").replace("1060", "1.060")


@pytest.mark.medium
@pytest.mark.parametrize(
    "text",
    [
        TABLE.replace(",", ";"),
        TABLE.replace(",", "\t"),
        TABLE.replace("\n", "\r\n"),
        "sep=;\r\n" + TABLE.replace(",", ";"),
        "Results of Tuesday,,,,,,\n,,,,,,\n" + TABLE,
        "Results of Tuesday\n\n" + TABLE,
        TABLE.replace("\n", ",,\n") + ",,,,,,,,\n",
        re.sub("(op|write|read),", r"\1,,", TABLE),
        TABLE.replace("1050", '"1,050"').replace("1060", '"1,060"'),
        WIDE.replace("30;;", "30,0;;"),
        "\n".join(",".join(f'"{cell}"' for cell in row.split(",")) for row in TABLE.splitlines()),
        TABLE.replace("20,1,", "20.0,1.0,").replace("1060,1,", "1060.0,1.0,"),
        TABLE.replace(",", ", "),
        TABLE.replace("start,end,client,op", "Start (ns),END,Client ID,Operation"),
    ],
    ids=[
        "semicolons", "tabs", "windows", "sep", "title and empty row", "title alone",
        "empty columns behind", "empty column between", "thousands", "decimal commas", "quotes",
        "whole numbers as floats", "blanks", "names of people",
    ],
)  # fmt: skip
def test_each_way_of_saving_it_means_the_same(text: str, tmp_path: Path) -> None:
    assert meaning(saved(tmp_path, text)) == meaning(saved(tmp_path, TABLE))


@pytest.mark.medium
@pytest.mark.parametrize(
    ("written", "read", "expected"),
    [
        ("1", "2", (1, 2)),
        ("1", "x", ("1", "x")),
        ("1.5", "2", (1.5, 2)),
        ("5.0", "5", (5, 5)),
        ("1e400", "5", ("1e400", "5")),
        ("1.5e+3", "5", (1500, 5)),
        ("007", "8", ("007", "8")),
        ("TRUE", "FALSE", (True, False)),
        ("TRUE", "1", (True, 1)),
        ("1", '"""2"""', ("1", "2")),
        ('"[1, 2]"', "3", ([1, 2], 3)),
        ('"[1, 2]"', "x", (["1", "2"], "x")),
        ('"[""a"", 2]"', "2", (["a", 2], 2)),
        ('"1,234"', "5", (1234, 5)),
        ("[draft]", "5", ("[draft]", "5")),
        ("a\u2028b", "c", ("a\u2028b", "c")),
    ],
)
def test_arguments_and_answers_have_one_type(
    written: str, read: str, expected: tuple[object, object], tmp_path: Path
) -> None:
    first, second = saved(
        tmp_path,
        f"process,f,value,call,return,output\n1,write,{written},1,2,\n1,read,,3,4,{read}\n",
    ).operations
    found = (first.value, second.output)
    assert found == expected
    assert [type(value) for value in found] == [type(value) for value in expected]


@pytest.mark.parametrize(
    ("text", "line", "words"),
    [
        (WIDE, 4, "1.050 could be 1.05 or 1050"),
        (TABLE.replace("1050", "1.05000E+12"), 4, "a number that the spreadsheet rounded"),
        (TABLE.replace("blue,\n", "#REF!,\n"), 2, "#REF!"),
        (TABLE.replace("1050", "01/02/2024"), 4, "'01/02/2024' is not a time, expected .* date"),
        (TABLE.replace("blue,\n", "blue,,oops\n"), 2, "'oops' is in a column without a name"),
        (TABLE.replace("client,op", "op,op"), 1, "two columns have the same name"),
        (TABLE.replace("blue,\n", '"blue,\n'), 2, "invalid CSV: "),
        (TABLE.replace("blue,\n", f'"{"[" * 5000}",\n'), 2, "too deeply"),
        (
            TABLE.replace("blue,\n", "blue,NULL\n"),
            2,
            "the cell NULL could be a missing value or a string",
        ),
        (
            TABLE.replace("blue,\n", "blue ,\n"),
            2,
            "'blue ' and 'blue' differ only by trailing spaces",
        ),
        (TABLE.replace("blue,\n", "07,7\n"), 2, "07 and 7 differ only by leading zeros"),
    ],
    ids=lambda value: value if isinstance(value, str) and len(value) < 60 else "",
)
def test_ambiguous_input_is_rejected_with_its_line(
    text: str, line: int, words: str, tmp_path: Path
) -> None:
    error = refused(tmp_path, text)
    assert error.line == line
    assert len(str(error)) < 400
    with pytest.raises(HistoryError, match=words):
        raise error


def test_numbers_of_rows_may_stand_in_front(tmp_path: Path) -> None:
    head, *rows = TABLE.splitlines()
    numbered = [f",{head}", *(f"{number},{row}" for number, row in enumerate(rows))]
    text = "\n".join(numbered) + "\n"
    assert meaning(saved(tmp_path, text)) == meaning(saved(tmp_path, TABLE))
    error = refused(tmp_path, text.replace("\n1,", "\nx,"))
    assert (error.line, "without a name" in error.message) == (3, True)


def timed(*times: int) -> str:
    rows = [f"{'ok' if n % 2 else 'invoke'},1,write,5,{time}\n" for n, time in enumerate(times)]
    return "type,process,f,value,time\n" + "".join(rows)


def test_numbers_that_lost_their_last_digits_are_refused(tmp_path: Path) -> None:
    error = refused(tmp_path, timed(1700000000123450000, 1700000000123460000, 1700000000123470000))
    assert error.line == 2
    assert "1700000000123450000 and the other numbers of its length look rounded" in error.message


@pytest.mark.parametrize(
    "times",
    [
        (1700000000123000000, 1700000000124000000, 1700000000125000000),
        (1700000000123456000, 1700000000123457000, 1700000000123458000),
        (1700000000123456789, 1700000000123460000, 1700000000123470000),
        (1700000000123450000, 1700000000123451000),
    ],
    ids=["milliseconds", "microseconds", "nanoseconds", "few"],
)
def test_clocks_that_count_in_larger_steps_are_believed(
    times: tuple[int, ...], tmp_path: Path
) -> None:
    assert saved(tmp_path, timed(*times)).operations[0].call_time == times[0]


def test_a_table_without_a_header_gets_an_error_that_explains_headers(tmp_path: Path) -> None:
    path = tmp_path / "h.csv"
    path.write_text("10,20,1,write,x,blue,\n")
    with pytest.raises(HistoryError, match="no header row was found"):
        load(path, "csv")


def test_a_cell_may_be_longer_than_the_default_limit_of_the_csv_module(tmp_path: Path) -> None:
    value, path = "x" * 200_000, tmp_path / "long.csv"
    path.write_text(TABLE.replace("blue,\n", f"{value},\n"))
    assert load(path).operations[0].value == value


@pytest.mark.parametrize("end", ["1070,1080,1,read,x", '1070,1080,1,read,x,,"bl', "10"])
def test_a_torn_last_row_is_dropped_with_a_note(end: str, tmp_path: Path) -> None:
    history = saved(tmp_path, TABLE + end)
    assert meaning(history) == meaning(saved(tmp_path, TABLE))
    assert history.notes[0].startswith("line 5 is torn")


@pytest.mark.parametrize(
    ("cells", "values"),
    [
        (["3.1", "3.10", "3.20"], [3.1, "3.10", 3.2]),
        (["3.10", '"[3.1, 3.10]"'], ["3.10", [3.1, "3.10"]]),
        (["1000", "1e3"], [1000, "1e3"]),
        (["7", "7.0E+00"], [7, 7]),
        (["5", "5.0", "5.00"], [5, 5, 5]),
    ],
)
def test_two_spellings_of_a_number_stay_apart(cells, values, tmp_path: Path) -> None:
    rows = [f"1,write,{cell},{2 * n}.50,{2 * n + 1}.5\n" for n, cell in enumerate(cells)]
    history = saved(tmp_path, "process,f,value,call,return\n" + "".join(rows))
    assert [o.value for o in history.operations] == values
    assert [record["value"] for _, record in records(tmp_path / "h.csv")] == values
