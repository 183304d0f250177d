"""Render the report of a history and its verdict."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice, zip_longest
from math import inf
from pathlib import Path
from typing import Any, Final

from markupsafe import Markup
from msgspec.structs import replace

from gong.harness.diagnosis.logs import LINES_MAX, LogRow
from gong.harness.diagnosis.mentions import AT_EACH_END, MEGABYTES_MAX, mentions_of
from gong.harness.formatting.text import name_text, visible
from gong.harness.report.anomalies import drawings
from gong.harness.report.assembly import asset, content_hash, data_block, script_of, template
from gong.harness.report.clients import clients_of
from gong.harness.report.coverage_table import columns_for
from gong.harness.report.drawing import picture, table
from gong.harness.report.excerpt import Excerpt
from gong.harness.report.figures import (
    OWN_MODEL,
    UNNAMED,
    evidence_of,
    read_figures,
    read_verdict,
)
from gong.harness.report.latency import Series, latency_series
from gong.harness.report.linearization import Linearization, Source, dead_end, encoded
from gong.harness.report.remarks import Remark, remarks_of
from gong.harness.report.selection import ANCHORS_MAX, Selection, evenly, select, totals
from gong.harness.report.shard_table import shard_rows
from gong.harness.report.tables import (
    coverage_rows,
    event_rows,
    log_data,
    log_rows,
    lost_rows,
    outage_during,
)
from gong.harness.stats.failovers import BRIEF_ROWS, FAILOVERS, failover_table, tally_of
from gong.harness.stats.summary import summarize
from gong.harness.stats.table import Table
from gong.harness.stats.tables import ERRORS, tables_of_history
from gong.harness.timeline.bands import Faults
from gong.harness.timeline.declared import FAMILIES
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.shard_summaries import shard_summaries
from gong.harness.timeline.timeline import Timeline
from gong.harness.timeline.warnings import doubts_about
from gong.history import Operation, Outcome
from gong.history.analysis import NS_PER_S, Outage, Timings, Unavailability
from gong.history.history import History
lazy from gong.harness.report.leader_losses import as_measured, failover_periods, period_around

_STYLES: Final = ("page.css", "anomalies.css", "sequence.css")
_SCRIPTS: Final = ("back", "copy", "tables")
_TIMELINE_SCRIPTS: Final = (
    *("data", "view", "ink", "summary", "faults", "rows", "timeline", "charts", "latency"),
    *("details", "order", "frame", "row_focus", "panels", "filters", "selection", "commands"),
    *("jump", "pointer", "address", "main"),
)
"""The scripts of the timeline, which a page without operations leaves out."""
_BLOCK_ROWS_MAX: Final = 1_000
_SHOWN_AS: Final = {"nemesis": "faults", "nemesis_interval_s": "fault_interval_s"}
"""The fields whose stored names differ from the terms of the manual."""
EVENTS_LISTED_MAX: Final = 300
EVENTS_DRAWN_MAX: Final = 2_000
"""The number of faults, of single events, of leaders and of outages that the timeline draws."""
_SHARD_ROWS_MAX: Final = 32
SUSPECTS_MAX: Final = 5_000
"""Of a larger counterexample, the page shows the steps and the operations closest to the violation."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Subject:
    """What a page shows in addition to the history and its verdict."""

    title: str
    subtitle: str
    model: str
    command: str
    """The command that checks the history again."""
    blocks: Sequence[Mapping[str, Any]] = field(default_factory=tuple)
    """Tables of names and values at the foot of the page."""
    files: Sequence[str] = ()
    """The relative paths of the other files that the report links to."""
    back: str | None = None
    """The relative address of the page that lists the run."""
    logs: Sequence[Path] = ()
    """The directories that hold the logs of the servers."""
    time_limit_s: float | None = None
    max_unavailable_s: float | None = None
    """The options of a run that determine what counts as an outage."""
    moments: Sequence[float] = ()
    """When the failure came about, if that is known more exactly than from its counterexample."""
    explained: object = None
    """The `Explained` of a run. Its module is not imported here, because it needs Linux."""
    orders: Source | None = None
    excerpt: Excerpt = field(default_factory=Excerpt)


@dataclass(frozen=True, slots=True, kw_only=True)
class Shown:
    """The data that the page's script draws."""

    history: History
    timings: Timings
    faults: Faults
    outages: Unavailability
    by_kind: Mapping[str, Sequence[Outage]]
    """The outages of the reads and of the writes, also for each shard, and the failovers, if there are any."""
    suspects: Sequence[int]
    """Indices of the operations of the counterexample, starting with the most important."""
    culprit: int | None = None
    """The index of the operation whose result is wrong."""
    steps: Mapping[int, str] = field(default_factory=dict)
    """The numbers of the explanation's steps, by the index of their operation."""
    series: Sequence[Series] = ()
    origin: float = field(init=False)
    end: float = field(init=False)
    """The first and the last time of anything that is drawn; pages count from `origin`."""

    def __post_init__(self) -> None:
        faults = self.faults
        times: list[float] = [band.start for band in faults.bands]
        times += [band.end for band in faults.bands if band.end is not None]
        times += [mark.time for mark in faults.marks]
        if self.history.operations:
            times += (self.timings.calls[0], self.timings.end)
        object.__setattr__(self, "origin", min(times, default=0))
        # A leader is known before the first request, from which the terminal counts too.
        times += [leader.time for leader in faults.leaders]
        object.__setattr__(self, "end", max(times, default=1))

    def since(self, time: float) -> int:
        """Nanoseconds (or steps) since `origin`."""
        return round(time - self.origin)

    @property
    def first_call(self) -> int:
        """The time of the first call, since `origin`."""
        return self.since(self.timings.calls[0]) if self.timings.calls else 0

    def drawn[T](self, events: Sequence[T], time: Callable[[T], float]) -> Sequence[T]:
        """Return the events to draw: all, or else those closest to the violation or to the start."""
        if len(events) <= EVENTS_DRAWN_MAX:
            return events
        focus = (
            self.history.operations[self.suspects[0]].call_time if self.suspects else self.origin
        )
        closest = sorted(events, key=lambda event: abs(time(event) - focus))
        return sorted(closest[:EVENTS_DRAWN_MAX], key=time)


def render(history: History, judged: Mapping[str, Any], subject: Subject) -> str:
    """Return the HTML of the whole page. Raises ReportError if the excerpt is empty."""
    operations = history.operations
    timeline = Timeline(history)
    figures = Figures(
        timeline, time_limit_s=subject.time_limit_s, max_unavailable_s=subject.max_unavailable_s
    )
    faults, timings = as_measured(figures), timeline.timings
    starts = [band.start for band in faults.bands]
    shown = Shown(
        history=history,
        timings=timings,
        faults=faults,
        outages=figures.outages,
        by_kind=_drawn_outages(figures),
        series=latency_series(operations, timings, starts) if history.has_times else (),
        suspects=_counterexample(judged, len(operations)),
        culprit=_culprit(judged),
        steps=_steps(judged),
    )
    script = script_of(_SCRIPTS + _TIMELINE_SCRIPTS if operations else _SCRIPTS)
    style = "".join(map(asset, _STYLES))
    suspects = [operations[i] for i in shown.suspects[:SUSPECTS_MAX]]
    return template("report.html").render(
        title=visible(subject.title),
        subtitle=visible(subject.subtitle),
        command=visible(subject.command),
        replay=visible(str(judged.get("replay_command") or judged.get("replay") or "")),
        blocks=subject.blocks,
        files=subject.files,
        back=subject.back,
        verdict=read_verdict(judged, subject.model),
        figures=read_figures(figures, judged),
        remarks=_remarks(judged, timeline),
        anomalies=drawings(judged),
        picture=picture(suspects),
        lines=table(suspects, shown.origin, timeline.faults, has_times=history.has_times),
        listed_of=len(shown.suspects),
        culprit=shown.culprit,
        steps=shown.steps,
        count=len(operations),
        **_timeline(shown, figures, subject, judged),
        **_fault_tables(shown, figures),
        series=[each.name for each in shown.series],
        tables=_stats_tables(figures, judged),
        lost_writes=lost_rows(evidence_of(judged), history, shown.origin),
        errors=[
            (each, name_text(" ".join(each["label"].split()))) for each in judged.get("errors", ())
        ],
        calls=(judged.get("calls") or {}).get("calls", ()),
        logs=_logs(shown, timeline, judged, subject),
        log_lines_max=LINES_MAX,
        **_mentions(shown, subject),
        explained=subject.explained,
        style=Markup(style),  # noqa: S704 - our own file
        script=Markup(script),  # noqa: S704 - our own files
        style_hash=content_hash(style),
        script_hash=content_hash(script),
    )


def _drawn_outages(figures: Figures) -> dict[str, Sequence[Outage]]:
    of_shards = {
        f"shard {shard} {kind}": each
        for shard, kinds in figures.by_shard.items()
        for kind, each in kinds.items()
    }
    worst = sorted(of_shards, key=lambda name: -of_shards[name].outages.longest_s)[:_SHARD_ROWS_MAX]
    rows = figures.by_kind | {name: each for name, each in of_shards.items() if name in worst}
    found: dict[str, Sequence[Outage]] = {name: each.outages.windows for name, each in rows.items()}
    if figures.timeline.history.has_times and figures.timeline.faults:
        found["failover"] = failover_periods(figures.service.failovers)
    return {name: windows for name, windows in found.items() if windows}


def _stats_tables(figures: Figures, judged: Mapping[str, Any]) -> list[Table]:
    """Leave out what the page has elsewhere. A run's own errors include those after the load."""
    tables = tables_of_history(summarize(figures, name="", outcome=None, is_virtual=False))
    tables = [each for each in tables if each.title != FAILOVERS or each.rows[BRIEF_ROWS:]]
    return [each for each in tables if not (each.title == ERRORS and judged.get("errors"))]


def _timeline(
    shown: Shown, figures: Figures, subject: Subject, judged: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the template's variables about the embedded operations and their orders."""
    history, moments = shown.history, _moments(shown, figures)
    selection = select(
        _as_answered(history),
        shown.timings,
        subject.excerpt.ranks(history, shown.timings, shown.origin),
        suspects=shown.suspects[:SUSPECTS_MAX],
        moments=moments,
        origin=shown.origin,
    )
    orders = subject.orders({*selection.indices}) if subject.orders else Linearization()
    data = {
        **_data(shown, figures.timeline, selection, subject.excerpt),
        "loadEnd": shown.since(figures.load.end) if figures.load.is_of_run else None,
        "opening": _opening(shown, judged),
        "linearization": encoded(orders, selection.indices),
        "log": _log_data(shown, subject, moments),
    }
    return {
        "embedded": len(selection.indices),
        "is_complete": selection.is_complete,
        "excerpt": str(subject.excerpt),
        "dead_end": dead_end(orders, history, shown.suspects),
        "linearization": data["linearization"],
        "has_load_end": figures.load.is_of_run,
        "has_log": bool(data["log"]),
        "data": Markup(data_block(data)),  # noqa: S704 - `data_block` escapes it
    }


def _opening(shown: Shown, judged: Mapping[str, Any]) -> list[int] | None:
    """Return the outage or the failover that has decided a run, if one has."""
    match judged.get("findings"):
        case [{"kind": "unavailable" | "no progress" | "busy machine", "time": int(time)}, *_]:
            time_s = (shown.since(time) - shown.first_call) / NS_PER_S
            period = period_around(time_s, chain(shown.outages.windows, *shown.by_kind.values()))
            return _periods(shown, [period])[0] if period else None
        case _:
            return None


def _as_answered(history: History) -> Sequence[Operation]:
    """Return the operations. Only the checker takes a read of nil for one with an unknown outcome."""
    if not history.nil_reads:
        return history.operations
    operations = list(history.operations)
    for index in history.nil_reads:
        operations[index] = replace(operations[index], outcome=Outcome.OK)
    return operations


def _moments(shown: Shown, figures: Figures) -> list[float]:
    """Return when outages and faults began and ended, starting with the most important.

    Those are the longest outages, and a sample of the faults that is spread over the history.
    """
    windows = [*shown.outages.windows]
    windows += (window for kind in figures.by_kind.values() for window in kind.outages.windows)
    windows.sort(key=lambda window: -window.seconds)
    start = shown.origin + shown.first_call
    outages = [start + time * NS_PER_S for w in windows for time in (w.begin_s, w.end_s)]
    starts = [band.start for band in shown.faults.bands]
    faults = [*evenly(starts, 10), *evenly(starts, 100), *starts]
    faults += (band.end for band in shown.faults.bands if band.end is not None)
    pairs = zip_longest(dict.fromkeys(outages), dict.fromkeys(faults))
    return [time for pair in pairs for time in pair if time is not None]


def _log_data(shown: Shown, subject: Subject, moments: Sequence[float]) -> list[Any]:
    """Return the log lines of the excerpt, or else those around the violation and the `moments`."""
    if not shown.history.has_times:
        return []
    begin, end = subject.excerpt.period(shown.origin)
    begin, end = max(begin, shown.origin), min(end, shown.end)
    steps = [shown.history.operations[index].call_time for index in shown.suspects[:ANCHORS_MAX]]
    times = [time for time in (*steps, *subject.moments, *moments) if begin <= time <= end]
    return log_data(subject.logs, [begin, (begin + end) / 2, end, *times], shown.origin)


def _fault_tables(shown: Shown, figures: Figures) -> dict[str, Any]:
    """Return the template's variables about faults and outages."""
    covered = figures.timeline.coverage if shown.history.has_times else []
    events = event_rows(shown.faults, shown.origin, has_times=shown.history.has_times)
    failovers = figures.service.failovers if covered else []
    brief = failover_table(failovers, BRIEF_ROWS)
    families = {band.family for band in shown.faults.bands}
    return {
        "families": [family for family in (*FAMILIES, "other") if family in families],
        "coverage_columns": columns_for(covered) | {"unavailable": True},
        "coverage": coverage_rows(
            covered[:EVENTS_LISTED_MAX], shown.first_call, shown.outages.windows, failovers
        ),
        "shards": shard_rows(shard_summaries(figures)) if covered else [],
        "failovers": [brief._replace(title=f"{FAILOVERS}: {tally_of(failovers)}")]
        if failovers
        else [],
        "fault_count": len(covered),
        "outages": shown.outages,
        "outage_in_faults_s": outage_during(covered, shown.outages.windows),
        "has_leaders": bool(shown.faults.leaders),
        "events": events[:EVENTS_LISTED_MAX],
        "events_left_out": max(len(events) - EVENTS_LISTED_MAX, 0),
        "events_drawn_max": EVENTS_DRAWN_MAX,
    }


def _logs(
    shown: Shown, timeline: Timeline, judged: Mapping[str, Any], subject: Subject
) -> list[LogRow]:
    """Return the log lines around the violation, or the last ones if a run went wrong otherwise."""
    if not (subject.logs and (shown.suspects or judged.get("reason"))):
        return []
    steps = [shown.history.operations[index] for index in shown.suspects[:ANCHORS_MAX]]
    faults = timeline.faults
    origin, end = shown.origin, shown.end
    if not (shown.history.operations or shown.faults.bands or shown.faults.marks):
        return log_rows(subject.logs, steps, faults, origin=None, end=2**62)
    return log_rows(subject.logs, steps, faults, origin=origin, end=end, moments=subject.moments)


def _mentions(shown: Shown, subject: Subject) -> dict[str, Any]:
    """Return the template's variables about the log lines with the values of the violation."""
    named = [index for index in shown.suspects if index in shown.steps] or shown.suspects
    steps = [shown.history.operations[index] for index in named[:ANCHORS_MAX]]
    return {
        "mentions": mentions_of(steps, subject.logs, since=shown.origin),
        "mention_limits": {"lines": AT_EACH_END, "megabytes": MEGABYTES_MAX},
        "origin": shown.origin,
    }


def _data(
    shown: Shown, timeline: Timeline, selection: Selection, excerpt: Excerpt
) -> dict[str, Any]:
    history, faults, since = shown.history, shown.faults, shown.since
    summary = None
    first, last = excerpt.period(shown.origin)
    if len(selection.indices) < len(history.operations):
        # The view may extend a little beyond the history.
        whole = max(first, 2 * shown.origin - shown.end), min(last, 2 * shown.end - shown.origin)
        stretches = [whole] if selection.is_complete else selection.stretches
        summary = totals(shown.timings, shown.origin, shown.end, shown.series)
        summary["stretches"] = [[since(begin), since(end)] for begin, end in stretches]
    return {
        "unit": "ns" if history.has_times else "step",
        "origin": str(round(shown.origin)),
        "end": since(shown.end),
        "source": visible(Path(history.source).name) if history.source else "the history",
        "clients": _clients(history, selection),
        **selection.data,
        "summary": summary,
        "excerpt": {
            "key": None if excerpt.key is None else name_text(excerpt.key),
            "period": [since(max(first, shown.origin)), since(min(last, shown.end))]
            if excerpt.has_period
            else None,
        },
        "series": [each.name for each in shown.series],
        "reads": sorted({f.lower() for f in timeline.names if timeline.accesses.is_read(f)}),
        "counterexample": sorted(shown.suspects[:SUSPECTS_MAX]),
        "culprit": shown.culprit,
        "steps": shown.steps,
        "bands": [
            {
                "kind": name_text(band.label),
                "fault": name_text(band.fault),
                "family": band.family,
                "target": band.target,
                "start": since(band.start),
                "end": None if band.end is None else since(band.end),
                "detail": band.detail,
            }
            for band in shown.drawn(faults.bands, lambda band: band.start)
        ],
        "marks": [
            {
                "f": name_text(mark.f),
                "target": mark.target,
                "time": since(mark.time),
                "detail": mark.remark,
            }
            for mark in shown.drawn(faults.marks, lambda mark: mark.time)
        ],
        "leaders": [
            {
                "name": each.name,
                "time": since(each.time),
                "killed": None if each.killed == inf else since(each.killed),
                "detail": each.detail,
                "shard": each.shard,
            }
            for each in shown.drawn(faults.leaders, lambda leader: leader.time)
        ],
        "outages": {kind: _periods(shown, each) for kind, each in shown.by_kind.items()},
    }


def _periods(shown: Shown, outages: Sequence[Outage]) -> list[list[int]]:
    return [
        [shown.first_call + round(time * NS_PER_S) for time in (window.begin_s, window.end_s)]
        for window in evenly(outages, EVENTS_DRAWN_MAX)
    ]


def _counterexample(judged: Mapping[str, Any], count: int) -> list[int]:
    """Return the indices in the counterexample: the violation, the steps, and then the closest."""
    evidence = evidence_of(judged)
    if not isinstance(indices := evidence.get("operations"), list):
        return []
    steps, culprit = evidence.get("steps"), _culprit(judged)
    steps = steps if isinstance(steps, list) else []
    named = [step.get("operation") for step in steps if isinstance(step, Mapping)]
    others = sorted(
        (i for i in indices if isinstance(i, int)), key=lambda i: abs(i - (culprit or 0))
    )
    found = (i for i in (culprit, *named, *others) if isinstance(i, int) and 0 <= i < count)
    return list(dict.fromkeys(found))


def _culprit(judged: Mapping[str, Any]) -> int | None:
    """Return the operation that the explanation blames, or else the first that no order can place."""
    evidence = evidence_of(judged)
    index = evidence.get("culprit", evidence.get("operation"))
    return index if isinstance(index, int) else None


def _steps(judged: Mapping[str, Any]) -> dict[int, str]:
    steps, numbers = evidence_of(judged).get("steps"), dict[int, list[str]]()
    for number, step in enumerate(steps if isinstance(steps, list) else (), start=1):
        if isinstance(step, Mapping) and isinstance(index := step.get("operation"), int):
            numbers.setdefault(index, []).append(str(number))
    return {index: ",".join(each) for index, each in numbers.items()}


def _clients(history: History, selection: Selection) -> list[str]:
    """Return the client of each of the page's processes."""
    clients = {
        process if isinstance(process, int) else name_text(process): name_text(client)
        for process, client in clients_of(history).items()
    }
    return [clients[process] for process in selection.data["processes"]]


def table_block(title: str, values: Mapping[str, Any]) -> dict[str, Any]:
    """Return a table for the foot of the page. Nested mappings become dotted names."""
    rows = list(islice(_flat(values), _BLOCK_ROWS_MAX + 1))
    if len(rows) > _BLOCK_ROWS_MAX:
        rows[-1] = ("…", "The remaining fields are not shown.")
    return {"title": title, "rows": rows}


def _flat(values: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, str]]:
    for name, value in values.items():
        dotted = f"{prefix}{name_text(_SHOWN_AS.get(name, str(name)))}"
        if isinstance(value, Mapping) and value:
            yield from _flat(value, f"{dotted}.")
        else:
            yield dotted, OWN_MODEL if (name, value) == ("model", UNNAMED) else name_text(value)


def _remarks(judged: Mapping[str, Any], timeline: Timeline) -> list[Remark]:
    """Return the remarks of the result, and as notes those of the history that it lacks."""
    warnings, notes = judged.get("warnings", ()), [*judged.get("notes", ())]
    if "doubts" in judged and "findings" not in judged:  # a check also has hints in `warnings`
        notes += (
            *warnings,
            *(f"known failure: {each['text']}" for each in judged["known_failures"]),
        )
        warnings = [each["text"] for each in judged["doubts"]]
    notes += (*timeline.history.warnings, *doubts_about(timeline))
    reason = judged.get("reason") or ""
    return remarks_of(
        {
            **judged,
            "warnings": [each for each in warnings if each not in reason],
            "notes": [note for note in notes if note not in warnings],
        }
    )
