"""Render the record of a search as one self-contained HTML page."""

import os
from itertools import accumulate
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import quote

from markupsafe import Markup

from gong.harness.formatting.plurals import count_of
from gong.harness.planning.memory import FAULT, by_subject
from gong.harness.report.assembly import asset, content_hash, script_of, template
from gong.harness.report.lists import list_above, way_back
from gong.harness.run.round_lines import percent, rough_cost
from gong.harness.search.record.contents import PAGE_FILE, ROWS_MAX, Record, Row, Subject

_MOODS: Final = {"passed": "good", "failed": "bad"}
_MATRICES: Final[tuple[Subject, ...]] = ("crash points", "calls", "events", "assertions")


class Matrix(NamedTuple):
    """A table of faults by points."""

    subject: Subject
    columns: list[str]
    rows: list[tuple[str, Row]]
    tried: int
    possible: int
    """The numbers of cells."""


def matrices_of(record: Record) -> list[Matrix]:
    """Return the tables that have any rows."""
    found = []
    for subject in _MATRICES:
        if table := record.tables.get(subject):
            faults = [fault for row in table.values() for fault in row.cells]
            tried = len(faults) - sum(row.untried for row in table.values())
            found.append(
                Matrix(subject, sorted({*faults}), sorted(table.items()), tried, len(faults))
            )
    return found


def render_record(record: Record, folder: Path) -> str:
    """Return the page for `folder`. It links to those of the kept runs that still exist."""
    style, script = asset("page.css") + asset("search.css"), script_of(["back", "search"])
    choices = by_subject(record.tables.get("choices", {}))
    injected = [name for name, row in choices.get(FAULT, {}).items() if not row.untried]
    return template("search.html").render(
        record=record,
        search=record.latest,
        mood=_MOODS.get(record.latest.outcome, "unsure"),
        matrices=matrices_of(record),
        choices=choices,
        skipped={name: why for name, why in record.faults_skipped.items() if name not in injected},
        growth=list(accumulate(run.new for run in record.runs)),
        reports={
            Path(run).name: f"./{quote(run)}/report.html"
            + way_back((folder.resolve() / run), folder.resolve() / PAGE_FILE)
            for search in record.searches
            for run in search.kept
            if os.path.isdir(folder / run)  # noqa: PTH112 - this one never raises an error
        },
        back=list_above(folder),
        rows_max=ROWS_MAX,
        count_of=count_of,
        percent=percent,
        rough_cost=rough_cost,
        style=Markup(style),  # noqa: S704 - our own files
        style_hash=content_hash(style),
        script=script,
        script_hash=content_hash(script),
    )
