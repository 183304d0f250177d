"""The option `--search` of `gong run` and `gong maelstrom test`."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple, TypeVar

import click
import msgspec
import trio

from gong.harness.cli.common_options import is_verbose, jobs_option
from gong.harness.cli.numbers import POSITIVE
from gong.harness.cli.run_options import as_arguments, given_by
from gong.harness.cli.scheduler import connect, scheduler_options
from gong.harness.errors import InputError
from gong.harness.exit_codes import ExitCode
from gong.harness.futures import processors, result_of
from gong.harness.run.display import show_line, summary
from gong.harness.run.options import OPTIONS
from gong.harness.run.preparation import prepare
from gong.harness.run.result import CODES
from gong.harness.search.running import search
from gong.harness.search.tally import Tally
from gong.harness.suite.child import reusing_workers
from gong.harness.suite.execution import place_runs
from gong.harness.suite.on_workers import names_in, portable_arguments

_Command = TypeVar("_Command", bound=Callable[..., Any])

_ONLY_FOR_A_SEARCH: Final = ("jobs", "scheduler")
_NOT_FOR_A_SEARCH: Final = ("replay", "keep", "conformance", "test_count")


def search_options(command: _Command) -> _Command:
    """Add `--search`, and the options that say where its runs are performed."""
    return click.option(
        "--search",
        type=POSITIVE,
        metavar="SECONDS",
        help="Try one seed after another on all cores, until a run fails or this much real time "
        "has passed. It implies --virtual-time and --vary. Only the failing run is kept.",
    )(jobs_option(scheduler_options(command)))


def is_search(context: click.Context) -> bool:
    """Return whether the command line asks for a search. Raises UsageError if it is ambiguous."""
    is_asked = context.params["search"] is not None
    for parameter in context.command.params:
        name, flag = str(parameter.name), parameter.opts[0]
        if context.get_parameter_source(name) is click.core.ParameterSource.DEFAULT:
            continue
        if is_asked and name in _NOT_FOR_A_SEARCH:
            raise click.UsageError(f"--search cannot be combined with {flag}")
        if not is_asked and name in _ONLY_FOR_A_SEARCH:
            raise click.UsageError(f"{flag} applies to the runs of a search, so it needs --search")
    return is_asked


@reusing_workers()
def perform_search(context: click.Context, given: Mapping[str, Any]) -> ExitCode:
    """Search with these options of a run, and print the result."""
    params, options = context.params, {"vary": True, **given}
    out = options.pop("out", OPTIONS["out"].default)
    arguments = as_arguments(options)
    with ExitStack() as stack:
        if params["scheduler"] is None:
            workers, trial = None, _try_out(arguments)
        else:
            names = dict.fromkeys(name for each in arguments for name in names_in(each))
            workers = stack.enter_context(connect(params["scheduler"], names, params["send"]))
            trial = result_of(workers.submit(_try_out, portable_arguments(arguments)))
        if trial.why_real_time:
            click.echo(f"note: this search runs in real time: {trial.why_real_time}", err=True)
        perform, jobs = place_runs(
            workers,
            params["jobs"],
            shares_servers=trial.shares_servers,
            local_jobs=processors() if trial.is_virtual else None,
        )
        options |= {"virtual_time": trial.is_virtual, "seed": None}
        tally = Tally(first_seed=trial.seed, limit_s=params["search"])
        show = partial(_show_progress, tally)
        result = search(perform, as_arguments(options), tally, jobs=jobs, out=Path(out), show=show)
    click.echo(
        msgspec.json.encode(result.as_json())
        if params["as_json"]
        else summary(result, is_verbose=is_verbose())
    )
    if params["as_json"] and result.replay:
        click.echo(f"  replay       {result.replay}", err=True)
    return CODES[result.outcome]


class _Trial(NamedTuple):
    seed: int
    is_virtual: bool
    shares_servers: bool
    why_real_time: str | None


def _try_out(arguments: Sequence[str]) -> _Trial:
    """Refuse what `gong run` would refuse, and choose virtual time unless it cannot work."""
    given = given_by(arguments)
    run, why = prepare(given), None
    if "virtual_time" not in {*given, *run.test.options}:
        try:
            run = prepare(given | {"virtual_time": True, "seed": run.options.seed})
        except InputError as refusal:
            why = str(refusal).removeprefix("--virtual-time: ")
    return _Trial(run.options.seed, run.options.virtual_time, run.shares_servers, why)


async def _show_progress(tally: Tally) -> None:
    began = trio.current_time()
    await show_line(lambda: tally.progress_line(trio.current_time() - began))
