"""EDN: every notation that histories contain, and where it goes wrong."""

import math

import pytest

from gong.history import HistoryError
from gong.history.formats.edn import read_all, read_maps, read_one, write_one
from gong.history.nesting import DEPTH_MAX


@pytest.mark.medium
@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("nil", None),
        ("true", True),
        ("false", False),
        ("12", 12),
        ("-3", -3),
        ("+3", 3),
        ("7N", 7),
        ("1.5", 1.5),
        ("-1e3", -1000.0),
        ("2.5M", 2.5),
        ("5M", 5.0),
        ("##Inf", math.inf),
        ("##-Inf", -math.inf),
        (":read", ":read"),
        (":a/b", ":a/b"),
        ("symbol", "symbol"),
        ("+", "+"),
        ("-x", "-x"),
        ('"text"', "text"),
        (r'"a\tb\n\"c\" \\ \u00e9"', 'a\tb\n"c" \\ é'),
        ('""', ""),
        ('"two\nlines"', "two\nlines"),
        (r"\a", "a"),
        (r"\newline", "\n"),
        (r"\u0041", "A"),
        (r"\[", "["),
        ("[1 2 3]", [1, 2, 3]),
        ("(1, 2,, 3)", [1, 2, 3]),
        ("#{3 1 2}", [1, 2, 3]),
        ('#{1 "a"}', ["a", 1]),
        ("{}", {}),
        ("{:a 1, :b [2 {:c nil}]}", {":a": 1, ":b": [2, {":c": None}]}),
        ("[[][]]", [[], []]),
        ('["a"1"b"]', ["a", 1, "b"]),
        ("0x1F", 31),
        ("1/3", "1/3"),
        ("-2/6", "-1/3"),
        ("4/2", 2),
        ("0.12345678901234567891M", "0.12345678901234567891M"),
        ("{#{2 1} 3, [:a] 4, (), 5}", {"#{1 2}": 3, "[:a]": 4, "[]": 5}),
        ("{{{1 2} 3} 4}", {"{{1 2} 3}": 4}),
        ("#:op{:f 1, :x/g 2, :_/h 3, i 4}", {":op/f": 1, ":x/g": 2, ":h": 3, "i": 4}),
        ("[^{:a 1} [2] #_ ^:b 3 #^c 4]", [[2], 4]),
        ('#object[a.B 0x1f "a.B@1f"]', ["a.B", 31, "a.B@1f"]),
        (
            '#error {:cause "x", :at [f$g__1 "h.clj" 7]}',
            {":cause": "x", ":at": ["f$g__1", "h.clj", 7]},
        ),
        ('#inst "1985-04-12"', "1985-04-12"),
        ("#jepsen.history.Op{:f :read}", {":f": ":read"}),
        ("#a #b 1", 1),
        ("[1 #_2 3]", [1, 3]),
        ("[1 #_ #_ 2 3 4]", [1, 4]),
        ("[#_[1 2] #_{:a 1} 3]", [3]),
        ("[#_ #tag 1 2]", [2]),
        ("[#tag #_ 1 2]", [2]),
        ("[1 ; comment ]\n 2]", [1, 2]),
        ("; first\n ;second\n 5 ; last", 5),
    ],
    ids=str,
)
def test_a_notation_is_read_as_a_plain_value(text: str, value: object) -> None:
    read = read_one(text)
    assert read == value
    assert type(read) is type(value)


def test_nan_is_a_number_that_is_not_itself() -> None:
    assert math.isnan(read_one("##NaN"))


@pytest.mark.medium
@pytest.mark.parametrize(
    ("text", "line", "words"),
    [
        ("{:a 1}\n{:b", 2, "{ is never closed"),
        ("{:a 1}\n\n]", 3, "] where a value was expected"),
        ("[1\n(2\n]", 3, "] where ) was expected"),
        ('1\n"abc', 2, "string is never closed"),
        ("{:a}", 1, "without a value"),
        ("\n{:a 1 :a 2}", 2, "the same key twice"),
        ("{[1] 2 [1] 3}", 1, "the same key twice"),
        ("[1\n 2/0]", 2, "2/0 is not a valid number"),
        ("[1\n 2 12x]", 2, "12x is not a valid number"),
        ("007", 1, "007 is not a valid number"),
        ("9" * 5000, 1, "the number has 5000 characters"),
        ("[^]", 1, "^ has no value"),
        ("@atom", 1, "@ is not EDN"),
        (
            "1\n#<Object java.lang.Object@1f>",
            2,
            "found #<Object java.lang.O where a value was expected; write nil",
        ),
        ('[#"a.*"]', 1, 'found #"a.*"] where'),
        ("[#_]", 1, "#_ has no value"),
        ("1 #tag", 1, "#tag has no value"),
        (r'"\q"', 1, "unknown escape"),
        (r"\nowhere", 1, "unknown character"),
        ("##Maybe", 1, "##Maybe"),
        ("#1", 1, "#1 where a value"),
        ("\n" + "[" * (DEPTH_MAX + 1), 2, "nested deeper"),
    ],
    ids=repr,
)
def test_invalid_edn_is_rejected_with_its_line(text: str, line: int, words: str) -> None:
    with pytest.raises(HistoryError) as caught:
        list(read_all(text))
    assert words in caught.value.message
    if line > 1 and "2/0" not in text and "12x" not in text:
        assert caught.value.line == line


def test_a_clojure_float_is_not_an_integer() -> None:
    """Also where both are whole; gong's own JSON has them equal, so that is asked for."""
    ((_, (one, half, zero)),) = read_all("[1.0 1.5 -0.0]", doubles=True)
    assert (one == 1.0, one == 1, one == 2.0, half, zero == 0.0) == (True, False, False, 1.5, True)
    assert {one: "float", 1: "integer"} == {1: "integer", one: "float"}
    assert len({one, 1}) == 2
    assert write_one([one, 1.0, 1.5]) == "[1.0 1 1.5]"


@pytest.mark.parametrize(
    ("text", "values", "warning"),
    [
        ("1\n{:a 2}\n{:a", [1, {":a": 2}], "line 3 is torn"),
        ('1\n{:a "x', [1], "line 2 is torn"),
        ("1\n{:a 12 \\", [1], "line 2 is torn"),
        ("1\n{:a 1e", [1], "line 2 is torn"),
        ("1\n#jepsen.Op", [1], "line 2 is torn"),
        ("1\n{:a\n 1,\n", [1], "line 2 is torn"),
        ("[1\n{:a", [1], "[ in line 1 is never closed"),
        ("\n[1\n2\n", [1, 2], "[ in line 2 is never closed: the end of the file is missing"),
        ("1\n2\n", [1, 2], None),
    ],
)
def test_a_last_value_that_was_cut_is_dropped_with_a_warning(
    text: str, values: list[object], warning: str | None
) -> None:
    warnings: list[str] = []
    read = read_maps(text, source=None, warnings=warnings)
    assert [value for _, value in read] == values
    assert [words[: len(warning or "")] for words in warnings] == ([warning] if warning else [])


@pytest.mark.parametrize("text", ["{:a 1\n{:a 2}\n{:a 3}", "{:a 1\n{:a 2}\n{:a", "{:a}\n{:a 1}\n"])
def test_an_earlier_syntax_error_is_not_taken_for_a_torn_end(text: str) -> None:
    with pytest.raises(HistoryError) as caught:
        list(read_maps(text, source=None, warnings=[]))
    assert caught.value.line == 1


def test_values_come_with_the_line_they_begin_in() -> None:
    text = '; comment\n{:a\n 1}\n\n[2]"x\ny"\n3'
    assert list(read_all(text)) == [(2, {":a": 1}), (5, [2]), (5, "x\ny"), (7, 3)]


@pytest.mark.parametrize("brackets", ["[]", "()"])
def test_one_list_around_everything_can_be_taken_off(brackets: str) -> None:
    text = f"; comment\n{brackets[0]}{{:a 1}}\n #_{{:b 2}} [3]{brackets[1]}\n"
    assert list(read_all(text, unwrap=True)) == [(2, {":a": 1}), (3, [3])]
    assert list(read_all("{:a 1} {:b 2}", unwrap=True)) == [(1, {":a": 1}), (1, {":b": 2})]


@pytest.mark.parametrize("text", ["[1] 2", "[1]\n[2]", "[1", "[1)"])
def test_a_list_around_everything_must_be_whole(text: str) -> None:
    with pytest.raises(HistoryError):
        list(read_all(text, unwrap=True))


def test_exactly_one_value_is_expected_of_a_column() -> None:
    with pytest.raises(HistoryError, match="found 2"):
        read_one("1 2")


def test_trailing_whitespace_is_parsed_in_linear_time() -> None:
    assert list(read_all("1" + " \n" * 50_000)) == [(1, 1)]
    assert list(read_maps("1 {" + "\n" * 50_000, source=None, warnings=[])) == [(1, 1)]


def test_bytes_cannot_be_spelled() -> None:
    with pytest.raises(TypeError, match="bytes cannot be written as EDN"):
        write_one(b"")
