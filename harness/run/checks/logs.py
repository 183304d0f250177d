"""Scan the logs of a run, and recognize the crashes that a fault explains."""

import re
from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from math import inf
from pathlib import Path

from gong.findings import Finding, Kind, Level
from gong.harness.cluster.crash_signs import SANITIZER, TRACEBACK
from gong.harness.cluster.log_findings import OF_COMMANDS, Circumstances, LogFinding, scan_logs
from gong.harness.cluster.roles import MIGRATE
from gong.harness.files.log_times import read_arrivals
from gong.harness.formatting.plurals import times
from gong.harness.run.checks.findings import EndedRun, findings
from gong.harness.run.declarations import declarations_in, patterns_in
from gong.harness.timeline.faults import Fault


def check_logs(run: EndedRun) -> Iterator[Finding]:
    """No log may match a pattern of the adapter, or report a crash or a dead thread."""
    observed = run.observed
    logged = log_findings(
        run.directory.path / "logs",
        run.timeline.faults,
        run.log_patterns,
        known=run.options.known_failures,
        final_sizes=observed.ends.final_log_sizes,
        errors_spread=run.topology.errors_spread,
    )
    for found in sorted(logged, key=lambda each: not each.fails):
        quotes = {found.log: "\n    ".join(found.quote)}
        if found.fails:
            kind, pattern = Kind.LOG_PATTERN, found.pattern
            yield Finding(
                Level.FAILURE, f"log pattern: {found}", kind=kind, subject=pattern, quotes=quotes
            )
        elif found.log.endswith(OF_COMMANDS):
            continue
        elif found.during:
            if not run.topology.errors_spread:
                yield Finding(Level.NOTE, str(found), kind=Kind.ERROR_IN_FAULT)
        elif _is_quoted(found, run):
            continue
        elif found.is_dead_thread or found.is_crash:
            kind = Kind.SANITIZER if found.what == SANITIZER else Kind.CRASH
            kind = Kind.DEAD_THREAD if found.is_dead_thread else kind
            text = f"{kind}: {found}"
            yield Finding(Level.FAILURE, text, kind=kind, subject=found.exception, quotes=quotes)
        elif found.is_doubtful:
            text = (
                f"a thread died of an error that may be a bug, or an effect of a fault: {found}\n"
                "    If the program expects that error, let it catch it."
            )
            kind, subject = Kind.UNEXPLAINED_ERROR, found.exception
            yield Finding(Level.SUSPECT, text, kind=kind, subject=subject, quotes=quotes)
        else:  # the server may have handled the error
            text = (
                f"{found}{_after_first_fault(found, logged) if run.topology.errors_spread else ''}"
            )
            yield Finding(Level.NOTE, text, kind=Kind.LOGGED_ERROR, subject=found.exception)
    if run.topology.errors_spread:
        summary = _during_faults(
            [e for e in logged if e.during and not e.log.endswith(OF_COMMANDS)]
        )
        yield from findings(Level.NOTE, [summary], kind=Kind.ERROR_IN_FAULT)


def _is_quoted(found: LogFinding, run: EndedRun) -> bool:
    """Return whether the result already shows these lines, as the last words of a server."""
    observed = run.observed
    problem = None if run.is_violated else observed.problem
    if problem and found.log == f"{MIGRATE}.log" and not run.history.operations:
        return True
    quoted = observed.ends.last_words.lines.get(found.log, set())
    is_shown = problem or observed.healing.stuck or observed.ends.unexpected_ends
    return bool(is_shown) and quoted.issuperset(filter(None, map(str.strip, found.quote[:3])))


def _after_first_fault(found: LogFinding, logged: Sequence[LogFinding]) -> str:
    """The count of a stack's finding ends at the first fault, which may explain any later error."""
    later = sum(e.count for e in logged if e.during and (e.log, e.what) == (found.log, found.what))
    return f"\n    The log has {later:,} more after the first fault." if later else ""


def _during_faults(logged: Sequence[LogFinding]) -> str:
    """Sum up the logs of a stack, whose services fail in many ways when another one is down."""
    if not logged:
        return ""
    lines = [f"{each.log}, line {each.line:,}: {_gist(each)}" for each in logged]
    return "\n    ".join(("The logs have errors, which faults often cause:", *lines))


def _gist(found: LogFinding) -> str:
    often = f" ({times(found.count)})" if found.count > 1 else ""
    line = found.quote[-1].strip() if found.what == TRACEBACK and found.quote else found.what
    return f"{line:.100}{often}"


def log_findings(
    logs: Path,
    faults: Sequence[Fault],
    patterns: Sequence[str],
    *,
    known: Sequence[str] = (),
    final_sizes: Mapping[str, int] | None = None,
    errors_spread: bool = False,
) -> list[LogFinding]:
    """Return what the logs in this directory show, given the faults of the run.

    A dead thread or a crash does not count if its report matches a pattern in `known`, or if gong was stopping its server.
    If `errors_spread`, a fault may cause errors in any node and much later, but none before it.
    It then excuses no bug, and leaves a thread that died of an unknown error in doubt.
    """
    accepted = patterns_in(known)
    excusing = [fault for fault in faults if fault.excuses_crashes and fault.has_effect]
    stopping = [fault for fault in faults if fault.declared.stops_gradually]
    first = faults[0] if faults and errors_spread else None
    arrivals = read_arrivals(logs) if excusing or stopping or first else {}

    def time_of(log: Path, offset: int) -> float:
        sizes = arrivals.get(log.name, [])
        index = bisect_right(sizes, offset, key=lambda arrival: arrival.size)
        return sizes[index].time if index < len(sizes) else inf

    def active(faults: Sequence[Fault], log: Path, offset: int) -> str | None:
        time = time_of(log, offset)
        for fault in faults if time < inf else ():
            is_target = log.stem in (node.replace(" ", "-") for node in fault.nodes)
            if is_target and fault.start <= time <= fault.end:
                return fault.name
        return None

    def earlier_fault(log: Path, offset: int) -> str | None:
        return first.name if first and time_of(log, offset) >= first.start else None

    def counts(log: Path, offset: int, report: str) -> bool:
        is_stopping = offset >= (final_sizes or {}).get(log.name, inf)
        is_known = any(re.search(each, report) for each in accepted)
        return not (is_stopping or active(stopping, log, offset) or is_known)

    apart = [each.pattern for each in declarations_in(known) if each.pattern]
    circumstances = Circumstances(
        excuse=partial(active, excusing), earlier_fault=earlier_fault, counts=counts
    )
    return scan_logs(logs, patterns, circumstances, apart=apart)
