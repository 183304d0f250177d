"""Render the overview as one HTML page, whose links are relative to the overview's directory."""

import os
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import quote

from markupsafe import Markup

from gong.harness.overview.scan import scan
from gong.harness.report.assembly import (
    ReportError,
    asset,
    content_hash,
    is_foreign_page,
    script_of,
    template,
    write_page,
)
from gong.harness.report.lists import INDEX, REPORT, way_back
from gong.harness.suite.formats import headline
from gong.harness.suite.results import CellResult, SuiteResult
lazy from gong.harness.report.run import write_run_report

_OUTCOMES: Final = ("failed", "undecided", "unfinished", "damaged", "passed", "shrink")


class _Matrix(NamedTuple):
    """A suite with a column for each set of faults, and a row for each combination of the rest."""

    path: str
    headline: str
    columns: list[str]
    rows: dict[str, dict[str, tuple[str, CellResult]]]
    """The directory and the result of each cell, by row and column."""


def render_overview(root: Path) -> bytes:
    """Return the page for a server of `root`, which builds the reports of unfinished runs on request."""
    return _render(root, lambda _: REPORT)


def write_overview(root: Path) -> Path:
    """Write the page into `root`, and the reports of unfinished runs. Raises ReportError."""
    if is_foreign_page(page := root / INDEX):
        raise ReportError(f"{page} exists and was not written by gong; move it aside")
    write_page(page, _render(root, lambda run: write_run_report(run).name).decode())
    return page


def _render(root: Path, report_of: Callable[[Path], str]) -> bytes:
    """`report_of` provides the report of an unfinished run, and returns the name of its file."""
    overview = scan(root)
    for run in (each for each in overview.runs if each.outcome == "unfinished"):
        run.files.pop(REPORT, None)
        try:
            run.files = {report_of(root / run.path): "report", **run.files}
        except ReportError as error:
            run.details += f"; it has no report: {error}"
    counts = Counter(run.outcome for run in overview.runs)
    style, script = asset("page.css") + asset("overview.css"), script_of(["back", "overview"])
    page = template("overview.html").render(
        title=root.resolve().name,
        runs=overview.runs,
        searches=overview.searches,
        counts={outcome: counts[outcome] for outcome in _OUTCOMES if counts[outcome]},
        matrices=[_matrix(path, suite) for path, suite in overview.suites.items()],
        link=lambda path: quote(os.fsencode(path)),
        way_back=lambda path: way_back(root / path, root / INDEX),
        style=Markup(style),  # noqa: S704 - our own files
        style_hash=content_hash(style),
        script=script,
        script_hash=content_hash(script),
    )
    return page.encode(errors="backslashreplace")


def _matrix(path: str, suite: SuiteResult) -> _Matrix:
    matrix = _Matrix(path, headline(suite), [], {})
    for number, cell in enumerate(suite.cells, start=1):
        faults = str(cell.options.get("nemesis", ""))
        row = f" {cell.name} ".replace(f" {faults} ", " ", 1).strip() if faults else cell.name
        column = faults or "default faults"
        if column not in matrix.columns:
            matrix.columns.append(column)
        matrix.rows.setdefault(row, {})[column] = (Path(path, f"cell-{number}").as_posix(), cell)
    return matrix
