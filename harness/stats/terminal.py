"""Print statistics within the width of a terminal."""

from collections.abc import Iterator, Sequence
from textwrap import wrap
from typing import Final

from gong.harness.stats.comparison import Group
from gong.harness.stats.tables import (
    Table,
    difference_of,
    headline,
    tables_of_groups,
    tables_of_history,
)

_ROWS_MAX: Final = 60
_LABEL_MIN: Final = 12
_GAP: Final = "  "


def lines_of(groups: Sequence[Group], caveats: Sequence[str], width: int) -> Iterator[str]:
    """Describe a single history in full, and otherwise put the groups side by side."""
    first = groups[0]
    if len(groups) == len(first.members) == 1:
        title = f"{first.name}: {headline(first.members[0].summary)}"
        tables = tables_of_history(first.members[0].summary)
    else:
        title = f"{sum(len(group.members) for group in groups):,} histories"
        title = f"{title}. {difference_of(groups)}" if groups[1:] else title
        tables = tables_of_groups(groups)
    yield from _wrapped(title, width, indent="")
    for table in tables:
        yield ""
        yield from _table_lines(table, width)
    if caveats:
        yield ""
    for caveat in caveats:
        yield from _wrapped(caveat, width, indent="")


def _wrapped(text: str, width: int, *, indent: str) -> list[str]:
    return wrap(
        text,
        width,
        initial_indent=indent,
        subsequent_indent=_GAP,
        break_on_hyphens=False,
    )


def _table_lines(table: Table, width: int) -> Iterator[str]:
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
    yield from _wrapped(table.note, width, indent=_GAP)


def _shortened(text: str, length: int) -> str:
    """Leave out the middle, because paths and the names of runs differ at either end."""
    half = length // 2
    return text if len(text) <= length else f"{text[: length - half - 1]}…{text[-half:]}"
