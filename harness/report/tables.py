"""Build the rows of the page's tables of events, fault coverage and log lines."""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from math import inf
from pathlib import Path
from typing import Any, Final

from gong.harness.diagnosis.logs import LOGS_MAX, LogRow, log_lines
from gong.harness.formatting.operations import label, process_name
from gong.harness.formatting.plurals import count_of
from gong.harness.formatting.text import name_text, visible
from gong.harness.report.coverage_table import COVERAGE_COLUMNS, coverage_row
from gong.harness.timeline.bands import Band, Faults
from gong.harness.timeline.coverage import Coverage
from gong.harness.timeline.faults import Fault
from gong.history import History, Operation
from gong.history.analysis import NS_PER_S, Outage
lazy from gong.harness.timeline.failovers import Failover

_FOLLOWING_MAX: Final = 10_000
"""The number of lines, of all logs together, that the page can show next to its timeline."""


def event_rows(faults: Faults, origin: float, *, has_times: bool) -> list[dict[str, Any]]:
    """Return the rows of the table of faults and events, sorted by time or else by position."""

    def length(span: float) -> str:
        return _seconds(span) if has_times else count_of(round(span), "step")

    def lasted(band: Band) -> str:
        return "to the end" if band.end is None else length(band.end - band.start)

    def line(start: int, what: str, target: str, lasted: str, detail: str) -> dict[str, Any]:
        return {
            "offset": round(start - origin), "at": length(start - origin),
            "what": name_text(what), "target": target, "lasted": lasted, "detail": detail,
        }  # fmt: skip

    found = [line(b.start, b.label, b.target, lasted(b), b.detail) for b in faults.bands]
    found += [line(m.time, m.f, m.target, "", m.remark) for m in faults.marks]
    found += [line(each.time, "leads", each.name, "", each.detail) for each in faults.leaders]
    return sorted(found, key=lambda each: int(each["offset"]))


def lost_rows(evidence: Mapping[str, Any], history: History, origin: float) -> list[dict[str, Any]]:
    """Return a row for each of the lost writes that a counterexample lists."""
    rows = []
    for each in listed if isinstance(listed := evidence.get("lost_writes"), list) else ():
        index = each.get("operation") if isinstance(each, Mapping) else None
        if isinstance(index, int) and 0 <= index < len(history.operations):
            write = history.operations[index]
            acknowledged = (write.return_time or write.call_time) - origin
            rows.append(
                {
                    "index": index,
                    "request": label(write),
                    "process": process_name(write),
                    "key": "" if each.get("key") is None else name_text(each["key"]),
                    "node": "" if write.node is None else name_text(write.node),
                    "line": write.line or "",
                    "at": _seconds(acknowledged) if history.has_times else "",
                }
            )
    return rows


def coverage_rows(
    covered: Sequence[Coverage],
    first_call: int,
    outages: Sequence[Outage] = (),
    failovers: Sequence[Failover] = (),
) -> list[dict[str, Any]]:
    """Return a row for each fault. `first_call` is the page's time of the first call."""
    rows, services_s = [], {f.number: f.first_write_s for f in failovers if f.shard is None}
    for number, fault in enumerate(covered):
        offset = first_call + round(fault.start_s * NS_PER_S)
        cells = coverage_row(asdict(fault) | {"start_s": offset / NS_PER_S})
        named = dict(zip(COVERAGE_COLUMNS, cells, strict=True))
        named["unavailable"] = f"{services_s.get(number) or outage_during([fault], outages):.1f} s"
        rows.append({"offset": offset, "cells": named, "moment": fault.moment})
    return rows


def outage_during(faults: Sequence[Coverage], outages: Sequence[Outage]) -> float:
    """Return the seconds of outage while any of these faults lasted. Both are sorted by time."""
    total, reached = 0.0, -inf
    for fault in faults:
        start = max(fault.start_s, reached)
        reached = max(reached, inf if fault.seconds is None else fault.start_s + fault.seconds)
        first = bisect_right(outages, start, key=lambda outage: outage.end_s)
        end = bisect_right(outages, reached, key=lambda outage: outage.begin_s)
        total += sum(min(o.end_s, reached) - max(o.begin_s, start) for o in outages[first:end])
    return total


def log_rows(
    directories: Sequence[Path],
    steps: Sequence[Operation],
    faults: Sequence[Fault],
    *,
    origin: float | None,
    end: float,
    moments: Sequence[float] = (),
) -> list[LogRow]:
    """Merge the log lines around the operations `steps` with those operations and the faults.

    The first of `steps` is the violating operation. Without steps, the lines are those around `end`.
    If it is known at which `moments` the damage was done, the lines are those around them, and the
    page scrolls to the first. Without an `origin`, the times count from the first row.
    """
    times_of_steps = [t for o in steps for t in (o.call_time, o.return_time) if t is not None]
    lines = log_lines(directories, moments or times_of_steps or [end], {o.node for o in steps})
    timed: list[tuple[float, str, str, str]] = [
        (
            inf if line.time is None else line.time,
            line.log,
            line.text,
            "gap" if line.follows_gap else "",
        )
        for line in lines
    ]
    if times := [line.time for line in lines if line.time is not None]:
        shown: list[float] = [*times, *moments, *times_of_steps]
        first, last = min(shown), max(shown)
        for o in steps:
            node = "" if o.node is None else f" at {name_text(o.node)}"
            style = "step culprit" if o is steps[0] else "step"
            timed.append((o.call_time, process_name(o), f"#{o.index} {label(o)}{node}", style))
        timed += [
            (time, "fault", visible(f"{fault} {verb}"), "fault")
            for fault in faults
            for time, verb in ((fault.start, "starts"), (fault.end, "ends"))
            if first <= time <= last
        ]
    timed.sort(key=lambda row: row[0])
    if origin is None:
        origin = min((time for time, *_ in timed), default=0)
    opening = (
        min(timed, key=lambda row: abs(row[0] - moments[0]), default=None) if moments else None
    )
    return [
        LogRow(
            at="" if time == inf else _seconds(time - origin),
            source=source,
            text=text,
            style=f"{style} opening".strip() if (time, source, text, style) == opening else style,
        )
        for time, source, text, style in timed
    ]


def log_data(directories: Sequence[Path], moments: Sequence[float], origin: float) -> list[Any]:
    """Return the lines for `static/panels.js`: the time, the log, the text, and whether a gap precedes it."""
    logs = sum(min(len([*each.glob("*.log")]), LOGS_MAX) for each in directories)
    lines = log_lines(directories, moments, most=_FOLLOWING_MAX // logs) if logs else []
    timed = [
        (round(line.time - origin), line.log, line.text, int(line.follows_gap))
        for line in lines
        if line.time is not None
    ]
    return sorted(timed, key=lambda line: line[0])


def _seconds(nanoseconds: float) -> str:
    return f"{nanoseconds / NS_PER_S:.3f} s"
