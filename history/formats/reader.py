"""Build a history from what a user's reader yields: dictionaries with gong's own field names.

The reader runs exactly once, and only when its user names it. No file can start one.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from math import isinf
from typing import Any, Final

import msgspec

from gong.history.marks import FLAGS
from gong.history.schema.fields import OURS, Record
lazy from gong.history.errors import HistoryError
lazy from gong.history.files.columnar import columns_of
lazy from gong.history.files.lines import NonFinite
lazy from gong.history.files.opening import Source, name_of
lazy from gong.history.formats.completions import Completions
lazy from gong.history.formats.extra_fields import Place, place_of
lazy from gong.history.formats.own_records import warnings_of_reader
lazy from gong.history.formats.relined import read_objects
lazy from gong.history.history import History, Watch
lazy from gong.history.operation import Operation
lazy from gong.history.positions import NO_LINE, Position
lazy from gong.history.schema.mapping import rename_after_timeout
lazy from gong.history.schema.readings import split
lazy from gong.history.schema.rules import word_of

NAME: Final = "reader"

_TIMES: Final = ("call", "return", "time")
_WORDS: Final = ("process", "f", "type", "outcome", "error")
_NAMES: Final = (*_WORDS, "key", "value", "output", *_TIMES, "line", *OURS, *FLAGS.values())
FIELDS: Final = frozenset(_NAMES).union(
    f"{name}_{unit}" for name in _TIMES for unit in ("ns", "us", "ms", "s")
)
"""The names that a reader may yield."""

_USUAL: Final = FIELDS.difference(FLAGS.values())

_KEYWORD: Final = b'":":'
"""This is in the JSON of every record with a field that begins with a colon."""

_LINE_END: Final = 1 << 31


def read_with(
    reader: Callable[[Any], Iterable[Mapping[str, Any]]], path: Source, *, keyed: bool | None
) -> History:
    """Call the reader, whose own exceptions propagate. Raises HistoryError if it yields no history."""
    source, warnings = name_of(path), list[str]()
    yielded = _Yielded(source)
    previous = warnings_of_reader.set(warnings)
    try:
        objects = yielded.encoded(reader(path))
        history = read_objects(objects, source=source, warnings=warnings, format=NAME)
    except HistoryError as why:
        if not yielded.is_complete or yielded.has_lines:
            raise
        raise HistoryError(_in_records(why.message), why.line, why.source) from why
    finally:
        warnings_of_reader.reset(previous)
    if not yielded.has_lines:
        history = replace(history, warnings=[*map(_in_records, history.warnings)])
    history = split(history, keyed)
    return replace(
        history,
        columns=history.columns or columns_of(list(history.operations)),
        extra_fields=partial(_at, yielded.flags) if yielded.flags else None,
        completions=Completions(yielded.unfinished, history),
    )


class _Yielded:
    """Validates what a reader yields, and keeps the parts that an `Operation` does not."""

    def __init__(self, source: str) -> None:
        self._source = source
        self._encode = msgspec.json.Encoder(enc_hook=_plain).encode
        self._timeouts = Counter[str]()
        self.is_complete = False
        self.has_lines = False
        self.flags: dict[Place, Record] = {}
        self.unfinished: list[tuple[int, Record]] = []

    def encoded(self, given: object) -> Iterator[tuple[int, bytes]]:
        """Yield each record as JSON, with its line or else its number."""
        if not isinstance(given, Iterable) or isinstance(given, Mapping | str):
            problem = f"the reader returned {given!r:.60}, but must yield dictionaries"
            raise HistoryError(problem, None, self._source)
        for number, one in enumerate(given, start=1):
            record = dict(one) if type(one) is dict or isinstance(one, Mapping) else {}
            line = record.pop("line", None)
            if isinstance(line, int) and 0 < line < _LINE_END:
                self.has_lines = True
            elif line is None or not record:
                line = Position(number, NO_LINE)
            else:
                problem = f"the line {line!r:.60}, expected a number from 1 up"
                raise self._error(problem, Position(number, NO_LINE))
            get = record.get
            is_usual = (
                record
                and _USUAL.issuperset(record)
                and (get("type") or get("outcome")) not in ("fail", "info")
                and float not in (type(get("key")), type(get("value")), type(get("output")))
                and not (self._timeouts and word_of(get("process")) in self._timeouts)
            )
            if not is_usual or _KEYWORD in (text := self._json(record, line)):
                self._validate(one, record, line, is_first=number == 1)
                text = self._json(self._adjusted(record, line), line)
            yield line, text
        self.is_complete = True

    def _validate(self, one: object, record: Record, line: int, *, is_first: bool) -> None:
        if not record:
            problem = f"{one!r:.60}, expected a dictionary with the fields of an operation"
            raise self._error(problem, line)
        if not FIELDS.issuperset(record) and not (is_first and "history" in record):
            unknown = next(name for name in record if name not in FIELDS)
            problem = (
                f"the field {unknown!r:.60}, expected only {', '.join(_NAMES)}; a time may have a "
                "unit, as in call_ms"
            )
            raise self._error(problem, line)

    def _adjusted(self, record: Record, line: int) -> Record:
        """Turn a record that is not a usual one into a line of gong's format."""
        for name in _WORDS:
            if type(word := record.get(name)) is str and word[:1] == ":":
                record[name] = word[1:]  # a keyword of EDN
        for name in ("key", "value", "output"):
            if type(part := record.get(name)) is float and isinf(part):
                record[name] = NonFinite(part)
        kind = record.get("type") or record.get("outcome")
        if kind == "info" or self._timeouts:
            process = word_of(record.get("process"))
            rename_after_timeout(record, process, self._timeouts, is_unknown=kind == "info")
        if kind in ("fail", "info"):
            self.unfinished.append((line, record))
        for name in FLAGS.values():
            if name in record and record.pop(name):
                self.flags[place_of(line)] = {name: True}
        return record

    def _json(self, record: Record, line: int) -> bytes:
        try:
            return self._encode(record)
        except (TypeError, ValueError, OverflowError, RecursionError) as why:
            raise self._error(str(why), line) from None

    def _error(self, problem: str, line: int) -> HistoryError:
        return HistoryError(f"the reader yielded {problem}", line, self._source)


def _plain(value: object) -> object:
    """Convert a value that JSON's encoder does not know, such as a number of EDN or of NumPy."""
    if value is ...:
        raise TypeError("`...`; replace each with a part of the record, or delete that field")
    if isinstance(value, NonFinite) and isinf(value):  # NaN becomes null, as it marks a gap
        return value.as_json()
    for kind in (float, int, str):
        if isinstance(value, kind):
            return kind(value)
    if callable(as_list := getattr(value, "tolist", None)):
        return as_list()
    raise TypeError(f"{value!r:.60}, expected a value that JSON can hold")


def _in_records(message: str) -> str:
    return type(message)(re.sub(r"\bline (?=\d)", "record ", message))


def _at(found: Mapping[Place, Record], operations: Sequence[Operation], _: Watch) -> list[Record]:
    return [found.get(place_of(operation.line or 0), {}) for operation in operations]
