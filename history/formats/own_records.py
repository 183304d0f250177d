"""`records`: the records of a JSON, CSV or EDN file as they are written, for a user's reader."""

import re
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any, BinaryIO, Final

from gong.history.errors import HistoryError, ReadingDoubt, log_note
from gong.history.files.opening import Source, name_of, opened
from gong.history.formats import json_text, relined, tables, text
from gong.history.formats.extra_fields import EDN, records_of
from gong.history.nesting import end_of
from gong.history.schema.header import Records

_HEAD_BYTES: Final = 1 << 16
_EDN_MAP: Final = re.compile(rb"(?:[\s,\[(]|;[^\n]*+|#[\w./-]++)*+\{\s*+:")


Watcher = Callable[[str, Records], Records]

watcher: Final[ContextVar[Watcher | None]] = ContextVar("watcher", default=None)
"""It gets the name and the records of each file, and returns what `records` yields in their place."""

warnings_of_reader: Final[ContextVar[list[str] | None]] = ContextVar("warnings", default=None)


def records(path: Source) -> Iterator[tuple[int, Any]]:
    """Yield the line and the dictionary of each record in a JSON, CSV or EDN file, which may be compressed.

    A cell of a table is None if it is empty, its value if it is valid JSON, TRUE or FALSE, and otherwise
    a string. A keyword of EDN is a string with its colon, such as ":invoke".

    Raises:
        HistoryError: the file cannot be read, or is in none of these formats.
    """
    source, watch, warnings = name_of(path), watcher.get(), warnings_of_reader.get()
    own: list[str] = []
    with opened(path, own) as file:
        found = _records_in(file, source, own)
        yield from found if watch is None else watch(source, found)
    if warnings is not None:
        warnings += [warning for warning in own if warning not in warnings]
        return
    for warning in own:
        if isinstance(warning, ReadingDoubt):  # there is no history that could carry it
            raise HistoryError(warning, None, source)
        log_note(f"{source}: {warning}")


def _records_in(file: BinaryIO, source: str, warnings: list[str]) -> Records:
    start = file.tell()
    head = file.read(_HEAD_BYTES).lstrip()
    file.seek(start)
    if _EDN_MAP.match(head):
        return records_of(file, EDN, source, warnings)
    if not head.startswith((b"{", b"[")):
        return tables.plain_records(text.decoded(text.read_rest(file, source), source))
    end = end_of(head, 0) if head.startswith(b"{") else None
    # If another object follows the first, the first is a record, whatever arrays it has.
    if end is None or not head[end:].lstrip().startswith(b"{"):
        found = records_of(file, "json", source, warnings)
    elif b"\n" not in head[:end] and head[end:].lstrip(b" \t\r").startswith(b"\n"):
        found = records_of(file, "gong", source, warnings)
    else:
        found = relined.decoded(json_text.concatenated_objects(file, source=source), source=source)
    return (pair for pair in found if pair[1].get("history") != 1)  # not the header
