"""Render statistics as one self-contained HTML page, which needs no script."""

import os
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import quote

from markupsafe import Markup

from gong.harness.formatting.text import name_text, visible
from gong.harness.report.assembly import asset, content_hash, template, write_page
from gong.harness.report.stats_plots import WIDTH, Plot, colour, dot_plot, latency_plot, rate_plot
from gong.harness.stats.comparison import (
    RUNS_SHOWN_MAX,
    Group,
    faults_on_leaders,
    title_of,
    with_single_runs,
)
from gong.harness.stats.summary import Measured
from gong.harness.stats.table import Table, seconds_text
from gong.harness.stats.tables import (
    HEADINGS,
    RUNS,
    difference_of,
    headline,
    tables_of_groups,
    tables_of_history,
)
from gong.harness.timeline.parts import KINDS

_DOT_PLOTS: Final = {
    "throughput": "Successful operations per second",
    "p50_ms": "p50 latency, ms",
    "p99_ms": "p99 latency, ms",
}


class _Card(NamedTuple):
    """What the page shows of one history."""

    name: str
    caption: str
    headline: str
    report: str | None
    """A relative link to the report of its run."""
    plot: Plot | None
    tables: list[Table]


def write_stats_page(path: Path, groups: Sequence[Group], caveats: Sequence[str]) -> None:
    """Write the page. The histories must have been measured with their plots. Raises ReportError."""
    histories = [member for group in groups for member in group.members]
    rows = with_single_runs(groups)
    shown = [[] if group.is_total else group.members[:RUNS_SHOWN_MAX] for group in rows]
    timed = [each for members in shown for each in members if each.plots and each.summary.seconds]
    seconds = max((each.summary.seconds or 0 for each in timed), default=0)
    rates = (max(r) for each in timed if each.plots for r in each.plots.rates.values())
    draw = partial(rate_plot, seconds=seconds, rate=max(rates, default=0))
    is_single = len(histories) == 1
    tables = [] if is_single else tables_of_groups(groups)
    style = asset("page.css") + asset("stats.css")
    page = template("stats.html").render(
        title=groups[0].name if is_single else title_of(groups),
        is_single=is_single,
        difference=difference_of(groups),
        caveats=caveats,
        notes=[
            visible(f"{each.summary.name}: {note}")
            for each in histories
            for note in each.summary.warnings
        ],
        plots=[*filter(None, [*([] if is_single else _dot_plots(rows)), latency_plot(rows)])],
        runs=[each for each in tables if each.title == RUNS],
        tables=[each for each in tables if each.title != RUNS],
        groups=[
            (
                group,
                colour(number),
                [_card(each, draw(each) if each in timed else None, path) for each in members],
            )
            for number, (group, members) in enumerate(zip(rows, shown, strict=True))
        ],
        width=WIDTH,
        style=Markup(style),  # noqa: S704 - our own files
        style_hash=content_hash(style),
        script_hash=content_hash(""),
    )
    write_page(path, page)


def _dot_plots(groups: Sequence[Group]) -> list[Plot | None]:
    """Each kind of fault on a leader has its own plots of recoveries, and the other kinds share theirs."""
    on_leaders = faults_on_leaders(groups)
    kinds = {f" after {fault}": {fault} for fault in on_leaders}
    others = {fault for group in groups for fault in group.faults()}.difference(on_leaders)
    kinds[" after other faults" if on_leaders else ""] = others
    return [
        *(
            dot_plot(title, groups, partial(Group.values, measure=name), HEADINGS[name][1])
            for name, title in _DOT_PLOTS.items()
        ),
        *(
            _recovery_plot(f"Recovery of {kind}{after}, s", groups, kind, faults)
            for after, faults in kinds.items()
            for kind in KINDS
        ),
    ]


def _recovery_plot(title: str, groups: Sequence[Group], kind: str, faults: set[str]) -> Plot | None:
    def remark(group: Group) -> str:
        found = group.recoveries(kind, faults)
        if faults.isdisjoint(group.faults()):
            return "no such fault"
        if found.without_end:
            return f"{found.without_end:,} without an end"
        return "" if found.seconds else "no outage" if found.measured else "no fault met requests"

    return dot_plot(
        title, groups, lambda group: group.recoveries(kind, faults).seconds, seconds_text, remark
    )


def _card(history: Measured, plot: Plot | None, page: Path) -> _Card:
    summary, seed, link = history.summary, history.settings.get("seed"), None
    if history.run.directory and (report := history.run.directory / "report.html").is_file():
        link = "./" + quote(os.fsencode(os.path.relpath(report, os.path.realpath(page.parent))))
    words = [None if seed is None else f"seed {name_text(seed)}", summary.outcome]
    return _Card(
        name=visible(summary.name),
        caption=visible(", ".join(filter(None, words))),
        headline=headline(summary),
        report=link,
        plot=plot,
        tables=tables_of_history(summary),
    )
