"""Scan the logs of a run, and recognize the crashes that a fault explains."""

import re
from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from math import inf
from pathlib import Path

from gong.harness.cluster.crash_signs import TRACEBACK
from gong.harness.cluster.log_findings import LogFinding, scan_logs
from gong.harness.log_times import read_arrivals
from gong.harness.plurals import times
from gong.harness.report.coverage import Fault, faults_of
from gong.harness.report.declared import GRADUAL_STOPS
from gong.harness.run.checks.findings import EndedRun, Finding, Level, findings
from gong.history import History


def check_logs(run: EndedRun) -> Iterator[Finding]:
    """No log may match a pattern of the adapter, and in a search no thread may die.

    Other signs of a crash are warnings.
    """
    observed = run.observed
    logged = log_findings(
        run.directory.path / "logs",
        run.history,
        observed.log_patterns,
        known=run.options.known_failure,
        final_sizes=observed.final_log_sizes,
    )
    matches = [f"log pattern: {found}" for found in logged if found.fails]
    yield from findings(Level.FAILURE, matches)
    problem = None if run.is_violated else observed.problem
    shown = [*filter(None, (problem, observed.stuck)), *observed.unexpected_ends, *matches]
    if "roles" in run.history.header and run.coverage:
        yield from findings(
            Level.NOTE, [_during_faults([each for each in logged if not each.fails])]
        )
        return
    for found in logged:
        is_quoted = any(
            all(part in text for part in (found.log, *found.quote[:3])) for text in shown
        )
        if found.during:
            yield Finding(Level.NOTE, str(found))
        elif found.fails or is_quoted:
            continue
        elif found.is_dead_thread and run.options.vary:
            yield Finding(Level.FAILURE, f"dead thread: {found}")
        else:
            yield Finding(Level.WARNING, str(found))


def _during_faults(logged: Sequence[LogFinding]) -> str:
    """Sum up the logs of a stack, whose services fail in many ways when another one is down."""
    lines = [f"{each.log}, line {each.line:,}: {_gist(each)}" for each in logged]
    return "\n    ".join(("The logs have errors, which faults often cause:", *lines)) * bool(lines)


def _gist(found: LogFinding) -> str:
    often = f" ({times(found.count)})" * (found.count > 1)
    line = found.quote[-1].strip() if found.what == TRACEBACK and found.quote else found.what
    return f"{line:.100}{often}"


def log_findings(
    logs: Path,
    history: History,
    patterns: Sequence[str],
    *,
    known: str | None = None,
    final_sizes: Mapping[str, int] | None = None,
) -> list[LogFinding]:
    """Return what the logs in this directory show, given the faults of the run's history.

    A dead thread does not count if its report matches `known`, or if gong was stopping its server.
    """
    faults = faults_of(history)
    excusing = [fault for fault in faults if fault.declared.excuses_crashes]
    stopping = [fault for fault in faults if fault.name.partition("@")[0] in GRADUAL_STOPS]
    arrivals = read_arrivals(logs) if excusing or stopping else {}

    def active(faults: Sequence[Fault], log: Path, offset: int) -> str | None:
        sizes = arrivals.get(log.name, [])
        index = bisect_right(sizes, offset, key=lambda arrival: arrival.size)
        if index < len(sizes):
            for fault in faults:
                is_target = log.stem in (node.replace(" ", "-") for node in fault.nodes)
                if is_target and fault.start <= sizes[index].time <= fault.end:
                    return fault.name
        return None

    def counts(log: Path, offset: int, report: str) -> bool:
        is_stopping = offset >= (final_sizes or {}).get(log.name, inf)
        return not (
            is_stopping or active(stopping, log, offset) or (known and re.search(known, report))
        )

    return scan_logs(logs, patterns, partial(active, excusing), counts)
