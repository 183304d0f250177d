"""Read events or finished operations from a CBOR sequence, which holds values that JSON cannot."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from io import BytesIO
from itertools import chain, islice
from operator import itemgetter
from typing import Any, BinaryIO, Final

import msgspec

lazy from gong.history.errors import HistoryError
lazy from gong.history.files.columnar import start_of
lazy from gong.history.formats import cbor_codec as cbor
lazy from gong.history.formats.jepsen import noting_twin_numbers
lazy from gong.history.formats.jsonl import read_natively, without_gaps
lazy from gong.history.history import History
lazy from gong.history.rich_values import snapshot_of
lazy from gong.history.schema.header import Records
lazy from gong.history.schema.records import read_records

NAME: Final = "cbor"

EQUAL_NUMBERS: Final = "equal_numbers"
"""A header field that is true if 1 and 1.0 are the same number, as in JSON or Python."""

_BATCH: Final = 1000


def recognises(head: str) -> bool:
    """Return False: CBOR is not text, and is detected by the file's name or its leading tag."""
    return False


def read(
    file: BinaryIO,
    *,
    source: str | None = None,
    through: Callable[[Records], Records] | None = None,
) -> History:
    """Read a whole file. An empty file is a history without operations.

    `through` may change the records before they are interpreted.

    Raises:
        HistoryError: the file is not CBOR or not a history. The error's line is the item's number.
    """
    start = start_of(file) if through is None else None
    if start is not None:
        if (history := _read_as_json(file, source)) is not None:
            return history
        file.seek(start)
    warnings: list[str] = []
    records = cbor.items(file, source=source, warnings=warnings)
    first = next(records, None)
    are_equal = first is not None and first[1].get(EQUAL_NUMBERS) is True
    if first is not None:
        records = chain([first], records)
    history = read_records(
        (through or iter)(without_gaps(records, source)),
        source=source,
        warnings=warnings,
        format=NAME,
        understand=partial(_normalized, tell_apart=not are_equal),
    )
    return noting_twin_numbers(history, "CBOR")


def _read_as_json(file: BinaryIO, source: str | None) -> History | None:
    """Read with the native reader of JSON lines, or return `None` if JSON would change a record.

    That reader gives up at a fraction, so it never takes 1.0 for 1.
    """
    warnings: list[str] = []
    records = map(itemgetter(1), cbor.items(file, source=source, warnings=warnings))
    encoder, decoder, lines = msgspec.json.Encoder(), msgspec.json.Decoder(), BytesIO()
    try:
        while batch := list(islice(records, _BATCH)):
            text = encoder.encode_lines(batch)
            if decoder.decode_lines(text) != batch:
                return None
            if not lines.tell() and read_natively(BytesIO(text), source, NAME) is None:
                return None  # before the rest of the file is converted in vain
            lines.write(text)
    except HistoryError, TypeError, ValueError, OverflowError:  # the other way words the error
        return None
    lines.seek(0)
    history = read_natively(lines, source, NAME)
    return None if history is None else replace(history, warnings=warnings)


def _normalized(part: str, value: Any, *, tell_apart: bool) -> Any:  # noqa: ANN401 - any value
    value = snapshot_of(value, tell_apart=tell_apart)
    return cbor.frozen(value) if part == "key" else value
