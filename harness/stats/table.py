"""A table of text, which the terminal and the pages both show."""

from collections.abc import Iterator, Sequence
from textwrap import wrap
from typing import Final, NamedTuple

UNKNOWN: Final = "-"
_ROWS_MAX: Final = 60
_LABEL_MIN: Final = 12
_GAP: Final = "  "


class Table(NamedTuple):
    """A table whose cells are safe to print."""

    title: str
    headings: Sequence[str]
    rows: Sequence[Sequence[str]]
    labels: int = 1
    """The number of columns that name a row. The others hold numbers."""
    note: str = ""
    ends_with_text: bool = False
    """Whether the last column holds long text instead."""
    meanings: Sequence[tuple[str, str]] = ()
    """Headings with their explanations, for which only a page has room."""


def seconds_text(seconds: float) -> str:
    """Return `0`, `0.42` or `12.5`, without a unit."""
    return "0" if not seconds else f"{seconds:,.1f}" if seconds >= 10 else f"{seconds:.2f}"


def wrapped(text: str, width: int, *, indent: str) -> list[str]:
    """Break a text into lines, of which the first has this indent."""
    return wrap(
        text,
        width,
        initial_indent=indent,
        subsequent_indent=_GAP,
        break_on_hyphens=False,
    )


def table_lines(table: Table, width: int) -> Iterator[str]:
    """Format a table. The columns that do not fit continue below, with the labels again."""
    label_max = max(width // (table.labels + 2), _LABEL_MIN)
    rows = [
        [_shortened(cell, label_max) if n < table.labels else cell for n, cell in enumerate(row)]
        for row in table.rows[:_ROWS_MAX]
    ]
    rows.insert(0, [_shortened(heading, label_max) for heading in table.headings])
    texts = [row.pop() if table.ends_with_text else "" for row in rows]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    labels = list(range(table.labels))
    parts = [[*labels, table.labels]]
    for column in range(table.labels + 1, len(widths)):
        if sum(len(_GAP) + widths[n] for n in (*parts[-1], column)) > width:
            parts.append([*labels])
        parts[-1].append(column)
    yield table.title
    for part in parts:
        if part is not parts[0]:
            yield ""
        for row, text in zip(rows, texts, strict=True):
            cells = (
                row[n].ljust(widths[n]) if n in labels else row[n].rjust(widths[n]) for n in part
            )
            line = _GAP + _GAP.join(cells)
            room = max(width - len(line + _GAP), _LABEL_MIN)
            yield line + _GAP + _shortened(text, room) if text else line
    if more := len(table.rows[_ROWS_MAX:]):
        yield f"{_GAP}--json has {more:,} more."
    yield from wrapped(table.note, width, indent=_GAP)


def _shortened(text: str, length: int) -> str:
    """Leave out the middle, because paths and the names of runs differ at either end."""
    half = length // 2
    return text if len(text) <= length else f"{text[: length - half - 1]}…{text[-half:]}"
