"""Read and write gong's own history format, version 1: a header, then one JSON event per line.

The file is append-only. However the writer is killed, all complete lines stay readable, and an
incomplete last line is dropped with a warning. The reader also accepts other recorders' JSON lines
of events or finished operations, with or without a header.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import zip_longest
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO, Final

import msgspec

from gong.history.files.columnar import IS_NATIVE, read_into, start_of
from gong.history.schema.fields import IGNORED, Record, plain, unitless_time
lazy from gong.history.columns import OperationsView
lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Event
lazy from gong.history.files.lines import decoded_lines, numbered
lazy from gong.history.files.opening import CBOR_SUFFIX
lazy from gong.history.formats.cbor_codec import encode
lazy from gong.history.history import History, Omitted
lazy from gong.history.schema.header import VERSION, Records, is_header, take_header
lazy from gong.history.schema.kinds import is_finished
lazy from gong.history.schema.records import events_of_records, read_records
lazy from gong.history.schema.spellings import spellings

if TYPE_CHECKING or IS_NATIVE:
    from gong.history._native import EventReader, OperationReader

FORMAT: Final = "gong"
"""The name of this format, as given to `--format`."""

_BATCH_BYTES: Final = 1 << 16
"""The size of each write in `Writer.append_all`. A guess: it takes a fraction of a millisecond."""

_HEAD_BYTES: Final = 1 << 14

_OBJECTS: Final = msgspec.json.Decoder(Record)


def recognises(head: str) -> bool:
    """True for any JSON object, whole or torn, and for an empty file."""
    return not head or re.match(r'\{\s*("|\Z)', head) is not None


def read(
    file: BinaryIO,
    *,
    source: str | None = None,
    format: str = FORMAT,  # noqa: A002 - the field's name
) -> History:
    """Read and pair a whole file; an empty one is a history without operations.

    Raises:
        HistoryError: a line that is not torn is broken, or the events are not a history.
    """
    start = start_of(file)
    if start is not None:
        history = read_natively(file, source, format)
        if history is not None:
            return history
        file.seek(start)
    warnings: list[str] = []
    records = decoded_lines(numbered(file), _OBJECTS, source=source, warnings=warnings)
    return read_records(
        without_gaps(records, source), source=source, warnings=warnings, format=format
    )


def without_gaps(records: Records, source: str | None) -> Iterator[tuple[int, Record]]:
    """Yield the records, checking by their indices that no event is missing after a header.

    Later headers come from concatenated files, and are left out.
    """
    header, records = take_header(records, source=source)
    if header:
        yield 1, header
    expected = 0
    for line, record in records:
        if is_header(record):
            take_header([(line, record)], source=source)
            header, expected = record, 0
            continue
        index = record.get("index")
        if header and isinstance(index, int) and index != expected:
            raise HistoryError(
                f"the event has index {index}, expected {expected}, so events are missing; if "
                "they were left out on purpose, leave out the header too",
                line,
                source,
            )
        expected += 1
        yield line, record


def read_natively(file: BinaryIO, source: str | None, format: str) -> History | None:  # noqa: A002
    """Do what `read` does with the faster native reader, or return `None` if it gives up."""
    warnings: list[str] = []
    lines = ((number, line) for number, line in numbered(file) if line.strip())
    number, first = next(lines, (1, b""))
    header: Record = {}
    if b'"history"' in first:
        objects = decoded_lines([(number, first)], _OBJECTS, source=source, warnings=warnings)
        header, records = take_header(objects, source=source)
        if next(records, None) is None:
            number, first = next(lines, (number + 1, b""))
    record = _record_in(first)
    # The native reader gives up at any unknown field but these, and does not say which it has met.
    start = file.tell()
    head = [record, *map(_record_in, file.read(_HEAD_BYTES).splitlines())]
    file.seek(start)
    names = dict.fromkeys(name for one in head if "history" not in one for name in one)
    reader = (
        OperationReader(number - 1, spellings())
        if is_finished(record)
        else EventReader(number - 1, bool(header), spellings())
    )
    columns = read_into(reader, file, _OBJECTS, first=first, warnings=warnings)
    if columns is None:
        return None
    try:
        annotations = _annotations(reader) if isinstance(reader, EventReader) else []
    except HistoryError:
        return None
    return History(
        operations=OperationsView(columns),
        annotations=annotations,
        header=header,
        warnings=warnings,
        source=source,
        format=format,
        has_times=columns.native.has_times,
        unitless_time=unitless_time(record),
        columns=columns,
        omitted=Omitted(tuple(name for name in names if plain(name) in IGNORED)),
        has_issue_order=isinstance(reader, EventReader),
    )


def _annotations(reader: EventReader) -> list[Event]:
    """The events that are not those of clients, which the native reader leaves to Python."""
    lines = reader.annotations()
    if not lines:
        return []
    events = events_of_records(decoded_lines(lines, _OBJECTS, source=None, warnings=[]))
    # Whether times count seconds depends on all events, which only the native reader has seen.
    times = zip_longest(events, reader.annotation_times)
    return [msgspec.structs.replace(event, time=time) for event, time in times]


def _record_in(line: bytes) -> Record:
    try:
        return _OBJECTS.decode(line)
    except ValueError, RecursionError:
        return {}  # the reader reports what is wrong


_JSON: Final = msgspec.json.Encoder(enc_hook=float)  # the hook encodes `Double`


def _as_line(value: Event | Mapping[str, Any]) -> bytes:
    return _JSON.encode(value) + b"\n"


class Writer:
    """Appends records to a file. Each append returns once the operating system has the data.

    The data survives if this process is killed, but not if the machine loses power. `encode`
    converts an event or a header to bytes; the default produces a JSON line.
    """

    def __init__(
        self,
        file: BinaryIO,
        encode: Callable[[Event | Mapping[str, Any]], bytes] | None = None,
    ) -> None:
        self._file = file
        self._encode = _as_line if encode is None else encode
        self._is_broken = False

    @property
    def is_cbor(self) -> bool:
        """Whether the writer encodes CBOR, and so accepts values beyond JSON."""
        return self._encode is not _as_line

    @classmethod
    def create(cls, path: str | Path) -> Writer:
        """Create a new file. An existing file may hold a history, so it is never overwritten."""
        if Path(path).suffix != CBOR_SUFFIX:
            return cls(Path(path).open("xb", buffering=0))
        return cls(Path(path).open("xb", buffering=0), encode)

    def append(self, value: Event | Mapping[str, Any]) -> None:
        """Append one record."""
        self._write(self._encode(value))

    def append_all(self, values: Iterable[Event | Mapping[str, Any]]) -> None:
        """Append many records, writing them in batches."""
        batch = bytearray()
        for value in values:
            batch += self._encode(value)
            if len(batch) >= _BATCH_BYTES:
                self._write(bytes(batch))
                batch.clear()
        if batch:
            self._write(bytes(batch))

    def close(self) -> None:
        """Close the file, even if the caller opened it."""
        self._file.close()

    def _write(self, data: bytes) -> None:
        # Appending after a partial write would leave a broken line in mid-file, which readers
        # reject.
        assert not self._is_broken, (
            "an earlier write failed, so no more records can be appended to this file"
        )
        self._is_broken = True
        rest = memoryview(data)
        while rest:
            written = self._file.write(rest)
            rest = rest[written:]
        self._file.flush()
        self._is_broken = False


def write(
    file: BinaryIO, events: Iterable[Event], *, header: Mapping[str, Any] | None = None
) -> None:
    """Write a whole file in version 1; leaves `file` open."""
    writer = Writer(file)
    writer.append(header_line(header))
    writer.append_all(events)


def header_line(header: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the header of a file: the version, followed by the caller's fields."""
    fields = dict(header or {})
    fields.pop("history", None)
    fields = {"history": VERSION, **fields}
    assert "type" not in fields, "a header cannot have the field type, which marks an event"
    return fields
