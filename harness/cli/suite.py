"""`gong suite`: run a matrix of systems, workloads, faults and seeds."""

from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, Final

import click
import msgspec
lazy import trio

from gong.harness.cli.common_options import OneSpelling, out_option
from gong.harness.cli.numbers import SECONDS
from gong.harness.cli.scheduler import connect, scheduler_options
from gong.harness.planning.options import flags_of
from gong.harness.workers.local import reusing_workers
lazy from gong.bugs import surviving
lazy from gong.harness.cli import ExitCode, InputError
lazy from gong.harness.cli.run_options import given_by, parser
lazy from gong.harness.cli.stats import measure_all, stats_text, write_html
lazy from gong.harness.concurrency.futures import result_of
lazy from gong.harness.errors import WorkLost, as_input_error
lazy from gong.harness.formatting.plurals import count_of
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.loading.jobs import prepare_job
lazy from gong.harness.overview.page import write_overview
lazy from gong.harness.report import ReportError
lazy from gong.harness.run.job import Job
lazy from gong.harness.run.result import CODES
lazy from gong.harness.stats.comparison import groups_of
lazy from gong.harness.suite.definition import ALIASES, Cell, read_definition
lazy from gong.harness.suite.execution import execute
lazy from gong.harness.suite.formats import as_junit, as_markdown, as_text, printable
lazy from gong.harness.suite.results import RunRecord
lazy from gong.harness.suite.store import SuiteDirectory, open_suite, prune_suites
lazy from gong.harness.workers.on_cluster import names_in, portable_job
lazy from gong.harness.workers.placement import place_runs

_NOT_FOR_CELLS: Final = ("seed", "out")
_OUTPUT: Final = click.Path(dir_okay=False, writable=True, path_type=Path)

_EPILOG = """\b
Examples:
  gong suite --system etcd --system nats --faults kill --faults partition
  gong suite --system adapter.py:System --faults all --budget 3600
  gong suite bank.py locks.py:with_pauses --repeat 10
  gong suite nightly.toml --junit junit.xml
\b
Exit status: the worst of the cells, in the order 1 failed, 2 undecided,
0 passed; 254 invalid arguments.
"""


class _SuiteCommand(click.Command):
    """Also accepts the options of `gong run`, without listing them. Each may be repeated."""

    def get_params(self, ctx: click.Context) -> list[click.Parameter]:
        own = {name for parameter in self.params for name in parameter.opts}
        aliases = {name: f"--{alias}" for alias, name in ALIASES.items()}
        passed_on = [
            click.Option(
                [name.replace("-", "_"), *filter(None, (aliases.get(name), f"--{name}"))],
                multiple=True,
                is_flag=option.is_flag,
                hidden=True,
            )
            for name, option in _run_options().items()
            if f"--{name}" not in own
        ]
        return [*super().get_params(ctx), *passed_on]


@click.command("suite", cls=_SuiteCommand, epilog=_EPILOG)
@click.argument("file", nargs=-1)
@click.option("--system", multiple=True, metavar="S", help="A system. It may be repeated.")
@click.option("--workload", multiple=True, metavar="W", help="A workload. It may be repeated.")
@click.option(
    *flags_of("faults"),
    "nemesis",
    cls=OneSpelling,
    multiple=True,
    metavar="A,B,…",
    help="The faults of one cell. It may be repeated.",
)
@click.option("--time-limit", multiple=True, metavar="S", help="The duration of each run.")
@click.option(
    "--seed",
    "seeds",
    multiple=True,
    type=click.IntRange(min=0),
    metavar="N",
    help="A seed for every cell. It may be repeated; further seeds count up.  [default: random]",
)
@click.option(
    "--repeat",
    type=click.IntRange(min=1),
    metavar="N",
    help="The number of runs of each cell.  [default: one for each seed]",
)
@click.option(
    "--budget",
    type=SECONDS,
    metavar="S",
    help="Run the cells in turn, and start no run after this many seconds.",
)
@click.option(
    "--expect-failure",
    multiple=True,
    metavar="WORDS",
    help="Cells whose name has all these words pass only if a run fails. It may be repeated.",
)
@click.option(
    "--jobs",
    type=click.IntRange(1, 1000),
    metavar="N",
    help="The number of runs at a time.  [default: one for every two processors, or for each "
    "thread of the workers]",
)
@click.option("--junit", type=_OUTPUT, metavar="PATH", help="Also write the JUnit XML here.")
@click.option("--markdown", type=_OUTPUT, metavar="PATH", help="Also write the summary here.")
@click.option(
    "--stats",
    "shows_stats",
    is_flag=True,
    help="Also compare the cells as `gong stats` does, and write stats.html into the suite.",
)
@click.option(
    "--keep-passed",
    type=click.IntRange(min=0),
    metavar="N",
    help="Delete the passed runs of the suites in --out, except the newest N.  [default: keep all]",
)
@click.option(
    "--resume/--no-resume",
    help="Continue an interrupted suite with the same definition. Its finished runs count, so the "
    "code under test must be unchanged.",
)
@out_option(help="The directory in which the suite's directory is created.")
@scheduler_options
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
@reusing_workers()
def command(
    *,
    file: tuple[str, ...],
    jobs: int | None,
    junit: Path | None,
    markdown: Path | None,
    shows_stats: bool,
    keep_passed: int | None,
    resume: bool,
    out: Path,
    scheduler: str | None,
    send: tuple[Path, ...],
    as_json: bool,
    **given: Any,  # noqa: ANN401
) -> ExitCode:
    """Run a matrix of systems, workloads, faults and seeds.

    A FILE is either a test, as FILE.py[:NAME], or the one TOML file that describes the matrix.
    Options replace its entries. Any other option of `gong run` is accepted too. Each test, and each
    value of a repeated option, gets cells of its own.
    """
    known = {name: option.name == "settings" for name, option in _run_options().items()}
    definition = read_definition(file, given, known)
    for option, path in (("--junit", junit), ("--markdown", markdown)):
        if path is not None and not path.parent.is_dir() and path.parent != out:
            raise InputError(f"{option}: {path.parent} is not a directory")
    shown = [cell.name for cell in definition.masked().cells]
    cells = [*map(_job_of, definition.cells, shown)]
    with ExitStack() as stack:
        if scheduler is None:
            workers, shares_servers = None, _check(cells, shown)
        else:
            names = dict.fromkeys(name for job in cells for name in names_in(job))
            workers = stack.enter_context(connect(scheduler, names, send))
            portable = [*map(portable_job, cells)]
            shares_servers = result_of(workers.submit(_check, portable, shown))
        perform, jobs = place_runs(workers, jobs, shares_servers=shares_servers)
        suite = stack.enter_context(open_suite(out, definition, resumes=resume))
        _announce(suite, jobs)
        _write_index(suite.path)  # the report of a run links to it only if it exists by then
        stack.callback(_write_index, suite.path)
        run = partial(execute, jobs=jobs, on_run=partial(_show, suite), keep_passed=keep_passed)
        try:
            trio.run(run, suite, cells, perform)
        except WorkLost as error:
            echo(f"gong: {error}", err=True)
        result = suite.result
    if keep_passed is not None:
        prune_suites(out, keep_passed)
    with surviving("write the summary to a file", unless=lambda why: isinstance(why, OSError)):
        if junit is not None:
            junit.write_bytes(as_junit(result))
        if markdown is not None:
            markdown.write_text(as_markdown(result))
    with surviving("summarize the suite"):
        echo(msgspec.json.encode(result) if as_json else as_text(result))
        if shows_stats and any(each.run for each in result.runs):
            _show_stats(suite.path, is_on_stderr=as_json)
    if not result.is_complete:
        echo("To continue with unchanged code, run the same command with --resume.", err=True)
    return CODES[result.outcome]


def _write_index(suite: Path) -> None:
    """Write the page that lists the runs. A failure to do so does not change the suite's outcome."""
    with surviving("write the list of runs"):
        try:
            write_overview(suite)
        except ReportError as error:
            echo(f"gong: {error}", err=True)


def _show_stats(suite: Path, *, is_on_stderr: bool) -> None:
    """Compare the cells. A run without a readable history does not change the suite's outcome."""
    page = suite / "stats.html"
    try:
        groups = groups_of(measure_all([str(suite)], page=page)[0])
        echo(f"\n{stats_text(groups)}", err=is_on_stderr)
        write_html(page, groups)
    except InputError as error:
        echo(f"gong: --stats: {error}", err=True)
    else:
        echo(f"\nThe plots are in {page}", err=is_on_stderr)


def _run_options() -> dict[str, click.Option]:
    """Return the options of `gong run` that a cell may have, by their long names without aliases."""
    return {
        name: option
        for option in parser().params
        for name in (
            spelling.removeprefix("--") for spelling in option.opts + option.secondary_opts
        )
        if isinstance(option, click.Option) and name not in (*_NOT_FOR_CELLS, *ALIASES)
    }


def _job_of(cell: Cell, shown_name: str) -> Job:
    """Read a cell's options, which have the names and the notation of flags. Raises InputError."""
    arguments = []
    for name, values in cell.options.items():
        for value in values if isinstance(values, list) else [values]:
            if isinstance(value, bool):
                arguments.append(f"--{name}" if value else f"--no-{name}")
            else:
                arguments.append(f"--{name}={value}")
    with as_input_error(InputError, where=shown_name):
        return Job(options=given_by(arguments))


def _check(cells: Sequence[Job], names: Sequence[str]) -> bool:
    """Refuse a cell that `gong run` would refuse. Return whether any uses shared servers."""
    shares_servers = False
    for job, name in zip(cells, names, strict=True):
        with as_input_error(InputError, where=name):
            shares_servers |= prepare_job(job).shares_servers
    return shares_servers


def _announce(suite: SuiteDirectory, jobs: int) -> None:
    state = suite.state
    verb = f"Resuming after {len(state.runs)} runs" if state.runs else "Starting"
    cells = count_of(len(state.definition.cells), "cell")
    echo(f"{verb}: {cells}, {jobs} at a time, in {suite.path}", err=True)


def _show(suite: SuiteDirectory, run: RunRecord) -> None:
    state, definition = suite.state, suite.state.definition
    progress = f"{len(state.runs)}, {state.seconds:.0f} of {definition.budget_s or 0:.0f} s"
    if definition.rounds is not None:
        progress = f"{len(state.runs)}/{definition.rounds * len(definition.cells)}"
    why = f": {run.anomaly or run.reason}" if run.outcome != "passed" else ""
    line = f"[{progress}] {definition.cells[run.cell].name}, seed {run.seed}: {run.outcome}{why}"
    echo(printable(line), err=True)
