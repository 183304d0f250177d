"""`records`: the records of a file as they are written, for a user's reader."""

import os
import re
from collections.abc import Callable, Generator, Iterator
from contextlib import closing
from contextvars import ContextVar
from pathlib import Path
from typing import Any, BinaryIO, Final

from gong.history.errors import HistoryError, ReadingDoubt, log_note
from gong.history.files.directories import history_in
from gong.history.files.lines import NonFinite
from gong.history.files.opening import CBOR_MAGIC, Source, head_of, is_cbor, name_of, opened
from gong.history.formats import awdit, jepsen_log, json_text, limo, plume, relined, tables, text
from gong.history.formats.detect import recognise
from gong.history.formats.extra_fields import EDN, records_of
from gong.history.nesting import end_of
from gong.history.schema.header import Records

_EDN_MAP: Final = re.compile(rb"(?:[\s,\[(]|;[^\n]*+|#[\w./-]++)*+\{\s*+:")
_NEXT_LINE: Final = re.compile(rb"[ \t\r]*+\n\s*+\{")

_OF_TEXT: Final[dict[str | None, Callable[[str, str | None, list[str]], Records]]] = {
    module.NAME: module.records for module in (awdit, jepsen_log, limo, plume)
}

Watcher = Callable[[str, Records], Records]

watcher: Final[ContextVar[Watcher | None]] = ContextVar("watcher", default=None)
"""It gets the name and the records of each file, and returns what `records` yields in their place."""

warnings_of_reader: Final[ContextVar[list[str] | None]] = ContextVar("warnings", default=None)


def records(path: Source) -> Iterator[tuple[int, Any]]:
    """Yield the line and the dictionary of each record in a file, or in a run's history.

    The file may be JSON, CSV, EDN or CBOR with any fields, or in another format that `load` reads. A cell of a table is None if it is empty, its value if it is valid
    JSON, TRUE or FALSE, and otherwise a string. A keyword of EDN is a string with its colon, such
    as ":invoke".

    Raises:
        HistoryError: the file cannot be read, or is in none of these formats.
    """
    source, watch, warnings = name_of(path), watcher.get(), warnings_of_reader.get()
    own: list[str] = []
    with closing(records_in(path, own)) as found:
        yield from found if watch is None else watch(source, found)
    if warnings is not None:
        warnings += [warning for warning in own if warning not in warnings]
        return
    for warning in own:
        if isinstance(warning, ReadingDoubt):  # there is no history that could carry it
            raise HistoryError(warning, None, source)
        log_note(f"{source}: {warning}")


def records_in(path: Source, warnings: list[str]) -> Generator[tuple[int, Any], None, None]:
    """Yield what `records` does, and only add the doubts and notes about the file to `warnings`."""
    if isinstance(path, str | os.PathLike) and Path(path).is_dir():
        path = history_in(Path(path)) or path
    source = name_of(path)
    with opened(path, warnings, is_text=not is_cbor(source)) as file:
        yield from _records_of(file, source, warnings)


def _records_of(file: BinaryIO, source: str, warnings: list[str]) -> Records:
    head = head_of(file).lstrip()
    begin = json_text.skip(head, 0)
    if head.startswith(CBOR_MAGIC) or is_cbor(source):
        found = records_of(file, "cbor", source, warnings)
    elif (name := recognise(head.decode(errors="replace"))) in _OF_TEXT:
        return _OF_TEXT[name](text.decoded(text.read_rest(file, source), source), source, warnings)
    elif _EDN_MAP.match(head):
        return records_of(file, EDN, source, warnings)
    elif head and not head.startswith((b"{", b"["), begin):
        return tables.plain_records(text.decoded(text.read_rest(file, source), source), warnings)
    else:
        found = _of_json(file, head, source, warnings)
    return (pair for pair in found if pair[1].get("history") != 1)  # not the header


def _of_json(file: BinaryIO, head: bytes, source: str, warnings: list[str]) -> Records:
    begin = json_text.skip(head, 0)
    end = end_of(head, begin) if head.startswith(b"{", begin) else None
    # If another object follows the first, the first is a record, whatever arrays it has.
    if end is None or not head.startswith(b"{", json_text.skip(head, end)):
        return records_of(file, "json", source, warnings)
    if not begin and b"\n" not in head[:end] and _NEXT_LINE.match(head, end):
        return records_of(file, "gong", source, warnings)
    objects = json_text.objects_of(file, source=source, warnings=warnings, may_wrap=False)
    return relined.decoded(objects, source=source, non_finite=NonFinite)
