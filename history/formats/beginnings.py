"""Refuse a wrong compressed or piped file from its first records, before the rest is unpacked.

Most readers of text hold the whole file before they interpret any of it. This module only parses
the first records and interprets each on its own. It neither orders nor pairs them, because the rest
of the file may do that.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from io import BytesIO
from itertools import islice
from typing import BinaryIO, Final

lazy from gong.history.errors import NeedsRest
lazy from gong.history.formats import extra_fields, jepsen_edn, kv_edn_lines, porcupine
lazy from gong.history.formats.own_records import OF_TEXT
lazy from gong.history.formats.text import decoded, read_rest
lazy from gong.history.schema.header import Records
lazy from gong.history.schema.mapping import FieldMap
lazy from gong.history.schema.records import read_records

_BYTES: Final = 1 << 18
_RECORDS: Final = 20
"""A wrong file hardly gets past its first record, or past a header."""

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
    start, head = file.tell(), file.read(_BYTES)
    file.seek(start)
    end = max(head.rfind(b"\n"), head.rfind(b"}") if format in _OF_BRACKETS else -1) + 1
    if end and len(head) == _BYTES:
        with suppress(NeedsRest):
            _interpret(BytesIO(head[:end]), format, source, key_fields, mapping)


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
