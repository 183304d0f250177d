"""Shared code for other tools' line-based formats, in which line order is the order of events."""

from collections.abc import Callable, Iterator
from typing import BinaryIO

from gong.history.event import Event
lazy from gong.history.errors import HistoryError
lazy from gong.history.files.lines import torn_line, unterminated_line
lazy from gong.history.formats.text import decoded, read_rest
lazy from gong.history.history import History, history_of

Events = Callable[[str, str | None, list[str]], Iterator[tuple[int, Event]]]
"""A parser: it takes the text, its source and a list for warnings, and yields (line, event)."""


def read_log(file: BinaryIO, events: Events, *, format: str, source: str | None) -> History:  # noqa: A002 - the field's name
    """Read and pair a whole file that has no times, in the order of its lines."""
    warnings: list[str] = []
    return history_of(
        events(decoded(read_rest(file, source), source), source, warnings),
        source=source, format=format, warnings=warnings, ranked_by_time=False, has_times=False,
    )  # fmt: skip


def parsed_lines[T](
    text: str, parse: Callable[[str], T | None], source: str | None, warnings: list[str]
) -> Iterator[tuple[int, T]]:
    """Yield what `parse` makes of each line, unless that is None. It raises HistoryError for a bad one.

    A last line without a newline is dropped if it is bad. Otherwise it is kept, but may be torn.
    """
    lines = text.split("\n")
    for line, words in enumerate(lines, start=1):
        try:
            parsed = parse(words)
        except HistoryError as why:
            if line < len(lines) or line == 1:
                raise HistoryError(why.message, line, source) from why
            warnings.append(torn_line(line))
            return
        if parsed is not None:
            if line == len(lines):
                warnings.append(unterminated_line(line))
            yield line, parsed
