"""Rewrite JSON objects from any layout as one per line, so that the native reader can read them."""

from array import array
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from io import BytesIO
from itertools import batched, repeat
from typing import Final

import msgspec

from gong.history.schema.fields import Record
lazy from gong.history.files.columnar import IS_NATIVE
lazy from gong.history.files.lines import decoded_lines
lazy from gong.history.formats.jsonl import read_natively
lazy from gong.history.history import History
lazy from gong.history.positions import column_of, position
lazy from gong.history.schema.header import Records
lazy from gong.history.schema.records import read_records

Objects = Iterable[tuple[int, bytes]]
"""The JSON text of each object, with the number of the line in which it begins."""

_BATCH: Final = 256

_RECORDS: Final = msgspec.json.Decoder(Record)


def read_objects(
    objects: Objects,
    *,
    source: str | None,
    warnings: list[str],
    format: str,  # noqa: A002 - the field's name
) -> History:
    """Build a history from JSON objects. Their producer may add to `warnings` during iteration.

    Raises:
        HistoryError: an object is not valid JSON, or the objects are not a valid history. The error
            names the line in the original file.
    """
    batches = map(_joined, batched(objects, _BATCH, strict=False))
    return read_batches(batches, source=source, warnings=warnings, format=format)


def _joined(objects: Iterable[tuple[int, bytes]]) -> tuple[Sequence[int], bytes]:
    places, texts = zip(*objects, strict=True)
    # A carriage return is also whitespace, and equally invalid in a string.
    return places, b"\n".join([text.replace(b"\n", b"\r") for text in texts]) + b"\n"


def read_batches(
    batches: Iterable[tuple[Sequence[int], bytes]],
    *,
    source: str | None,
    warnings: list[str],
    format: str,  # noqa: A002 - the field's name
) -> History:
    """Like `read_objects`, for batches that have the original places, and a line of JSON for each."""
    numbers, columns, lines = array("i"), array("i"), bytearray()
    for places, text in batches:
        numbers.extend(places)
        are_lines = {*map(type, places)} == {int}
        columns.extend(repeat(0, len(places)) if are_lines else map(column_of, places))
        lines += text
    history = read_natively(BytesIO(lines), source, format) if IS_NATIVE else None
    if history is None:
        records = decoded(
            zip(map(position, numbers, columns), BytesIO(lines), strict=True), source=source
        )
        return read_records(records, source=source, warnings=warnings, format=format)
    assert history.columns is not None
    history.columns.native.relocate(numbers, columns)  # safe, since no caller has seen them yet
    return replace(history, warnings=[*warnings, *history.warnings])


def decoded(
    objects: Objects, *, source: str | None, non_finite: Callable[[str], float] = float
) -> Records:
    """Decode the objects to records."""
    whole = ((number, text.rstrip() + b"\n") for number, text in objects)  # so none looks torn
    return decoded_lines(whole, _RECORDS, source=source, warnings=[], non_finite=non_finite)
