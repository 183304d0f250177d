"""Shared code for other tools' line-based formats, in which line order is the order of events."""

from collections.abc import Callable, Iterator
from typing import BinaryIO

from gong.history.event import Event
from gong.history.formats.text import decoded, read_rest
from gong.history.history import History, history_of

Events = Callable[[str, str | None, list[str]], Iterator[tuple[int, Event]]]
"""A parser: it takes the text, its source and a list for warnings, and yields (line, event)."""


def read_log(file: BinaryIO, events: Events, *, format: str, source: str | None) -> History:  # noqa: A002 - the field's name
    """Read and pair a whole file that has no times, in the order of its lines."""
    warnings: list[str] = []
    return history_of(
        events(decoded(read_rest(file, source), source), source, warnings),
        source=source, format=format, warnings=warnings, ranked_by_time=False, has_times=False,
    )  # fmt: skip
