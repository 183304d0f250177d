"""`gong stats`: show rates, latencies, outages and recoveries, and compare runs."""

import json
import shutil
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final

import click
import msgspec

from gong.checker.support.garbage import without_gc
from gong.harness.cli import ExitCode, InputError
from gong.harness.cli.common_options import file_option, is_verbose, single_option, verbose_option
from gong.harness.cli.files import (
    FIELDS,
    KEY_FIELDS,
    READER,
    HistoryFile,
    format_option,
    keep_apart,
    keyed_option,
    latest_run,
    load_history,
)
from gong.harness.cli.timeline_options import Declarations, timeline_options
from gong.harness.stats.summary import NO_LIMITS, Limits, Measured, measure
lazy from gong.command_line import SECONDS
lazy from gong.harness.errors import as_input_error
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.formatting.text import visible
lazy from gong.harness.overview.histories import sources_of
lazy from gong.harness.report import ReportError
lazy from gong.harness.report.stats_page import write_stats_page
lazy from gong.harness.stats.comparison import Group, caveats_of, groups_of
lazy from gong.harness.stats.limits import judge
lazy from gong.harness.stats.sources import Skipped, Source
lazy from gong.harness.stats.tables import difference_of
lazy from gong.harness.stats.terminal import lines_of
lazy from gong.history import History

_EPILOG: Final = """\b
Examples:
  gong stats runs/latest
  gong stats store/latest --max-unavailable 5
  gong stats runs-of-old-build runs-of-new-build --html builds.html
\b
Exit status: 0 success, whatever the verdicts; 1 a limit is exceeded;
2 a limit cannot be checked; 254 invalid arguments or input.
"""

_EXIT_CODES: Final = {
    "passed": ExitCode.VALID,
    "failed": ExitCode.NOT_VALID,
    "undecided": ExitCode.UNDECIDED,
}
_load: Final = partial(load_history, format_name="auto", keyed=None)


def _limit_option(flag: str, name: str, text: str) -> Callable[[Any], Any]:
    return single_option(flag, name, type=SECONDS, metavar="SECONDS", help=text)


@click.command("stats", epilog=_EPILOG)
@click.argument(
    "arguments",
    metavar="[RUN_OR_FILE]...",
    nargs=-1,
    type=click.Path(exists=True, allow_dash=True),
)
@file_option("--html", "page", help="Also write a self-contained page with plots.")
@click.option("--each", is_flag=True, help="Do not group the runs that differ only in their seeds.")
@_limit_option(
    "--max-unavailable", "unavailable_s", "Fail if an outage of reads or of writes is longer."
)
@_limit_option(
    "--max-recovery", "recovery_s", "Fail if an outage goes on for longer after a fault has ended."
)
@timeline_options
@READER
@format_option()
@keyed_option
@KEY_FIELDS
@FIELDS
@verbose_option
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(
    *,
    arguments: tuple[str, ...],
    page: Path | None,
    each: bool,
    as_json: bool,
    unavailable_s: float | None,
    recovery_s: float | None,
    **reading: Any,  # noqa: ANN401 - the options of `Declarations` and of `load_history`
) -> ExitCode:
    """Show how a system behaved: its rates, latencies, outages and recoveries from faults.

    RUN_OR_FILE is a run directory or any history that `gong check` reads, by default runs/latest. A
    suite, a directory of runs or a Jepsen store stands for all its runs. Several histories are shown
    side by side, and the runs in one directory that differ only in their seeds are grouped.
    """
    declared = Declarations.taken_from(reading)
    limits, events = Limits(unavailable_s, recovery_s), set[str | None]()

    def load(file: str) -> History:
        history = declared.applied_to(load_history(file, **reading))
        events.update(event.f for event in history.annotations)
        return history

    histories, skipped = measure_all(
        arguments or [latest_run()], page=page, load=load, limits=limits
    )
    declared.require_events(events)
    groups = groups_of(histories, joins_seeds=not each)
    judgement = judge(histories, skipped, limits) if any(limits) else None
    if as_json:
        result = {
            "histories": [history.summary for history in histories],
            "groups": [group.as_json() for group in groups],
            "difference": difference_of(groups) if groups[1:] else None,
            "caveats": caveats_of(groups),
            "skipped": skipped,
            **(judgement._asdict() if judgement else {}),
        }
        echo(json.dumps(msgspec.to_builtins(result)))
    else:
        echo("\n".join((stats_text(groups), *(["", *judgement.lines()] if judgement else ()))))
    if page is not None:
        write_html(page, groups)
    return _EXIT_CODES[judgement.outcome if judgement else "passed"]


# Operations contain no reference cycles, and the collector would traverse each long list many times.
@without_gc()
def measure_all(
    arguments: Sequence[str],
    *,
    page: Path | None,
    load: Callable[[str], History] = _load,
    limits: Limits = NO_LIMITS,
) -> tuple[list[Measured], list[Skipped]]:
    """Measure the histories that the arguments stand for, and print their notes.

    A damaged run is skipped if the user has named only a directory above it.
    """
    runs = [run for argument in arguments for run in sources_of(argument)]
    sources = [run for run in runs if isinstance(run, Source)]
    files = [HistoryFile().convert(source.name, None, None) for source in sources]
    keep_apart(files, {"--html": page})
    measuring = partial(measure, is_compared=len(files) > 1, is_plotted=bool(page), limits=limits)
    found, skipped = list[Measured](), [run for run in runs if isinstance(run, Skipped)]
    for source, file in zip(sources, files, strict=True):
        try:
            found.append(measuring(source, load(file)))
        except InputError as error:
            if not source.is_found or (not found and source is sources[-1]):
                raise
            skipped.append(Skipped(source.name, str(error), has_history=True))
            continue
        summary = found[-1].summary
        for note in summary.warnings:
            if is_verbose() or note not in summary.minor_warnings:
                echo(visible(f"{source.name}: note: {note}"), err=True)
    for run in skipped:
        echo(visible(f"{run.name}: skipped: {run.reason}"), err=True)
    return found, skipped


def stats_text(groups: Sequence[Group]) -> str:
    """Return the tables for the terminal."""
    return "\n".join(lines_of(groups, caveats_of(groups), shutil.get_terminal_size().columns))


def write_html(page: Path, groups: Sequence[Group]) -> None:
    """Write the page with the plots. Raises InputError."""
    with as_input_error(ReportError):
        write_stats_page(page, groups, caveats_of(groups))
