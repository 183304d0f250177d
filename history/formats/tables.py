"""Read tables separated by commas, semicolons or tabs, with one event or operation per row.

The header is the first row that names at least three parts of an operation; any rows above it are a
title. Columns have the same names as JSON fields, and `cells` interprets their values.
"""

import csv
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import chain, compress, islice, repeat
from typing import Any, BinaryIO, Final

import msgspec

from gong.history.marks import FLAGS
from gong.history.schema import fields
lazy from gong.history.errors import HistoryError
lazy from gong.history.files.lines import LINE_BYTES_MAX, torn_line, unterminated_line
lazy from gong.history.formats.cells import confusable, flags, meanings, plain_value
lazy from gong.history.formats.relined import read_objects
lazy from gong.history.formats.text import decoded, read_rest
lazy from gong.history.history import History
lazy from gong.history.schema.fields import Record
lazy from gong.history.schema.mapping import FieldMap

NAME: Final = "csv"

_DELIMITERS: Final = (",", ";", "\t")
_DECLARED: Final = re.compile(r'"?sep=(.)"?\r?\n', re.IGNORECASE)
"""The optional first line with which Excel declares the delimiter."""

_LINE: Final = re.compile(r"[^\r\n]+\r?\n?|\r\n?|\n")

_HEAD_CHARACTERS: Final = 1 << 16
_TITLE_ROWS_MAX: Final = 30
_PARTS_MIN: Final = 3

_SORTS: Final = {
    "time": frozenset({*fields.TIME, *fields.CALL, *fields.RETURN}),
    "value": frozenset({*fields.VALUE, *fields.ARGUMENT, *fields.ANSWER}),
    "key": frozenset(fields.KEY),
    "process": frozenset(fields.PROCESS),
    "index": frozenset({"index"}),
    "session": frozenset({"session"}),
    "seq": frozenset({"seq"}),
    "stamp": frozenset({"stamp"}),
}
"""The groups of columns whose cells share an inferred type. All other columns hold strings."""

_FLAGS: Final = frozenset(map(fields.plain, FLAGS.values()))

_PARTS: Final = (*_SORTS.values(), frozenset(fields.NAME), frozenset(fields.TYPE))


@dataclass(frozen=True, slots=True)
class _Header:
    delimiter: str
    row: int
    """The number of rows above the header, or -1 if the table has none."""
    names: Sequence[str]


def recognises(head: str) -> bool:
    """True for text that has a header among its first rows."""
    return _header(head) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file."""
    warnings: list[str] = []
    records = records_of(file, source=source, warnings=warnings)
    objects = ((line, msgspec.json.encode(record)) for line, record in records)
    return read_objects(objects, source=source, warnings=warnings, format=NAME)


def records_of(
    file: BinaryIO, *, source: str | None, warnings: list[str], mapping: FieldMap | None = None
) -> Iterator[tuple[int, Record]]:
    """Return the rows below the header, each with its line. `mapping` only decides their types."""
    text = decoded(read_rest(file, source), source)
    head = text[:_HEAD_CHARACTERS]
    header = _header(head) if mapping is None else _any_header(head)
    if header is None:
        raise HistoryError(
            "no header row was found, expected one such as process,f,value,call,return,output",
            None,
            source,
        )
    return _records(_whole_rows(text, header, warnings), header, mapping)


def plain_records(text: str, warnings: list[str]) -> Iterator[tuple[int, Record]]:
    """Yield the rows of any table. Each cell is decoded on its own, whatever its column is called."""
    if (header := _any_header(text[:_HEAD_CHARACTERS])) is None:
        raise HistoryError(
            "expected JSON, CSV, EDN or CBOR; to read other text, loop over open(path)"
        )
    text, names = _whole_rows(text, header, warnings), header.names
    # The times of different columns may well have different numbers of digits.
    compared = [
        _sort(name) != "time" and fields.plain(name) not in fields.IGNORED for name in names
    ]
    spellings = {cell for _, row in _body(text, header) for cell in compress(row, compared)}
    texts = confusable(spellings)
    for line, row in _body(text, header):
        if any(row[len(names) :]):
            raise HistoryError(f"the row has {len(row)} cells, expected {len(names)}", line)
        record: Record = {}
        for name, is_compared, cell in zip(names, compared, chain(row, repeat("")), strict=False):
            if record.get(name) is None:
                record[name] = plain_value(cell, texts if is_compared else ())
            elif cell:
                raise HistoryError(f"the cell {cell!r} is in a column without its own name", line)
        yield line, record


def _whole_rows(text: str, header: _Header, warnings: list[str]) -> str:
    """Return the text without a torn last row, which lacks its newline and a cell or a quote.

    Raises:
        HistoryError: a row above the header could be an operation.
    """
    for line, row in islice(_rows(text, header.delimiter), max(header.row, 0)):
        if len(row) == len(header.names) and 2 * sum(map(bool, row)) > len(row):
            problem = "the row is above the header, but could be an operation; move or delete it"
            raise HistoryError(problem, line)
    begin = max(text.rfind("\n"), text.rfind("\r")) + 1
    if not (last := text[begin:]).strip():
        return text
    line = text.count("\n") + 1
    try:
        ((_, row),) = _rows(last, header.delimiter)
    except HistoryError:
        row = []
    ends_long_cell = '"' in last and text.count('"', 0, begin) % 2 == 1
    if len(row) >= len(header.names) or ends_long_cell:
        warnings.append(unterminated_line(line))
        return text
    warnings.append(torn_line(line))
    return text[:begin]


def _any_header(text: str) -> _Header | None:
    """Also accept unknown names in the first row. If that is data, number the columns from 0."""
    first = text.partition("\n")[0]
    delimiter = max(_DELIMITERS, key=first.count)
    if (known := _header(text)) is not None or first.count(delimiter) < _PARTS_MIN - 1:
        return known
    _, row = next(_rows(first, delimiter))
    if any(cell[:1].isdecimal() for cell in row):
        return _Header(delimiter, -1, [str(column) for column in range(len(row))])
    return _Header(delimiter, 0, [name.strip() for name in row])


def _header(text: str) -> _Header | None:
    declared = _DECLARED.match(text)
    for delimiter in _DELIMITERS if declared is None else (declared[1],):
        rows = islice(_rows(text, delimiter), _TITLE_ROWS_MAX)
        with suppress(
            HistoryError
        ):  # a row before the header is invalid with this delimiter, so try the next one
            for number, (_, row) in enumerate(rows):
                words = {fields.plain(name) for name in row}
                if sum(not words.isdisjoint(part) for part in _PARTS) >= _PARTS_MIN:
                    return _Header(delimiter, number, [name.strip() for name in row])
    return None


def _rows(text: str, delimiter: str) -> Iterator[tuple[int, list[str]]]:
    """Yield each row with the line in which it begins."""
    if csv.field_size_limit() < LINE_BYTES_MAX:  # the module has one limit for all its readers
        csv.field_size_limit(LINE_BYTES_MAX)
    lines = (line[0] for line in _LINE.finditer(text))  # a StringIO takes four bytes per character
    reader = csv.reader(lines, delimiter=delimiter, skipinitialspace=True, strict=True)
    line = 1
    try:
        for row in reader:
            yield line, row
            line = reader.line_num + 1
    except csv.Error as why:
        raise HistoryError(f"invalid CSV: {why}", line) from why


def _records(text: str, header: _Header, mapping: FieldMap | None) -> Iterator[tuple[int, Record]]:
    """Yield the records. A cell's type depends on all rows, so parse twice instead of storing them."""
    names = header.names
    columns = [(column, name) for column, name in enumerate(names) if name]
    if len({name for _, name in columns}) < len(columns):
        raise HistoryError("two columns have the same name", header.row + 1)
    known = _meanings(header, _body(text, header), mapping)
    for line, row in _body(text, header):
        present = len(row)
        yield (
            line,
            {
                name: known[column][row[column]] if column < present else None
                for column, name in columns
            },
        )


def _body(text: str, header: _Header) -> Iterator[tuple[int, list[str]]]:
    """Yield the rows below the header that are not empty, nor the header of a joined file."""
    rows = islice(_rows(text, header.delimiter), header.row + 1, None)
    return ((line, row) for line, row in rows if any(map(str.strip, row)) and row != header.names)


def _meanings(
    header: _Header, rows: Iterator[tuple[int, list[str]]], mapping: FieldMap | None
) -> Sequence[Mapping[str, Any]]:
    """Return, for each column, a map from the text of a cell to its value."""
    sorts = [_sort(mapping.name_of(name) if mapping else name) for name in header.names]
    # A word that is about to be translated, such as nil, says nothing about the type of the others.
    words: dict[str | None, set[str]] = {sort: set() for sort in sorts}
    for name, sort in zip(header.names, sorts, strict=True):
        words[sort].update(mapping.words_in(name) if mapping else ())
    spellings: dict[str | None, dict[str, int]] = {sort: {} for sort in sorts}
    columns = [spellings[sort] for sort in sorts]
    for line, row in rows:
        for column, cell in enumerate(row):
            if column == 0 and not header.names[0] and cell.isdecimal():
                continue  # the row's number, as pandas writes it
            if cell and (column >= len(columns) or not header.names[column]):
                raise HistoryError(f"the cell {cell!r} is in a column without a name", line)
            if column < len(columns):
                columns[column].setdefault(cell, line)

    def values(sort: str | None, found: dict[str, int]) -> Mapping[str, Any]:
        if sort is None:
            return {text: text.strip() or None for text in found}
        if sort == "stamp":
            return {text: plain_value(text, ()) for text in found}
        if sort == "flag":
            return flags(found)
        typed = {text: line for text, line in found.items() if text not in words[sort]}
        untyped = {word: word for word in words[sort]}
        has_point = header.delimiter == ","
        return meanings(typed, has_decimal_point=has_point, are_times=sort == "time") | untyped

    known = {sort: values(sort, found) for sort, found in spellings.items()}
    return [known[sort] for sort in sorts]


def _sort(name: str) -> str | None:
    word = fields.plain(name)
    if word in _FLAGS:
        return "flag"
    return next((sort for sort, words in _SORTS.items() if word in words), None)
