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
from gong.harness.cli import ExitCode
from gong.harness.cli.common_options import file_option
from gong.harness.cli.files import (
    KEY_FIELDS,
    HistoryFile,
    format_option,
    keep_apart,
    keyed_option,
    load_history,
)
from gong.harness.errors import as_input_error
from gong.harness.formatting.terminal import echo
from gong.harness.formatting.text import visible
from gong.harness.stats.comparison import Group, caveats_of, groups_of
from gong.harness.stats.sources import sources_of
from gong.harness.stats.summary import Measured, measure
from gong.harness.stats.terminal import lines_of
from gong.history import History

_EPILOG: Final = """\b
Examples:
  gong stats runs/latest
  gong stats store/latest/history.edn
  gong stats runs-of-old-build runs-of-new-build --html builds.html
\b
Exit status: 0 success, whatever the verdicts; 254 invalid arguments or input.
"""

_load: Final = partial(load_history, format_name="auto", keyed=None)


@click.command("stats", epilog=_EPILOG)
@click.argument(
    "arguments",
    metavar="RUN_OR_FILE...",
    nargs=-1,
    required=True,
    type=click.Path(exists=True, allow_dash=True),
)
@file_option("--html", "page", help="Also write a self-contained page with plots.")
@click.option("--each", is_flag=True, help="Do not group the runs that differ only in their seeds.")
@format_option("the history files")
@keyed_option
@KEY_FIELDS
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(
    *,
    arguments: tuple[str, ...],
    page: Path | None,
    each: bool,
    as_json: bool,
    **reading: Any,  # noqa: ANN401 - the options of `load_history`
) -> ExitCode:
    """Show how a system behaved: its rates, latencies, outages and recoveries from faults.

    RUN_OR_FILE is a run directory or any history that `gong check` reads. A suite, or a directory
    of runs, stands for all its runs. Several histories are shown side by side, and the runs in one
    directory that differ only in their seeds are grouped to show their spread.
    """
    histories = measure_all(arguments, page=page, load=partial(load_history, **reading))
    groups = groups_of(histories, joins_seeds=not each)
    if as_json:
        result = {
            "histories": [history.summary for history in histories],
            "groups": [group.as_json() for group in groups],
            "caveats": caveats_of(groups),
        }
        echo(json.dumps(msgspec.to_builtins(result)))
    else:
        echo(stats_text(groups))
    if page is not None:
        write_html(page, groups)
    return ExitCode.VALID


# Operations contain no reference cycles, and the collector would traverse each long list many times.
@without_gc()
def measure_all(
    arguments: Sequence[str], *, page: Path | None, load: Callable[[str], History] = _load
) -> list[Measured]:
    """Measure the histories that the arguments stand for, and print their warnings."""
    sources = [source for argument in arguments for source in sources_of(argument)]
    files = [HistoryFile().convert(source.name, None, None) for source in sources]
    keep_apart(files, {"--html": page})
    found = []
    for source, file in zip(sources, files, strict=True):
        measured = measure(source, load(file), is_compared=len(files) > 1, is_plotted=bool(page))
        for warning in measured.summary.warnings:
            echo(visible(f"{source.name}: warning: {warning}"), err=True)
        found.append(measured)
    return found


def stats_text(groups: Sequence[Group]) -> str:
    """Return the tables for the terminal."""
    return "\n".join(lines_of(groups, caveats_of(groups), shutil.get_terminal_size().columns))


def write_html(page: Path, groups: Sequence[Group]) -> None:
    """Write the page with the plots. Raises InputError."""
    from gong.harness.report import ReportError  # noqa: PLC0415 - jinja2, if asked
    from gong.harness.stats.page import write_stats_page  # noqa: PLC0415

    with as_input_error(ReportError):
        write_stats_page(page, groups, caveats_of(groups))
