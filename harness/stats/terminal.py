"""Print statistics within the width of a terminal."""

from collections.abc import Iterator, Sequence

from gong.harness.stats.comparison import Group, title_of
from gong.harness.stats.table import table_lines, wrapped
from gong.harness.stats.tables import (
    difference_of,
    headline,
    tables_of_groups,
    tables_of_history,
)


def lines_of(groups: Sequence[Group], caveats: Sequence[str], width: int) -> Iterator[str]:
    """Describe a single history in full, and otherwise put the groups side by side."""
    first = groups[0]
    if len(groups) == len(first.members) == 1:
        title = f"{first.name}: {headline(first.members[0].summary)}"
        tables = tables_of_history(first.members[0].summary)
    else:
        title = ". ".join(filter(None, (title_of(groups), difference_of(groups))))
        tables = tables_of_groups(groups)
    yield from wrapped(title, width, indent="")
    for table in tables:
        yield ""
        yield from table_lines(table, width)
    if caveats:
        yield ""
    for caveat in caveats:
        yield from wrapped(caveat, width, indent="")
