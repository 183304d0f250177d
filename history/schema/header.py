"""Read the header of a history: an optional first record that describes the whole file."""

from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from typing import Any, Final

import msgspec

from gong.history.schema.fields import Record
lazy from gong.history.errors import HistoryError

Records = Iterable[tuple[int, Record]]
"""Records in file order, each with the number of the line in which it begins."""

VERSION: Final = 1
"""The version of gong's history file format. A header declares it as `{"history": 1, …}`."""

DEADLINE: Final = "effect_within_s"
"""The field with the seconds within which an operation with an unknown outcome takes effect, or never."""

DECLARED: Final = "declared_facts"
"""The field that lists the facts on which a violation may rest: "stamps" and "deadline"."""


def facts_in(header: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of a header that even the formats without a whole header keep."""
    return {name: header[name] for name in (DEADLINE, DECLARED) if name in header}


def is_header(record: Mapping[str, Any]) -> bool:
    """Return whether a record describes its file, and is neither an event nor an operation."""
    return "history" in record and "type" not in record


def take_header(
    records: Records, *, source: str | None
) -> tuple[Record, Iterator[tuple[int, Record]]]:
    """Return the header, `{}` where there is none, and the records that follow it."""
    records = iter(records)
    first = next(records, None)
    if first is None:
        return {}, records
    line, header = first
    if not is_header(header):
        return {}, chain([first], records)
    version = header["history"]
    if version != VERSION or isinstance(version, bool):
        shown = msgspec.json.encode(version).decode()
        raise HistoryError(
            f"unsupported history file version {shown}, expected {VERSION}", line, source
        )
    return header, records
