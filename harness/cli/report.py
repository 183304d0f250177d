"""`gong report`: build the HTML report of a run, a history or a directory of runs."""

import webbrowser
from math import isfinite
from pathlib import Path
from typing import Any

import click

from gong.checker.support.garbage import without_gc
from gong.harness.cli.check import CheckOptions, history_options, quiet_report, refusal
from gong.harness.cli.common_options import is_verbose, single_option
from gong.harness.cli.files import STDIN, FileReport, HistoryFile, is_store, keep_apart, latest_run
from gong.harness.cli.timeline_options import Declarations, timeline_options
lazy from gong.harness.cli import ExitCode, InputError, stores
lazy from gong.harness.cli.models import names_built_in_model
lazy from gong.harness.cli.outputs import write_files
lazy from gong.harness.errors import as_input_error
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.formatting.text import visible
lazy from gong.harness.overview.page import write_overview
lazy from gong.harness.overview.scan import scan
lazy from gong.harness.report import ReportError, write_run_report
lazy from gong.harness.report.assembly import own_page
lazy from gong.harness.report.excerpt import Excerpt
lazy from gong.harness.report.history_page import write_report
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.harness.timeline.warnings import routine_notes
lazy from gong.history import History
lazy from gong.history.files.directories import history_in

_EPILOG = """\b
Examples:
  gong report runs/latest
  gong report runs/latest --key k3 --from 12 --to 14.5
  gong report runs
  gong report store
  gong report --model kv load.cbor
"""


@click.command(name="report", epilog=_EPILOG)
@click.argument("run", metavar="[RUN_OR_FILE]", default=latest_run, type=click.Path(path_type=Path))
@single_option("--key", metavar="KEY", help="Show the operations on this key in the timeline.")
@single_option(
    "--from",
    "from_s",
    type=float,
    metavar="SECONDS",
    help="Show the operations from this time on, as on the page's time axis.",
)
@single_option(
    "--to", "to_s", type=float, metavar="SECONDS", help="Show the operations until this time."
)
@click.option("--open", "opens", is_flag=True, help="Also show the page in a web browser.")
@timeline_options
@history_options
@without_gc()  # operations have no cycles, and each pass would traverse all of them
def command(
    run: Path,
    key: str | None,
    from_s: float | None,
    to_s: float | None,
    opens: bool,
    **given: Any,  # noqa: ANN401 - fields of `Declarations` and `CheckOptions`
) -> ExitCode:
    """Build the HTML report of a run, a history or a directory of runs, and print its path.

    For a run directory, by default runs/latest, gong rebuilds report.html from the stored files.
    For a directory of runs or suites, it writes the overview that `gong serve` shows to index.html.
    For a store of Jepsen or Maelstrom, it writes a report of each run, and lists them in index.html.

    Any other history is read and checked as by `gong check`, and so is that of a run if you pass
    options for the check. The report is written next to the history file. If no built-in model
    fits, the report shows the operations without a verdict. If another program has written a page
    of that name, gong's ends in .gong.html.

    --key, --from and --to choose the operations for a second page, whose name ends in -part.html.
    """
    declared = Declarations.taken_from(given)
    options, excerpt = CheckOptions(**given), _excerpt(key, from_s, to_s)
    is_plain = options == CheckOptions() and declared == Declarations()
    if str(run) == STDIN:
        raise click.UsageError("for a history on standard input, run gong check - --html PATH")
    is_run = (run / "run.json").exists() or (run / "result.json").exists()
    with as_input_error(ReportError):
        if run.is_dir() and history_in(run) is None and _has_runs(run):
            if not is_plain or excerpt != Excerpt():
                raise click.UsageError(
                    f"{run} holds many runs, but the options are for one history"
                )
            report = write_overview(run)
        elif not run.exists() or (is_run and is_plain):
            report = write_run_report(run, excerpt=excerpt)
        elif is_store(str(run)):
            report = _write_store(run, options.with_time_limit(), excerpt, declared)
        else:
            file = HistoryFile().convert(run, None, None)
            report = _write_file(file, options, excerpt, declared)
    echo(str(report))
    if opens and not webbrowser.open(report.resolve().as_uri()):
        echo("gong: no web browser was found; open the page yourself", err=True)
    return ExitCode.VALID


def _excerpt(key: str | None, from_s: float | None, to_s: float | None) -> Excerpt:
    for flag, seconds in (("--from", from_s), ("--to", to_s)):
        if seconds is not None and not (isfinite(seconds) and seconds >= 0):
            raise click.UsageError(
                f"{flag}: expected the seconds since the first request, not {seconds:g}"
            )
    if from_s is not None and to_s is not None and from_s > to_s:
        raise click.UsageError(f"--from {from_s:g} is later than --to {to_s:g}")
    return Excerpt(key=key, from_s=from_s, to_s=to_s)


def _write_store(
    store: Path, options: CheckOptions, excerpt: Excerpt, declared: Declarations
) -> Path:
    """Write the page of each run and the index, and return the path of the index."""
    files, skipped = stores.runs_of([str(store)])
    if excerpt != Excerpt():
        raise click.UsageError(f"{store} holds many runs, but the options are for one history")
    index, reports = own_page(store / "index.html"), []
    events = set[str | None]()
    for file in files:
        try:
            with as_input_error(ReportError):
                history = declared.applied_to(options.load(file))
                events.update(event.f for event in history.annotations)
                reports.append(_write_history(file, history, options, excerpt)[0])
        except InputError as why:
            reports.append(refusal(file, why))
        echo(stores.line_of(reports[-1]), err=True)
    for line in stores.last_lines(reports, skipped):
        echo(line, err=True)
    stores.write_index(index, store.resolve().name, reports, skipped)
    declared.require_events(events)
    return index


def _write_file(file: str, options: CheckOptions, excerpt: Excerpt, declared: Declarations) -> Path:
    """Write the page of one history, print its notes, and return its path."""
    history = declared.applied_to(options.load(file))
    declared.require_events({event.f for event in history.annotations})
    report, obstacle = _write_history(file, history, options, excerpt)
    result = report.result
    routine = () if is_verbose() else [*routine_notes(Timeline(history))]
    for text in dict.fromkeys((*result.get("warnings", ()), *history.warnings)):
        if text not in routine:
            echo(visible(f"{file}: note: {text}"), err=True)
    if obstacle is not None:
        echo(f"gong: the page has no verdict: {obstacle}", err=True)
    elif result.get("is_model_inferred"):
        echo(stores.line_of(report), err=True)
    return Path(result["page"])


def _write_history(
    file: str, history: History, options: CheckOptions, excerpt: Excerpt
) -> tuple[FileReport, InputError | None]:
    """Write the page that `gong check --html` would write, and return why it has no verdict, if so.

    The `page` of the result is its path.
    """
    page = Path(file, "history.html") if Path(file).is_dir() else Path(file).with_suffix(".html")
    page = own_page(excerpt.page_for(page))
    keep_apart([file], {"the report": page})
    is_asked = any((options.model_name, options.initial, options.consistency))
    is_named = is_asked or names_built_in_model(history.header)
    obstacle = None
    try:
        judged = (options if is_named else options.with_time_limit()).checker(history)([file])
    except InputError as why:
        if is_named:
            raise
        report, obstacle = refusal(file, why), why
        write_report(page, history, None, excerpt=excerpt, why_unchecked=str(why))
    else:
        report = quiet_report(options, judged, file)
        write_files(judged, report, [file], None, page, reading=options.reading(), excerpt=excerpt)
    return report._replace(result=report.result | {"page": str(page)}), obstacle


def _has_runs(directory: Path) -> bool:
    overview = scan(directory)
    return bool(overview.suites or overview.searches) or any(
        run.path != "." for run in overview.runs
    )
