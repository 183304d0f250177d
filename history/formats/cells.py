"""Infer the values of table cells, which have no types and spell numbers in many ways.

Columns that hold the same sort of thing, such as arguments and results, are interpreted together.
An empty cell is null, TRUE and FALSE are booleans, and `[1, 2]` is a list. The other cells are
numbers if all of them are numeric, and otherwise strings. Integers remain numbers among strings
if lists quote their strings and never an integer, as in `["red", 1]`, a value with its version. One
spelling always means one value, and `3.10` stays a string if the table also has `3.1`.
"""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import filterfalse
from typing import Any, Final

import msgspec

lazy from gong.history.nesting import TOO_DEEP, is_too_deep

_WHOLE: Final = r"(?:0|[1-9]\d{0,99})"
_GROUPED: Final = r"[1-9]\d{0,2}(?:([%s\u00a0\u202f\u2019' ])\d{3})(?:\1\d{3})*"
_PLAIN: Final = re.compile(f"-?{_WHOLE}")
_POINT: Final = re.compile(rf"-?(?:{_WHOLE}|{_GROUPED % ','})(?:\.\d+)?(?:[eE][+-]?\d{{1,2}})?")
_COMMA: Final = re.compile(rf"-?(?:{_WHOLE}|{_GROUPED % '.'})(?:,\d+)?")
_GROUPING: Final = str.maketrans("", "", ",\u00a0\u202f\u2019' ")
_ROUNDED: Final = re.compile(r"-?\d(?:[.,](\d*))?E\+(\d+)")
_BROKEN: Final = re.compile(r"#(?:REF!|NAME\?|VALUE!|DIV/0!|N/A|NUM!|NULL!|##+)")

_NOTHING: Final = re.compile(r"null|none|nil|nan|nat|<na>|\\n", re.IGNORECASE)
"""What databases and programs write instead of an empty cell."""

_SUSPECT: Final = re.compile(f"{_BROKEN.pattern}|(?i:{_NOTHING.pattern})|{_ROUNDED.pattern}")

_INTEGERS: Final = re.compile(r"(?:(?:0|-?[1-9][0-9]{0,99}+|),)*+")
"""Cells that are integers or empty, each followed by a comma."""

_FRACTION: Final = re.compile(r"[-.eE](?:(?<=[0-9][.eE])|(?<=-)0)")
"""Finds `1.`, `1e` and `-0`. A search is quick because it begins with a rare character."""

_EXACT_MAX: Final = 2**53
"""Floats represent integers exactly up to this bound."""

_DIGITS_KEPT: Final = 15
_ZEROS_MIN: Final = 8
"""The chance that this many digits are all zero by accident is one in a hundred million."""

_CONSTANTS: Final = {"": None, "TRUE": True, "True": True, "true": True} | dict.fromkeys(
    ("FALSE", "False", "false"), False
)

_FLAGS: Final = {
    "": None,
    **dict.fromkeys(("true", "t", "yes", "y", "x", "1", "1.0"), True),
    **dict.fromkeys(("false", "f", "no", "n", "0", "0.0"), False),
}


class CellError(Exception):
    """A cell has no certain meaning."""

    def __init__(self, message: str, cell: str) -> None:
        super().__init__(message)
        self.cell: Final = cell


class _Number(str):
    """A number inside a list, in its original spelling."""

    __slots__ = ()


_SPELLED: Final = msgspec.json.Decoder(float_hook=_Number)


def meanings(
    spellings: Collection[str], *, has_decimal_point: bool, are_times: bool = False
) -> dict[str, Any]:
    """Return the value of each spelling.

    `has_decimal_point` says how to read `1.234` and `1,234` if no other cell decides it. Only times may
    spell one number in several ways.

    Raises:
        CellError: a spreadsheet lost a cell's value, or a cell is ambiguous.
    """
    found: dict[str, Any] = {text: _CONSTANTS[text] for text in _CONSTANTS if text in spellings}
    others = [*filterfalse(found.__contains__, spellings)]
    # Most columns with many spellings hold only integers.
    if (whole := _integers(others)) is not None:
        found.update(zip(others, whole, strict=True))
        _check_digits(found)
        return found
    for text in filter(_SUSPECT.fullmatch, others):
        _check(text)
    structured = (text for text in others if text.startswith(("[", "{", '"')))
    lists = {text: value for text in structured if (value := _json(text)) is not None}
    plain = dict.fromkeys(filterfalse(lists.__contains__, others))
    numbers = _numbers(plain, has_decimal_point=has_decimal_point)
    _check_digits(numbers or {})
    if numbers is not None and all(type(atom) is not str for atom in _atoms(lists.values())):
        atoms = (atom for atom in _atoms(lists.values()) if type(atom) is _Number)
        nested: dict[str, Any] = {atom: _number(atom) for atom in atoms}
        kept = {} if are_times else {text: str(text) for text in _merged(nested | numbers)}
        nested |= kept
        found |= numbers | {text: kept[text] for text in kept if text in numbers}
        return found | {text: _mapped(value, nested.__getitem__) for text, value in lists.items()}
    _reject_near_duplicates(plain)
    quoted = {atom for atom in _atoms(lists.values()) if type(atom) is str}
    integers = {text: int(text) for text in plain if _PLAIN.fullmatch(text)}
    if integers and quoted and not any(map(_PLAIN.fullmatch, quoted)):
        mixed = {text: _mapped(value, _integer) for text, value in lists.items()}
        return found | dict(zip(plain, plain, strict=True)) | integers | mixed
    texts = {text: _mapped(value, str) for text, value in lists.items()}
    return found | dict(zip(plain, plain, strict=True)) | texts


def plain_value(text: str, kept: Collection[str]) -> Any:  # noqa: ANN401 - JSON
    """Return the value of a cell on its own. The numbers that are spelled as in `kept` stay strings."""
    try:
        if kept:
            value = _SPELLED.decode(text)
            return _mapped(value, lambda word: str(word) if word in kept else float(word))
        return msgspec.json.decode(text)
    except msgspec.DecodeError, RecursionError:
        return _CONSTANTS.get(text, text)


def plain_values(cells: Sequence[str], kept: Collection[str]) -> list[Any]:
    """Return the `plain_value` of each cell. No two share a list or an object."""
    if (whole := _integers(cells)) is not None:
        return whole
    known = {text: plain_value(text, kept) for text in set(cells)}
    if {list, dict}.isdisjoint(map(type, known.values())):
        return [*map(known.get, cells)]
    return [known.pop(text) if text in known else plain_value(text, kept) for text in cells]


def _integers(cells: Sequence[str]) -> list[int | None] | None:
    """Return the values of cells that are all empty or integers in their usual spelling, or else None."""
    text = ",".join([*cells, ""])
    if text.count(",") != len(cells) or not _INTEGERS.fullmatch(text):
        return None
    return [int(cell) if cell else None for cell in cells]


def may_be_confusable(text: str) -> bool:
    """Whether the text may have a number that can be spelled in several ways."""
    return _FRACTION.search(text) is not None


def confusable(cells: Collection[str], *, are_all: bool = True) -> set[str]:
    """Return the spellings of numbers in these cells that `plain_value` must keep apart.

    Without `are_all`, also return those that further cells could add.
    """
    if not any(map(_FRACTION.search, cells)):
        return set()
    numbers: dict[str, int | float] = {}
    for cell in cells:
        with suppress(msgspec.DecodeError, RecursionError):  # the cell is a string
            for atom in _atoms([_SPELLED.decode(cell)]):
                if type(atom) in (int, _Number):
                    numbers[str(atom)] = _number(str(atom))
    return _merged(numbers if are_all else numbers | {str(each): each for each in numbers.values()})


def _merged(numbers: Mapping[str, int | float]) -> set[str]:
    """Return the unusual spellings of the numbers that have several, such as 3.10 beside 3.1.

    They may be labels, such as CLIENT.COUNTER. An integer with separators or with `.0` is not one, nor
    is a number with a signed exponent, as a spreadsheet's scientific format writes it.
    """
    spellings = defaultdict[int | float, list[str]](list)
    for text, number in numbers.items():
        if not re.search("[eE][+-]", text):
            spellings[number].append(text)
    found: set[str] = set()
    for number, texts in spellings.items():
        if len(texts) > 1 and len({_digits(text, number) for text in texts}) > 1:
            usual = _digits(str(number), number)
            found.update(text for text in texts if _digits(text, number) != usual)
    return found


def _digits(text: str, number: float) -> str:
    """Return a spelling of the number without its separators, and without the last zeros of an integer."""
    digits = re.sub(r"[^\deE+-]", "", text)
    return digits.rstrip("0") if isinstance(number, int) else digits


def flags(spellings: Collection[str]) -> dict[str, Any]:
    """Like `meanings`, for a column that marks some rows, such as `final`."""
    for text in spellings:
        if text.strip().lower() not in _FLAGS:
            raise CellError(
                f"the cell {text!r} is in a column such as final, which marks rows; expected TRUE, "
                "FALSE or an empty cell",
                text,
            )
    return {text: _FLAGS[text.strip().lower()] for text in spellings}


def _check(text: str) -> None:
    if _BROKEN.fullmatch(text):
        raise CellError(f"the cell {text} is a spreadsheet error, not a value", text)
    if _NOTHING.fullmatch(text):
        raise CellError(
            f"the cell {text} could be a missing value or a string; leave it empty for a missing "
            f'value, or write """{text}""" for the string',
            text,
        )
    rounded = _ROUNDED.fullmatch(text)
    if rounded is not None and len(rounded[1] or "") < int(rounded[2]):
        raise CellError(
            f"the cell {text} is a number that the spreadsheet rounded; format the column to show "
            "all digits, and save it again",
            text,
        )


def _reject_near_duplicates(texts: Collection[str]) -> None:
    """Reject two strings that differ only by padding spaces or by leading zeros."""
    for text in texts:
        if (trimmed := text.rstrip()) != text and trimmed in texts:
            raise CellError(
                f"the cells {text!r} and {trimmed!r} differ only by trailing spaces", text
            )
        if text.isdecimal() and (short := text.lstrip("0") or "0") != text and short in texts:
            raise CellError(
                f"the cells {text} and {short} differ only by leading zeros, which spreadsheets "
                "remove; write both the same way",
                text,
            )


def _check_digits(numbers: Mapping[str, int | float]) -> None:
    """Reject numbers that a spreadsheet rounded to 15 digits, which may have made two equal.

    Millisecond clocks also leave trailing zeros, but more of them. A few numbers prove nothing, so
    `_ZEROS_MIN` zeros are required.
    """
    long, kept, zeros = [], 0, 0
    for text, number in numbers.items():
        if isinstance(number, int) and abs(number) >= 10**_DIGITS_KEPT:
            digits = str(abs(number))
            if (kept := max(kept, len(digits.rstrip("0")))) > _DIGITS_KEPT:
                return
            long.append(text)
            zeros += len(digits) - _DIGITS_KEPT
    if kept == _DIGITS_KEPT and zeros >= _ZEROS_MIN:
        raise CellError(
            f"the cell {long[0]} and the other numbers of its length look rounded: a spreadsheet "
            f"keeps {_DIGITS_KEPT} digits and replaces the rest with zeros; use the original "
            "file, or import the column as text",
            long[0],
        )


def _numbers(
    spellings: Collection[str], *, has_decimal_point: bool
) -> dict[str, int | float] | None:
    """Parse all spellings as numbers, or return `None` if one is not a number."""
    if all(map(_PLAIN.fullmatch, spellings)):
        return {text: int(text) for text in spellings}
    trimmed = {text: text.strip() for text in spellings}
    with_point = all(_POINT.fullmatch(text) for text in trimmed.values())
    with_comma = all(_COMMA.fullmatch(text) for text in trimmed.values())
    by_point = {text: _number(word) for text, word in trimmed.items()} if with_point else None
    if not with_comma:
        return by_point
    swap = str.maketrans(".,", ",.")
    by_comma = {text: _number(word.translate(swap)) for text, word in trimmed.items()}
    if by_point is None or has_decimal_point:
        return by_comma if by_point is None else by_point
    for text in spellings:
        if by_point[text] != by_comma[text]:
            raise CellError(
                f"the cell {text} could be {by_point[text]} or {by_comma[text]}; save numbers "
                "without thousands separators, and separate columns with commas if 1.5 means one "
                "and a half",
                text,
            )
    return by_point


def _number(text: str) -> int | float:
    """Parse a number with a decimal point. 5.0 is 5: programs write it so in columns with gaps."""
    text = text.translate(_GROUPING)
    if not set(text) & set(".eE"):
        return int(text)
    number = float(text)
    return int(number) if number.is_integer() and abs(number) < _EXACT_MAX else number


def _integer(text: str) -> int | str:
    return int(text) if _PLAIN.fullmatch(text) else str(text)


def _json(text: str) -> Any:  # noqa: ANN401 - JSON
    """Parse a JSON list, object or string, keeping the spelling of numbers. Otherwise return `None`."""
    if is_too_deep(text.encode(errors="replace")):
        raise CellError(TOO_DEEP, text)
    try:
        return json.loads(text, parse_int=_Number, parse_float=_Number, parse_constant=str)
    except ValueError:
        return None


def _atoms(values: Iterable[Any]) -> Iterable[Any]:
    for value in values:
        if isinstance(value, list):
            yield from _atoms(value)
        elif isinstance(value, dict):
            yield from _atoms(value.values())
        else:
            yield value


def _mapped(value: Any, change: Callable[[str], Any]) -> Any:  # noqa: ANN401 - JSON
    """Apply `change` to every number in the value."""
    match value:
        case _Number():
            return change(value)
        case list():
            return [_mapped(item, change) for item in value]
        case dict():
            return {name: _mapped(item, change) for name, item in value.items()}
        case _:
            return value
