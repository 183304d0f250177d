"""Save a history from memory to one file, with its annotations among its operations."""

import os
import warnings
from collections.abc import Callable, Iterable, Iterator
from heapq import merge
from itertools import islice
from pathlib import Path
from typing import Any, BinaryIO, Final

from msgspec.structs import replace

from gong.history.formats import cbor, jepsen_edn, jepsen_log
from gong.history.formats.jsonl import FORMAT, Writer, header_line
lazy from gong.history.errors import HistoryError, log_note
lazy from gong.history.event import Event, Value
lazy from gong.history.files.atomic_file import written_whole
lazy from gong.history.files.opening import CBOR_SUFFIX
lazy from gong.history.formats.cbor_codec import encode
lazy from gong.history.history import History
lazy from gong.history.marks import Marks, marks_of
lazy from gong.history.operation import Operation
lazy from gong.history.rich_values import snapshot_of
lazy from gong.history.schema.readings import for_any_model
lazy from gong.history.typed_values import for_file, opaque_parts
lazy from gong.history.unpairing import events_of
lazy from gong.history.values import check_value

_TELL_APART: Final = frozenset({cbor.NAME, jepsen_edn.NAME, jepsen_log.NAME})
"""Formats in which 1 and 1.0 are different values."""


def save(path: str | os.PathLike[str], history: History) -> None:
    """Write `history` to `path` atomically. After an error, the previous file is unchanged.

    Raises:
        OSError: the file cannot be written.
        ValueError, TypeError: the format cannot hold some value. The error names the operation.
    """
    history = for_any_model(history)
    try:
        marks = marks_of(history)
    except HistoryError as why:
        marks = {}
        warnings.warn(f"marks such as `final` are not saved: {why}", stacklevel=2)
    with written_whole(Path(path)) as file:
        write(file, history, cbor.NAME if Path(path).suffix == CBOR_SUFFIX else FORMAT, marks=marks)


def write(
    file: BinaryIO,
    history: History,
    name: str = FORMAT,
    *,
    is_lossy: bool = False,
    marks: Marks | None = None,
) -> None:
    """Write `history` as JSON lines, or as CBOR if `name` is `cbor`, and leave `file` open.

    With `is_lossy`, values that JSON cannot represent are written as their `repr`.

    Raises:
        ValueError, TypeError: the format cannot hold some value. The error names the operation.
    """
    operations: Iterable[Operation] = history.operations
    header = history.header
    if name == cbor.NAME:
        operations = [_with_values(operation, snapshot_of) for operation in operations]
        if history.format not in _TELL_APART:
            header = {**header, cbor.EQUAL_NUMBERS: True}
    elif history.columns is None:  # columns only hold JSON values, so they need no check
        operations = (
            with_json_values(operations)
            if is_lossy
            else [_with_values(operation, _checked) for operation in operations]
        )
    if history.columns is None:
        operations = _with_storable_calls(operations)
    writer = Writer(file, encode if name == cbor.NAME else None)
    writer.append(header_line(header))
    events: Iterable[Event] = events_of(operations, own=True, marks=marks)
    if history.has_times:
        events = _interleaved(events, history.annotations)
    writer.append_all(events)


def _with_storable_calls(operations: Iterable[Operation]) -> list[Operation]:
    """Leave out the arguments that no file can hold, and report the first."""
    operations = list(operations)
    lost = (
        (operation, part)
        for operation in operations
        if operation.pycall is not None
        for _, role, value in operation.pycall.arguments or ()
        if role not in ("default", "same")
        for part in opaque_parts(value)
    )
    for operation, part in islice(lost, 1):
        log_note(
            f"operation {operation.index} ({operation.f}): the file cannot keep an argument of the "
            f"type {type(part.original).__qualname__}, so a class that takes it as a parameter "
            "cannot check this file. Check the recording itself, or pass a dataclass"
        )
    return [o if o.pycall is None else replace(o, pycall=for_file(o.pycall)) for o in operations]


def with_json_values(operations: Iterable[Operation]) -> list[Operation]:
    """Return the operations, replacing each value that JSON cannot represent by its `repr`."""
    return [_with_values(operation, _json_or_repr) for operation in operations]


def _with_values(operation: Operation, change: Callable[[Value], Value]) -> Operation:
    try:
        return replace(
            operation,
            key=change(operation.key),
            value=change(operation.value),
            output=change(operation.output),
        )
    except (ValueError, TypeError) as why:
        where = f"operation {operation.index} ({operation.f})"
        raise type(why)(f"{where}: {why}") from why


def _checked(value: Value) -> Value:
    check_value(value)
    return value


def _json_or_repr(value: Any) -> Any:  # noqa: ANN401 - any value
    """Convert a value to JSON, using `repr` for the parts that JSON cannot represent."""
    match value:
        case None | bool() | int() | float() | str():
            return value
        case list() | tuple():
            return [_json_or_repr(item) for item in value]
        case dict() | frozendict():
            return {
                name if isinstance(name, str) else repr(name): _json_or_repr(item)
                for name, item in value.items()
            }
        case _:
            return repr(value)


def _interleaved(events: Iterable[Event], annotations: Iterable[Event]) -> Iterator[Event]:
    """Merge events and annotations by time, with strictly increasing times and indices from 0."""
    timed = [event for event in annotations if event.time is not None]
    time = -1
    for index, event in enumerate(merge(events, timed, key=_time)):
        time = max(_time(event), time + 1)
        yield replace(event, index=index, time=time)


def _time(event: Event) -> int:
    assert event.time is not None
    return event.time
