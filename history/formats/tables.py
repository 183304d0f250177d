"""Read tables separated by commas, semicolons or tabs, with one event or operation per row.

The header is the first row that names at least three parts of an operation; any rows above it are a
title. Columns have the same names as JSON fields, and `cells` interprets their values.
"""

import csv
import re
from array import array
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from io import StringIO
from itertools import batched, chain, compress, islice, repeat, starmap, takewhile, zip_longest
from typing import Any, BinaryIO, Final, NamedTuple

import msgspec

from gong.history.marks import FLAGS
from gong.history.schema import fields
lazy from gong.history.errors import HistoryError, NeedsRest
lazy from gong.history.files.lines import LINE_BYTES_MAX, torn_line, unterminated_line
lazy from gong.history.formats.cells import (
    CellError,
    confusable,
    flags,
    may_be_confusable,
    meanings,
    plain_value,
    plain_values,
)
lazy from gong.history.formats.relined import read_batches
lazy from gong.history.formats.text import decoded, read_rest
lazy from gong.history.history import History
lazy from gong.history.schema.fields import Record
lazy from gong.history.schema.mapping import FieldMap

NAME: Final = "csv"

_DELIMITERS: Final = (",", ";", "\t")
_DECLARED: Final = re.compile(r'"?sep=(.)"?\r?\n', re.IGNORECASE)
"""The optional first line with which Excel declares the delimiter."""

_NEWLINE: Final = re.compile(r"\r\n?|\n")

_CHUNK_CHARACTERS: Final = 1 << 16
_BATCH_ROWS: Final = 256
"""Rows are converted column by column in batches of this size, which stay in the processor's cache."""

_HEAD_CHARACTERS: Final = 1 << 16
_TITLE_ROWS_MAX: Final = 30
_PARTS_MIN: Final = 3

_ENCODER: Final = msgspec.json.Encoder()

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


class _Batch(NamedTuple):
    """Consecutive rows of the body."""

    lines: Sequence[int]
    columns: list[Sequence[Any]]
    """At least one for each name in the header. A row that is too short has None for a cell."""


def recognises(head: str) -> bool:
    """True for text that has a header among its first rows."""
    return _header(head) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file."""
    warnings: list[str] = []
    batches = _values(*_table(file, source, warnings, None), None)
    lines = (_as_json(*batch) for batch in batches)
    return read_batches(lines, source=source, warnings=warnings, format=NAME)


def records_of(
    file: BinaryIO, *, source: str | None, warnings: list[str], mapping: FieldMap | None = None
) -> Iterator[tuple[int, Record]]:
    """Return the rows below the header, each with its line. `mapping` only decides their types."""
    batches = _values(*_table(file, source, warnings, mapping), mapping)
    return chain.from_iterable(starmap(_as_records, batches))


def _table(
    file: BinaryIO, source: str | None, warnings: list[str], mapping: FieldMap | None
) -> tuple[str, _Header]:
    text = decoded(read_rest(file, source), source)
    head = text[:_HEAD_CHARACTERS]
    header = _header(head) if mapping is None else _any_header(head)
    if header is None:
        raise HistoryError(
            "no header row was found, expected one such as process,f,value,call,return,output",
            None,
            source,
        )
    return _whole_rows(text, header, warnings), header


def settled_records(beginning: str) -> Iterator[tuple[int, Record]]:
    """Yield the first `plain_records` of a table, up to one whose values depend on further rows."""
    both = zip(
        plain_records(beginning, []), plain_records(beginning, [], is_whole=False), strict=True
    )
    return (own for own, _ in takewhile(lambda pair: pair[0] == pair[1], both))


def plain_records(
    text: str, warnings: list[str], *, is_whole: bool = True
) -> Iterator[tuple[int, Record]]:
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
    spellings: set[str] = set()
    for batch in _batches(text, header) if may_be_confusable(text) else ():
        spellings.update(*compress(batch.columns, compared))
    texts = confusable([*filter(None, spellings)], are_all=is_whole)
    for lines, columns in _batches(text, header):
        for line, extra in zip(lines, zip(*columns[len(names) :], strict=True), strict=False):
            if any(extra):
                count = len(names) + len(extra) - extra.count(None)
                raise HistoryError(f"the row has {count} cells, expected {len(names)}", line)
        values: dict[str, list[Any]] = {}
        for name, is_compared, cells in zip(names, compared, columns, strict=False):
            own = plain_values([cell or "" for cell in cells], texts if is_compared else ())
            values[name] = [*map(_only, values[name], own, cells, lines)] if name in values else own
        yield from _as_records(lines, values)


def _only(earlier: object, value: object, cell: str | None, line: int) -> object:
    """Return the value of two cells whose columns have the same name."""
    if earlier is not None and cell:
        raise HistoryError(f"the cell {cell!r} is in a column without its own name", line)
    return value if earlier is None else earlier


def _as_records(
    lines: Sequence[int], columns: Mapping[str, Iterable[Any]]
) -> Iterator[tuple[int, Record]]:
    rows = zip(*columns.values(), strict=True)
    return zip(lines, map(dict, map(zip, repeat([*columns]), rows)), strict=False)


def _as_json(
    lines: Sequence[int], columns: Mapping[str, Iterable[Any]]
) -> tuple[Sequence[int], bytes]:
    """Return the rows as JSON lines. Structs take a fifth of the time that dictionaries would."""
    rows = map(_row_type(tuple(columns)), *columns.values())
    return lines, _ENCODER.encode_lines([*rows])


@lru_cache(maxsize=1)
def _row_type(names: tuple[str, ...]) -> Callable[..., object]:
    renamed = {f"column_{at}": name for at, name in enumerate(names)}
    try:
        return msgspec.defstruct("Row", list(renamed), rename=renamed)
    except ValueError:  # JSON has to escape a character of a name
        return lambda *cells: dict(zip(names, cells, strict=True))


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
    lines = chain.from_iterable(_chunks(text))
    reader = csv.reader(lines, delimiter=delimiter, skipinitialspace=True, strict=True)
    line = 1
    try:
        for row in reader:
            yield line, row
            line = reader.line_num + 1
    except csv.Error as why:
        kind = NeedsRest if next(lines, None) is None else HistoryError  # a quote may be open
        raise kind(f"invalid CSV: {why}", line) from why


def _chunks(text: str) -> Iterator[StringIO]:
    """Yield whole lines in small files, because a `StringIO` takes four bytes per character."""
    begin = 0
    while begin < len(text):
        newline = _NEWLINE.search(text, begin + _CHUNK_CHARACTERS)
        end = len(text) if newline is None else newline.end()
        yield StringIO(text[begin:end], newline="")
        begin = end


def _values(
    text: str, header: _Header, mapping: FieldMap | None
) -> Iterator[tuple[Sequence[int], dict[str, Iterable[Any]]]]:
    """Yield the lines and the named columns of each batch. A cell's type depends on all rows."""
    named = {name: at for at, name in enumerate(header.names) if name}
    if len(named) < sum(map(bool, header.names)):
        raise HistoryError("two columns have the same name", header.row + 1)
    sorts = {name: _sort(mapping.name_of(name) if mapping else name) for name in named}
    spellings: dict[str | None, dict[Any, Any]] = {sort: {} for sort in sorts.values()}
    batches: list[tuple[Sequence[int], dict[str, list[Any]]]] = []
    for lines, columns in _batches(text, header):
        _reject_unnamed(lines, columns, header.names)
        # Equal cells share one string.
        cells = {
            name: [*map(spellings[sorts[name]].setdefault, columns[at], columns[at])]
            for name, at in named.items()
        }
        batches.append((array("i", lines), cells))
    known = {}
    for sort in [*spellings]:
        names = [name for name in named if sorts[name] == sort]
        words = {word for name in names for word in mapping.words_in(name)} if mapping else ()
        try:
            known[sort] = _meanings(sort, spellings.pop(sort), words, header)
        except CellError as why:
            rows = (
                row
                for lines, cells in batches
                for row in zip(lines, *map(cells.__getitem__, names), strict=True)
            )
            # Further rows could change the type of the column.
            raise NeedsRest(str(why), next(row[0] for row in rows if why.cell in row)) from None
    for lines, cells in batches:
        yield lines, {name: map(known[sorts[name]].get, own) for name, own in cells.items()}


def _batches(text: str, header: _Header) -> Iterator[_Batch]:
    for batch in batched(_body(text, header), _BATCH_ROWS, strict=False):
        lines, rows = zip(*batch, strict=True)
        columns: list[Sequence[Any]] = [*zip_longest(*rows)]
        columns += repeat([None] * len(rows), len(header.names) - len(columns))
        yield _Batch(lines, columns)


def _body(text: str, header: _Header) -> Iterator[tuple[int, list[str]]]:
    """Yield the rows below the header that are not empty, nor the header of a joined file."""
    rows = islice(_rows(text, header.delimiter), header.row + 1, None)
    return ((line, row) for line, row in rows if any(map(str.strip, row)) and row != header.names)


def _meanings(
    sort: str | None, spellings: dict[Any, Any], words: Collection[str], header: _Header
) -> Mapping[str, Any]:
    """Return the value of each spelling in one sort of column."""
    spellings.pop(None, None)
    if sort is None:
        return {text: text.strip() or None for text in spellings}
    if sort == "stamp":
        return {text: plain_value(text, ()) for text in spellings}
    if sort == "flag":
        return flags(spellings)
    # A word that is about to be translated, such as nil, says nothing about the type of the others.
    for word in words:
        spellings.pop(word, None)
    has_point = header.delimiter == ","
    found = meanings(spellings, has_decimal_point=has_point, are_times=sort == "time")
    found.update((word, word) for word in words)
    return found


def _reject_unnamed(
    lines: Sequence[int], columns: Sequence[Sequence[Any]], names: Sequence[str]
) -> None:
    for at, (cells, name) in enumerate(zip_longest(columns, names)):
        for line, cell in () if name else zip(lines, cells, strict=True):
            is_number_of_row = at == 0 and cell.isdecimal()  # as pandas writes it
            if cell and not is_number_of_row:
                raise HistoryError(f"the cell {cell!r} is in a column without a name", line)


def _sort(name: str) -> str | None:
    word = fields.plain(name)
    if word in _FLAGS:
        return "flag"
    return next((sort for sort, words in _SORTS.items() if word in words), None)
