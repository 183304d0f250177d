"""Show the progress of a run on stderr, and format its final summary."""

import errno
import shutil
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from itertools import starmap, zip_longest
from math import ceil
from textwrap import fill, indent
from typing import Final, get_args

import trio
from rich.console import Console
from rich.live import Live
from rich.text import Text

from gong.bugs import surviving
from gong.findings import Kind
from gong.harness.concurrency.interrupts import discard_lost_output
from gong.harness.formatting.plurals import count_of, times
from gong.harness.formatting.terminal import echo, first_that_fits, without_escape_codes
from gong.harness.formatting.text import short_id, visible, visible_lines
from gong.harness.report.coverage_table import COVERAGE_COLUMNS, columns_for, coverage_row
from gong.harness.report.remarks import remarks_of
from gong.harness.report.shard_table import shard_rows
from gong.harness.run.observations import Progress
from gong.harness.run.result import VIOLATED, Latency, RunResult, Searched
from gong.harness.run.round_lines import about_rounds
from gong.harness.run.untested import ruled_out_line, untested_line
from gong.harness.stats.failovers import BRIEF_ROWS, failover_table, tally_of
from gong.harness.stats.table import table_lines
from gong.harness.timeline.client_errors import ErrorGroup
from gong.harness.timeline.coverage import Coverage
from gong.harness.timeline.fault_context import with_fewer_faults
from gong.harness.workloads.effects import EffectGuarantee

REFRESH_S: Final = 0.25
LINE_EVERY_S: Final = 5.0
"""The interval between progress lines when stderr is not a terminal."""
FAULTS_LISTED_MAX: Final = 30
ERRORS_LISTED_MAX: Final = 8
MESSAGE_MAX: Final = 120
"""The summary shortens longer lists and messages. The JSON and the report have more."""
_KINDS_MAX: Final = 5
_SHARDS_SHOWN: Final = 6
_COLUMNS_MIN, _ROWS_MIN = 80, 24
_REQUEST_MIN, _REPLY_MIN = 24, 15
_UNTESTED: Final = "not tested"
_TABLE: Final = "table"
"""The label of a line that has no room for one."""
_REUSED: Final = {
    "migrations": "the dependencies' files with their migrations, which runs share",
    "set-up": "the files of a whole set-up; what it left only in memory is lost",
    "initial-data": "the files of a newly installed server, which runs share",
}
_PROSE: Final = (
    *("system", "differences", "reused", "known", "faults", _UNTESTED),
    *("remaining", "ruled out", "this machine"),
)
"""The labels of the rows that may be broken between words. Paths and commands stay whole."""


async def show_progress(progress: Progress) -> None:
    """Show `progress` until cancelled, with the notes of the streaming checker."""
    await show_line(
        lambda: progress_line(progress, trio.current_time()),
        phase=lambda: progress.phase,
        notes=progress.streaming.notes,
    )


async def show_line(
    line: Callable[[], str], *, phase: Callable[[], str] = str, notes: Sequence[str] = ()
) -> None:
    """Until cancelled, update a line on a terminal, or else print it now and then.

    It is also printed when the phase changes. Notes are printed as they are appended.
    """
    console, shown = Console(stderr=True), 0
    try:
        if console.is_terminal:
            with Live(console=console, auto_refresh=False, transient=True) as live:
                while True:
                    for note in notes[shown:]:
                        console.print(Text(f"note: {visible(note)}"))
                    shown = len(notes)
                    live.update(Text(line(), no_wrap=True, overflow="ellipsis"), refresh=True)
                    await trio.sleep(REFRESH_S)
        while True:
            for note in notes[shown:]:
                echo(f"note: {visible(note)}", err=True)
            shown = len(notes)
            echo(line(), err=True)
            printed = phase()
            with trio.move_on_after(LINE_EVERY_S):
                while phase() == printed:  # noqa: ASYNC110 - the runner only sets an attribute
                    await trio.sleep(REFRESH_S)
    except OSError as error:
        if error.errno != errno.EIO:
            raise
        discard_lost_output()  # the terminal has closed; SIGHUP decides whether the run ends


@contextmanager
def showing_phase(phase: str) -> Iterator[None]:
    """Show the name of a phase that runs outside the event loop, such as the check."""
    console = Console(stderr=True)
    if console.is_terminal:
        with Live(Text(f"{phase} …"), console=console, auto_refresh=False, transient=True):
            yield
    else:
        echo(f"{phase} …", err=True)
        yield


def progress_line(progress: Progress, now: float) -> str:
    """Format the elapsed time, the phase, the counts of operations and faults, and the leader."""
    if not progress.started_at:
        waiting = progress.waits_for and f": waiting for {progress.waits_for}"
        return first_that_fits([f"{progress.phase}{waiting} …"])
    counts = (
        f"{now - progress.started_at:6.1f} s  {progress.phase}  {progress.ok:,} ok  "
        f"{progress.failed:,} failed  {progress.unknown:,} unknown"
    )
    faults = progress.fault_stats.faults
    kinds = "".join(f"  {name} {count}" for name, count in faults.items())
    total = f"  {count_of(sum(faults.values()), 'fault')}" if faults else ""
    leader = f"  leader: {progress.leader}" if progress.leader else ""
    ballot = f", ballot {progress.ballot}" if progress.ballot else ""
    if progress.waits_for and progress.phase == "loading":
        waiting = f"  waiting for {progress.waits_for}"
        short = f"{now - progress.started_at:6.1f} s  {progress.ok:,} ok{total}{waiting}"
        return first_that_fits([counts + kinds + waiting, short])
    endings = kinds + leader + ballot, total + leader, total
    return first_that_fits([counts + ending for ending in endings])


@dataclass(frozen=True, slots=True, kw_only=True)
class _Detail:
    """How much a summary has of the parts that it can do without."""

    is_verbose: bool = False
    faults: int | None = None
    """The number of faults that an explanation lists, if that is to be shortened."""
    notes: int = 3
    errors: int = 3
    has_figures: bool = True
    has_steps: bool = True
    has_reasoning: bool = True
    """Whether an explanation keeps its numbered steps, and the text after them, next to a story."""


_VERBOSE: Final = _Detail(is_verbose=True, errors=ERRORS_LISTED_MAX)
_DETAILS: Final = (
    _Detail(),
    _Detail(faults=3, errors=1, has_figures=False),
    _Detail(faults=2, notes=1, errors=0, has_figures=False, has_steps=False),
    _Detail(faults=1, notes=0, errors=0, has_figures=False, has_reasoning=False),
)
"""A terminal gets the first of these at which the verdict does not scroll off the screen."""


def summary(result: RunResult, *, is_verbose: bool = False) -> str:
    """Summarize a run: the verdict, its explanation, what it rests on and the next command.

    With `is_verbose`, it also has all remarks and figures, a row for each fault, and the errors.
    """
    with surviving("summarize the run"):
        if is_verbose:
            return _summary(result, _VERBOSE)
        if not sys.stdout.isatty() or result.outcome == "passed" or result.run is None:
            return _summary(result, _DETAILS[0])
        texts = [_summary(result, detail) for detail in _DETAILS]
        return next(filter(_fits_screen, texts), texts[-1])
    parts = result.reason, result.counterexample and result.counterexample.explanation, result.run  # type: ignore[unreachable]
    return without_escape_codes("\n".join(filter(None, (result.outcome.upper(), *parts))))


def _fits_screen(text: str) -> bool:
    """Return whether the terminal shows all of a text, followed by the prompt."""
    columns, rows = shutil.get_terminal_size()
    needed = sum(max(1, ceil(len(line) / columns)) for line in text.split("\n"))
    return needed < max(rows, _ROWS_MIN)


def _summary(result: RunResult, detail: _Detail) -> str:
    errors = detail.errors if detail.is_verbose or result.reason else 0
    paragraphs = [
        _wrapped([indent(visible_lines(result.answer), "  ")] if result.answer else []),
        _wrapped(_explanation(result, detail)),
        _logged(result.logged if detail.is_verbose else result.logged[: max(detail.notes, 1)]),
        _wrapped(_remarks(result, detail)),
        _coverage(result.coverage if detail.is_verbose else ()),
        _errors(result.errors, result.tracebacks, errors),
        _labelled([*_fingerprint(result), *_ending(result, detail), *_next(result)]),
    ]
    body = "\n\n".join("\n".join(each) for each in paragraphs if each)
    return without_escape_codes("\n".join((*_wrapped([headline(result)]), body)))


def _wrapped(texts: list[str], *, hanging: int = 2) -> list[str]:
    """On a terminal, break long lines between words. Elsewhere they stay whole, for searches."""
    if not sys.stdout.isatty():
        return texts
    return [
        fill(
            line,
            shutil.get_terminal_size().columns,
            subsequent_indent=" " * (len(line) - len(line.lstrip()) + hanging),
            break_long_words=False,
            break_on_hyphens=False,
        )
        for text in texts
        for line in text.split("\n")
    ]


def _explanation(result: RunResult, detail: _Detail) -> list[str]:
    story, texts = result.details.get("story", ()), []
    if result.counterexample:
        lines = result.counterexample.explanation.split("\n")
        end = len(lines) - result.layout.fault_lines
        texts = lines[:end]
        # The list of faults adds little to a story that has one.
        if detail.is_verbose or not result.layout.story_has_fault:
            texts += _shortened(lines[end:], detail)
    if story and not detail.has_reasoning:
        texts = texts[:1]
    elif story and not detail.has_steps:
        steps = result.counterexample.steps if result.counterexample else []
        endings = tuple(step["text"] for step in steps)
        texts = [line for line in texts if not line.endswith(endings)]
    if result.cause:
        texts[1:1] = _shortened(visible_lines(result.cause).split("\n"), detail)
    omitted = () if detail.is_verbose else result.layout.routine
    texts += (line for index, line in enumerate(result.summary) if index not in omitted)
    rows = zip_longest(story, result.layout.story_columns, fillvalue=())
    return [indent(each, "  ") for each in (*texts, *starmap(_fitted, rows))]


def _logged(errors: Sequence[str]) -> list[str]:
    lines = [f"    {visible(each)}" for each in errors]
    return ["  The servers logged these errors:", *lines] if lines else []


def _shortened(faults: list[str], detail: _Detail) -> list[str]:
    return with_fewer_faults(faults, detail.faults) if detail.faults else faults


def _fitted(line: str, columns: Sequence[int]) -> str:
    """On a terminal, keep an event of a story on one row. Its ID is usually at the end of the request."""
    width = max(shutil.get_terminal_size().columns, _COLUMNS_MIN) - 2
    if len(line) <= width or not (sys.stdout.isatty() and columns):
        return line
    text_at, reply_at = columns
    head, text, reply = line[:text_at], line[text_at:reply_at], line[reply_at:]
    if len(reply) > (room := max(width - len(head + text), _REPLY_MIN)):
        reply = f"{reply[: room - 1]}…"
    if len(text) > (room := max(width - len(head + reply), _REQUEST_MIN)):
        end = room // 3
        text = f"{text[: room - end - 1]}…{text[-end:]}"
    return head + text + reply


def _remarks(result: RunResult, detail: _Detail) -> list[str]:
    """What a run did not test limits a pass, but is of no use in understanding a failure."""
    remarks = remarks_of(result.as_json(), is_brief=True)
    if detail.is_verbose:
        return [f"  {remark}" for remark in remarks]
    accepted = [each.text for each in result.known_failures]  # they have a row of their own
    prominent = [
        visible_lines(each.message)
        for each in result.findings
        if each.is_prominent and not any(text and text in each.text for text in accepted)
    ]
    if result.outcome == "passed":
        return [f"  note: {each}" for each in dict.fromkeys(prominent)]
    limits = {visible_lines(f.text) for f in result.findings if f.kind == Kind.COVERAGE}
    if result.layout.story_has_fault:  # the story has the logged errors that concern the request
        errors = (f for f in result.findings if f.kind == Kind.ERROR_IN_FAULT)
        limits |= {visible_lines(f.text) for f in errors}
    if result.outcome == "failed":
        remarks = [r for r in remarks if r.label != "not tested" and r.text not in limits]
    notes = [r for r in remarks if r.label == "note" and r.text not in {*limits, *prominent}]
    hidden = notes[: max(len(notes) - detail.notes, 0)]
    lines = [f"  {remark}" for remark in remarks if remark not in hidden]
    if hidden:
        lines.append(f"  The report has {count_of(len(hidden), 'more note')}.")
    return lines


def _fingerprint(result: RunResult) -> Iterator[tuple[str, str]]:
    """Describe the failure, if that adds something to its explanation."""
    if (found := result.fingerprint) and (found.cause or found.signature.needs is not None):
        yield "failure", visible(str(found))


def _next(result: RunResult) -> list[tuple[str, str]]:
    return [("next", result.next)] if result.next else []


def _ending(result: RunResult, detail: _Detail) -> Iterator[tuple[str, str]]:
    search, is_verbose = result.search, detail.is_verbose
    if result.tested and (is_verbose or result.outcome == "passed"):
        yield "system", visible(result.tested)
    if result.differences and result.outcome == "passed":
        yield "differences", visible("; ".join(result.differences))
    if reused := [each for each in (result.reused, *result.cached) if each]:
        yield "reused", visible("; ".join(_REUSED.get(each, each) for each in reused))
    # After a search, the story takes the place of the figures of its run.
    has_figures = is_verbose or (
        detail.has_figures and not (search and result.layout.story_has_fault)
    )
    if has_figures and (result.run is not None or not search):
        yield from _figures(result, is_verbose=is_verbose)
    elif not search:
        yield from _about_repeating(result)
    if search:
        yield from _about_search(result, search, is_verbose=is_verbose, has_figures=has_figures)
    # Several nodes may have the same failure.
    for known in {(str(each), each.run): each for each in result.known_failures}.values():
        runs = f", in {count_of(known.runs, 'run')}" if search else ""
        yield "known", visible(f"{known}{runs}")
        if known.run:
            yield "", known.run
    if result.outcome == "passed" and not is_verbose:
        yield _UNTESTED, f"{visible(untested_line(result))} (see --verbose)"
    if search and search.page and (is_verbose or result.outcome != "failed"):
        yield "coverage", search.page
    if search and result.run is None:
        return
    yield "report", f"{result.run}/report.html"
    if result.replay and result.outcome != "passed":
        yield "replay", result.replay


def _about_search(
    result: RunResult, search: Searched, *, is_verbose: bool, has_figures: bool
) -> Iterator[tuple[str, str]]:
    yield "search", _extent(search)
    if search.earlier_runs and result.outcome != "failed":
        yield "continues", f"a record of {count_of(search.earlier_runs, 'earlier run')}"
    if any(search.cpu_s.values()) and (is_verbose or result.outcome == "undecided"):
        yield "CPU time", _shares(search.cpu_s)
    if result.run is None:
        yield from _totals(result, search, is_verbose=is_verbose)
    elif search.runs > 1 and search.operations and has_figures:
        yield "all runs", _in_all(search)
    if is_verbose or result.outcome != "failed":
        yield from about_rounds(search, is_verbose=is_verbose)
    if search.ruled_out and (is_verbose or result.outcome != "failed"):
        yield "ruled out", ruled_out_line(search.ruled_out, is_whole=is_verbose)
    if is_verbose or result.outcome != "failed":
        for what, why in search.machine_limits.items():
            yield "this machine", visible(f"cannot test {what}: {why}")
    yield from _failures(search)


def _failures(search: Searched) -> Iterator[tuple[str, str]]:
    """List the kinds of failure, unless only the run that the summary describes has failed."""
    is_listed = sum(each.runs for each in search.failures) > 1
    for number, each in enumerate(search.failures, start=1):
        if is_listed:
            kind = visible(": ".join(filter(None, (each.anomaly, each.subject))))
            cause = f" ({visible(each.cause)})" if each.cause else ""
            yield f"failure {number}", f"{kind}{cause}, in {count_of(each.runs, 'run')}"
            yield "", each.run
        if each.file:
            yield "" if is_listed else "stored", each.file


def _extent(search: Searched) -> str:
    undecided = f" ({search.undecided:,} undecided)" if search.undecided else ""
    unfinished = (
        f"; {search.unfinished:,} more had not finished when the search ended"
        if search.unfinished
        else ""
    )
    return (
        f"{count_of(search.runs, 'run')}{undecided} in {search.seconds:,.0f} s, "
        f"starting with seed {search.first_seed}{unfinished}"
    )


def _shares(cpu_s: dict[str, float]) -> str:
    total_s = sum(cpu_s.values())
    shares = ", ".join(f"{part} {seconds / total_s:.0%}" for part, seconds in cpu_s.items())
    return f"{total_s:,.1f} s: {shares}"


def _in_all(search: Searched) -> str:
    """Say what it took to find the run that decided a search."""
    virtual = f" in {search.virtual_seconds:,.0f} virtual seconds" if search.virtual_seconds else ""
    operations = count_of(search.operations, "operation")
    return f"{operations} and {count_of(search.faults, 'fault')}{virtual}"


def _totals(result: RunResult, search: Searched, *, is_verbose: bool) -> Iterator[tuple[str, str]]:
    """Say what a search has covered without finding a failure."""
    if search.virtual_seconds:
        yield "virtual time", f"{search.virtual_seconds:,.0f} s"
    yield "operations", _operations(result)
    if result.faults:
        steps = ""
        if search.injections > search.faults:
            steps = f"; they consisted of {search.injections:,} kills, cuts and other actions"
        yield "faults", _faults(result, is_verbose=is_verbose) + steps
    if changes := result.leader_changes:
        yield "leader", f"changed {times(changes)}"
    elif search.saw_leader:
        yield "leader", "no change was observed"
    if search.points_tried and is_verbose:
        yield "aimed at", count_of(search.points_tried, "distinct point")
    if total := len(result.satisfied) + len(result.unsatisfied):
        yield "assertions", f"{len(result.satisfied):,} of {total:,} were satisfied at least once"
        yield from (("", f"never satisfied: {visible(each)}") for each in result.unsatisfied)


def _operations(result: RunResult) -> str:
    outcomes = f"{result.ok:,} ok, {result.fail:,} failed, {result.info:,} unknown"
    return f"{result.operations:,} ({outcomes})"


def _labelled(figures: Iterable[tuple[str, str]]) -> list[str]:
    lines = []
    for label, text in figures:
        line = f"  {text}".rstrip() if label == _TABLE else f"  {label:<12} {text}"
        lines += _wrapped([line], hanging=len(line) - len(text) - 2) if label in _PROSE else [line]
    return lines


def _faults(result: RunResult, *, is_verbose: bool) -> str:
    """Count the faults of each kind. In a long list, the targets of a kind count together."""
    counts = Counter[str]()
    for name, count in result.faults.items():
        is_short = is_verbose or len(result.faults) <= _KINDS_MAX or "@" in name
        counts[name if is_short else name.partition(":")[0]] += count
    effects = {
        name: f" (affected {result.affects.get(name, 'activity')} {times(count)})"
        for name, count in result.effects.items()
        if is_verbose or not count
    }
    return ", ".join(f"{name} {count:,}{effects.get(name, '')}" for name, count in counts.items())


def _figures(result: RunResult, *, is_verbose: bool) -> Iterator[tuple[str, str]]:
    if result.program:
        yield "program", result.program
    if result.images:
        yield (
            "images",
            ", ".join(f"{name} ({short_id(each)})" for name, each in result.images.items()),
        )
    retries = f", {count_of(result.retries, 'retry', 'retries')}" if is_verbose else ""
    yield "operations", _operations(result) + retries
    if result.faults:
        changes, faults = result.leader_changes, _faults(result, is_verbose=is_verbose)
        if changes:
            faults += f"; the leader changed {times(changes)}"
        yield "faults", faults
        yield from _shards(result, is_verbose=is_verbose)
    if is_verbose:
        yield from _measurements(result)
    yield from _about_repeating(result)
    if is_verbose or not result.counterexample:
        yield from result.system_figures.items()


def _shards(result: RunResult, *, is_verbose: bool) -> Iterator[tuple[str, str]]:
    if result.failovers and (is_verbose or not result.counterexample):
        yield "failovers", tally_of(result.failovers)
        table = failover_table(result.failovers, None if is_verbose else BRIEF_ROWS)
        width = (
            max(shutil.get_terminal_size().columns, _COLUMNS_MIN)
            if sys.stdout.isatty()
            else sys.maxsize
        )
        _title, *lines = table_lines(table, width - 2)
        yield from ((_TABLE, line) for line in lines)
    rows = shard_rows(result.shards)
    shown = rows if is_verbose else rows[:_SHARDS_SHOWN]
    for row in shown:
        outage = row["longest outage"] and f"longest outage of {row['longest outage']}"
        parts = (row["leaders"] and f"led by {row['leaders']}", outage)
        yield f"shard {row['shard']}", "; ".join(filter(None, parts))
    if len(rows) > len(shown):
        yield "", f"the report has {count_of(len(rows) - len(shown), 'more shard')}"


def _about_repeating(result: RunResult) -> Iterator[tuple[str, str]]:
    """Say how a replay compares, and where a run that was stopped has left its data."""
    if virtual := result.virtual_time:
        replay = f"; {virtual.comparison}" if virtual.comparison else ""
        yield "virtual time", f"{virtual.seconds:.1f} s, digest {virtual.digest}{replay}"
    if result.fail_fast and result.fail_fast.alarm:
        data = result.fail_fast.data
        where = f"the data is in {data}" if data else "data on hosts is kept only during --keep"
        yield "stopped", f"at the first alarm; {where}"
        yield from _in_place(result)


def _measurements(result: RunResult) -> Iterator[tuple[str, str]]:
    yield "throughput", f"{result.throughput:,.0f} per second for {result.seconds:.1f} s"
    ms = result.latency_ms or Latency()
    yield "latency", f"p50 {ms.p50:.1f} ms, p99 {ms.p99:.1f} ms, max {ms.max:.{ms.max < 10:d}f} ms"
    if result.kills:
        fewest = min(kill.in_flight for kill in result.kills)
        yield "each kill", f"hit {fewest} or more operations in flight"
    longest = f"longest outage {result.longest_unavailable_s:.1f} s"
    if round(result.longest_possible_s, 1) > round(result.longest_unavailable_s, 1):
        longest += f", possibly {result.longest_possible_s:.1f} s"
    outages = f"{result.unavailable_s:.1f} s in total, {longest}"
    if result.faults and result.served_share:
        outages += f"; served for {result.served_share:.0%} of the load"
    yield "unavailable", outages
    healing = f"healing and final reads {result.healing_s:.1f} s"
    yield "phases", f"load {result.seconds:.1f} s, {healing}, checking {result.checking_s:.1f} s"


def kept_cluster(result: RunResult) -> str:
    """Describe the cluster that `--keep` leaves running."""
    lines = ["", "The cluster is still up. Press Ctrl-C to stop it."]
    for node in result.details["nodes"]:
        processes = ", ".join(map(str, node["processes"]))
        lines += ["", f"  {node['name']:<12} {node['address'] or 'is not managed by gong'}"]
        if node["data"]:
            lines += [f"    processes  {processes or 'none on this machine'}"]
            lines += [f"    data       {node['data']}", f"    log        {node['log']}"]
    return "\n".join([*lines, "", *_labelled(_in_place(result))])


def _in_place(result: RunResult) -> list[tuple[str, str]]:
    return [("in place", visible(fault)) for fault in result.faults_in_place or ["no fault"]]


def _coverage(faults: Sequence[Coverage]) -> list[str]:
    """Format a table with a row for each fault, and below it the call or event at which it struck."""
    if not faults:
        return []
    listed, shown = faults[:FAULTS_LISTED_MAX], columns_for(faults)
    # Each heading has two lines, which keeps the table within 80 columns.
    upper, _, lower = zip(*(each.rpartition(" ") for each in COVERAGE_COLUMNS), strict=True)
    rows = [upper, lower, *(coverage_row(asdict(each)) for each in listed)]
    formats = {
        column: f"{'>' if is_number else '<'}{max(len(row[column]) for row in rows)}"
        for column, (heading, is_number) in enumerate(COVERAGE_COLUMNS.items())
        if heading in shown
    }
    lines = []
    for row, moment in zip(rows, ("", "", *(each.moment for each in listed)), strict=True):
        lines.append("".join(f"  {row[n]:{form}}" for n, form in formats.items()).rstrip())
        if moment:  # it is too long for a column
            lines.append(f"    {moment}")
    if len(faults) > FAULTS_LISTED_MAX:
        lines.append(f"  The report lists {len(faults) - FAULTS_LISTED_MAX} more.")
    return lines


def _errors(groups: Sequence[ErrorGroup], tracebacks: str | None, limit: int) -> list[str]:
    """List the most frequent client errors with their counts."""
    if not groups[:limit]:
        return []
    lines = [f"  client errors{f' (tracebacks are in {tracebacks})' if tracebacks else ''}"]
    for group in groups[:limit]:
        message = visible(" ".join(group.label.split()))
        cut = "…" if len(message) > MESSAGE_MAX else ""
        lines.append(f"  {group.count:>9,}  {message[:MESSAGE_MAX]}{cut}")
    if len(groups) > limit:
        lines.append(f"  The report lists {len(groups) - limit} more.")
    return lines


def headline(result: RunResult) -> str:
    """Return the verdict of a run, followed by the reason if it did not pass."""
    verdict, reason = verdict_and_reason(result)
    return f"{verdict}: {reason}" if reason else verdict


def verdict_and_reason(result: RunResult) -> tuple[str, str]:
    """Return the two parts of the headline. The second may be empty."""
    consistency = result.violated or result.consistency
    guarantee = "multi-dispatch linearizable" if consistency == "mdl" else consistency
    if result.outcome == "passed" and result.verdict in VIOLATED:
        return f"NOT {guarantee.upper()}, but only by failures that the test accepts", ""
    if result.outcome == "passed":
        exception = ", apart from known failures" if result.known_failures else ""
        return guarantee.upper() + exception, ""
    if result.outcome == "undecided":
        return "UNDECIDED", str(result.reason)
    if result.reason is None:
        return f"NOT {guarantee.upper()}", ""
    if result.verdict == "undecided":
        return "FAILED", f"{result.reason}\n  the check of the history itself is undecided"
    if result.verdict in ("not-linearizable", "invalid") and result.known_failures:
        return (
            "FAILED",
            f"{result.reason}\n  the history also has a violation that the test accepts",
        )
    is_of_effects = guarantee in get_args(EffectGuarantee)
    kept = f'keeps the guarantee "{guarantee}"' if is_of_effects else f"is {guarantee}"
    return "FAILED", f"{result.reason}\n  the history itself {kept}"
