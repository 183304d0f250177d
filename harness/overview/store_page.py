"""Render the index of a store of Jepsen or Maelstrom: one row for each run, with gong's verdict."""

import os
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote

from markupsafe import Markup
from msgspec import Struct

from gong.harness.formatting.text import visible
from gong.harness.report.assembly import asset, content_hash, own_page, script_of, template
from gong.harness.report.lists import INDEX, way_back


class StoredVerdict(Struct, kw_only=True):
    """One row of the index."""

    run: Path
    outcome: str
    details: str
    model: str = ""
    counts: Sequence[int] = ()
    """The numbers of operations that succeeded, failed and have an unknown outcome."""
    report: str | None = None
    history: str | None = None
    """The paths of the files to link to."""


def render_store(title: str, rows: Sequence[StoredVerdict], directory: Path) -> str:
    """Return the page, whose links are relative to `directory`."""
    style, script = asset("page.css") + asset("overview.css"), script_of(["back", "overview"])
    common = os.path.commonpath([row.run.absolute().parent for row in rows])
    return template("store.html").render(
        title=visible(title),
        runs=sorted(rows, key=lambda row: (row.outcome == "skipped", row.run)),
        counts=Counter(row.outcome for row in rows),
        name=lambda run: visible(os.path.relpath(run, common)),
        link=lambda path: quote(os.fsencode(os.path.relpath(path, directory))),
        way_back=lambda report: way_back(Path(report).parent, own_page(directory / INDEX)),
        style=Markup(style),  # noqa: S704 - our own files
        style_hash=content_hash(style),
        script=script,
        script_hash=content_hash(script),
    )
