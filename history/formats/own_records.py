"""`records`: the records of a file as they are written, for a user's reader."""

import os
import re
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, suppress
from contextvars import ContextVar
from io import BytesIO
from itertools import islice
from pathlib import Path
from typing import Any, BinaryIO, Final

from gong.history.formats import json_text, tables, text
lazy from gong.history.errors import HistoryError, NeedsRest, ReadingDoubt, log_note
lazy from gong.history.files.directories import history_in
lazy from gong.history.files.opening import CBOR_MAGIC, Source, head_of, is_cbor, name_of, opened
lazy from gong.history.formats.beginnings import (
    OF_TEXT,
    beginning_of,
    check_beginning,
    is_large_copy,
)
lazy from gong.history.formats.detect import CBOR, recognise
lazy from gong.history.formats.extra_fields import EDN, LINE_FORMATS, records_of
lazy from gong.history.schema.header import VERSION, Records

_EDN_MAP: Final = re.compile(rb"(?:[\s,\[(]|;[^\n]*+|#[\w./-]++)*+\{\s*+:")

_FIRST_RECORDS: Final = 20

type Watcher = Callable[[str, Records], Records]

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


def records_in(path: Source, warnings: list[str]) -> Generator[tuple[int, Any]]:
    """Yield what `records` does, and only add the doubts and notes about the file to `warnings`."""
    if isinstance(path, str | os.PathLike) and Path(path).is_dir():
        path = history_in(Path(path)) or path
    source = name_of(path)
    with opened(path, warnings, is_text=not is_cbor(source)) as file:
        yield from _records_of(file, source, warnings)


def _records_of(file: BinaryIO, source: str, warnings: list[str]) -> Records:
    head = head_of(file).lstrip()
    name = recognise(head.decode(errors="replace"))
    if head.startswith(CBOR_MAGIC) or is_cbor(source):
        name = CBOR
    elif name is not None and name in OF_TEXT:
        if is_large_copy(file):
            check_beginning(file, name, source, key_fields=(), mapping=None)
        return OF_TEXT[name](_text_of(file, source), source, warnings)
    elif _EDN_MAP.match(head):
        return records_of(file, EDN, source, warnings)
    elif head and not head.startswith((b"{", b"["), json_text.skip(head, 0)):
        return _beginning_first(
            file,
            lambda part: tables.settled_records(_text_of(part, source)),
            lambda: tables.plain_records(_text_of(file, source), warnings),
            has_brackets=False,
        )
    elif name not in LINE_FORMATS:
        name = json_text.NAME
    if name == json_text.NAME and head.startswith(b"["):
        found = _beginning_first(
            file,
            lambda part: records_of(part, json_text.NAME, source, []),
            lambda: records_of(file, json_text.NAME, source, warnings),
            has_brackets=True,
        )
    else:
        found = records_of(file, name, source, warnings)
    return (pair for pair in found if pair[1].get("history") != VERSION)  # not the header


def _text_of(file: BinaryIO, source: str) -> str:
    return text.decoded(text.read_rest(file, source), source)


def _beginning_first(
    file: BinaryIO,
    of_part: Callable[[BinaryIO], Records],
    of_whole: Callable[[], Records],
    *,
    has_brackets: bool,
) -> Records:
    """Let a reader fail on the first records of a large compressed file, before the rest is stored."""
    first: list[tuple[int, Any]] = []
    if is_large_copy(file) and (part := beginning_of(file, has_brackets=has_brackets)):
        with suppress(NeedsRest):
            first += islice(of_part(BytesIO(part)), _FIRST_RECORDS)
    yield from first
    yield from islice(of_whole(), len(first), None)
