"""Refuse a wrong compressed or piped file from its first records, before the rest is unpacked.

Most readers of text hold the whole file before they interpret any of it. This module only parses
the first records and interprets each on its own. It neither orders nor pairs them, because the rest
of the file may do that.

The records of a log or of a JSON object may begin anywhere. If such a file is large, this module reads
it as a stream until it finds them, and stores nothing.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from io import BytesIO
from itertools import islice
from typing import BinaryIO, Final

from gong.history.formats import awdit, jepsen_log, limo, plume
lazy from gong.history.errors import HistoryError, NeedsRest
lazy from gong.history.files.copies import is_copy, size_up_to, unstored
lazy from gong.history.formats import extra_fields, jepsen_edn, kv_edn_lines, porcupine
lazy from gong.history.formats.places import parts_with_records
lazy from gong.history.formats.text import decoded, read_rest
lazy from gong.history.schema.header import Records
lazy from gong.history.schema.mapping import FieldMap
lazy from gong.history.schema.records import read_records

OF_TEXT: Final[dict[str | None, Callable[[str, str | None, list[str]], Records]]] = {
    module.NAME: module.records for module in (awdit, jepsen_log, limo, plume)
}
"""The parsers of the formats whose lines have no named fields."""

_BYTES: Final = 1 << 18
_RECORDS: Final = 20
"""A wrong file hardly gets past its first record, or past a header."""

_LARGE_BYTES: Final = 1 << 25
"""A smaller file is read whole, because its reader describes an error more precisely."""
_PLACES_MAX: Final = 1_000
"""Each place takes about a millisecond. A file with more of them is left to its reader."""
_EVENT_TYPE: Final = re.compile(rb":(?<=\s:)(?:invoke|ok|fail|info)\s")

_OF_JSON: Final = ("json", "porcupine", "gong", "operations")
_OF_BRACKETS: Final = ("json", "porcupine", "jepsen-edn", "kv-edn-lines")
"""A whole file of these formats may be one line."""


def check_beginning(
    file: BinaryIO,
    format: str,  # noqa: A002 - named like the command-line option
    source: str,
    *,
    key_fields: Sequence[str],
    mapping: FieldMap | None,
) -> None:
    """Raise HistoryError if a long file does not begin with records of the format. The position stays."""
    if head := beginning_of(file, has_brackets=format in _OF_BRACKETS):
        with suppress(NeedsRest):
            _interpret(BytesIO(head), format, source, key_fields, mapping)
    if format == jepsen_log.NAME and is_large_copy(file):
        _require_event(file)
    elif format in _OF_JSON and mapping is None and is_large_copy(file):
        _require_record(file, format if format == porcupine.NAME else "json", source, key_fields)


def beginning_of(file: BinaryIO, *, has_brackets: bool) -> bytes:
    """Return the first lines or elements of a long file, and nothing of a short one. The position stays."""
    start, head = file.tell(), file.read(_BYTES)
    file.seek(start)
    return _whole_records(head, has_brackets=has_brackets) if len(head) == _BYTES else b""


def _whole_records(text: bytes, *, has_brackets: bool) -> bytes:
    end = text.rfind(b"\n") + 1
    if has_brackets:
        end = max(end, text.rfind(b"}") + 1) or text.rfind(b",") + 1
    return text[:end]


def is_large_copy(file: BinaryIO) -> bool:
    """Return whether reading a file whole would store much of what is compressed or piped."""
    return is_copy(file) and size_up_to(file, _LARGE_BYTES) is None


def _require_event(file: BinaryIO) -> None:
    with unstored(file) as stream:
        if stream is None:
            return
        last = b""
        while chunk := stream.read(_BYTES):
            if _EVENT_TYPE.search(last + chunk):
                return
            last = chunk[-len(" :invoke") :]
    raise HistoryError(jepsen_log.NO_OPERATIONS)


def _require_record(
    file: BinaryIO,
    format: str,  # noqa: A002
    source: str,
    key_fields: Sequence[str],
) -> None:
    reasons: list[str] = []
    with unstored(file) as stream:
        if stream is None:
            return
        for part in parts_with_records(stream, _BYTES):
            if part is None or len(reasons) == _PLACES_MAX:
                return
            try:
                whole = _whole_records(part, has_brackets=True) if len(part) >= _BYTES else part
                _interpret(BytesIO(whole), format, source, key_fields, None)
            except NeedsRest:
                return
            except HistoryError as why:
                reasons.append(why.message)
    example = f"; for example, {reasons[0]}" if reasons else ""
    raise HistoryError(
        f"the first JSON object is neither an operation nor an event, and has no array of them"
        f"{example}"
    )


def _interpret(
    part: BinaryIO,
    format: str,  # noqa: A002
    source: str,
    key_fields: Sequence[str],
    mapping: FieldMap | None,
) -> None:
    keys: Callable[[Records], Records] = iter
    if key_fields:
        keys = extra_fields.Keys(key_fields, format, source=source).take
    if format == jepsen_edn.NAME:
        jepsen_edn.read(part, source=source, through=lambda maps: _first(keys(maps)))
    elif format == porcupine.NAME:
        records = extra_fields.records_of(part, "json", source, [])
        for line, record in _first(records):
            porcupine.check_record(record, line, source)
    elif format in extra_fields.FORMATS:
        records = extra_fields.records_of(part, format, source, [], mapping and mapping.for_trial())
        read_records(_first(keys(records)), source=source, warnings=[], format=format)
    else:
        parse = kv_edn_lines.events if format == kv_edn_lines.NAME else OF_TEXT[format]
        [*_first(parse(decoded(read_rest(part, source), source), source, []))]


def _first[T](records: Iterable[T]) -> Iterator[T]:
    """Yield the first records, and then keep the reader from taking them for a whole history."""
    yield from islice(records, _RECORDS)
    raise NeedsRest("the file has further records")
