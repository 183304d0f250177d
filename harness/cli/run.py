"""`gong run`: run a workload against a cluster while injecting faults, and check the history."""

import sys
from collections.abc import Callable
from contextlib import chdir
from functools import partial
from pathlib import Path
from typing import Any

import click
import msgspec

from gong.harness.cli.common_options import is_verbose, verbose_option
from gong.harness.cli.run_options import (
    ALL_OPTIONS,
    SectionedCommand,
    given_in,
    keep_option,
    run_options,
)
from gong.harness.cli.search import is_search, keep_if_asked, perform_search, search_options
lazy from gong.harness.cli import ExitCode
lazy from gong.harness.cli.conformance import check_conformance
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.loading.jobs import prepare_job
lazy from gong.harness.planning.options import PartialOptions, partial_options
lazy from gong.harness.run.display import kept_cluster, summary
lazy from gong.harness.run.job import Job
lazy from gong.harness.run.launch import FinishedRun, launch, launch_and_keep
lazy from gong.harness.run.preparation import PreparedRun
lazy from gong.harness.run.result import RunResult
lazy from gong.harness.run.stored.replay import project_of, replay_notices
lazy from gong.harness.run.supervised.inputs import import_path_of

_EXAMPLES = """\b
Examples:
  gong run --system etcd --faults kill-leader
  gong run my_test.py --nodes 5 --time-limit 2m
  gong run --system my_adapter.py:System --faults all
"""
_EPILOG = """\b
Exit status: 0 passed, 1 the guarantee was violated or the cluster did not
recover, 2 undecided (for example, too little happened to prove anything),
254 invalid arguments.
"""


@click.command("run", cls=SectionedCommand, examples=_EXAMPLES, epilog=_EPILOG)
@click.argument("file", required=False, metavar="[FILE.py[:NAME] | FILE.yaml]")
@run_options(*ALL_OPTIONS)
@search_options
@keep_option
@click.option(
    "--replay",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    metavar="RUN",
    help="Repeat the options and the faults of a stored run. Other options replace stored ones.",
)
@click.option(
    "--own-environment",
    is_flag=True,
    help="Give a replay in virtual time the variables of this shell, and not those of its run. "
    "With --search, accept a fix although some of those have changed.",
)
@click.option(
    "--conformance",
    is_flag=True,
    help="Instead of a run, test the adapter and report the requirements that it does not meet.",
)
@verbose_option
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(**parameters: Any) -> ExitCode:  # noqa: ANN401
    """Run a workload against a cluster while injecting faults.

    gong then heals the cluster, performs final reads and checks the history. The history, the
    verdict, the logs and an HTML report are saved in a run directory; `runs/latest` links to the
    newest one. `gong search` performs many varied runs, and `gong replay` repeats one.

    FILE.py defines a `gong.Test` in the variable NAME, by default `test`. Options override its
    fields, and an adapter may have other defaults. FILE.yaml is a Compose file whose images have
    test templates for Antithesis.
    """
    return perform(**parameters)


def perform(
    *,
    file: str | None,
    conformance: bool,
    keep: bool,
    replay: Path | None,
    as_json: bool,
    **options: Any,  # noqa: ANN401
) -> ExitCode:
    """Do what the parameters of `gong run` ask for."""
    context = click.get_current_context()
    searches = is_search(context)
    if conformance:
        return check_conformance(context, options, as_json=as_json)
    given = partial_options(given_in(context))
    if file is not None:
        if "test" in given:
            raise click.UsageError("name the test either as an argument or with --test")
        given["test"] = file
    if replay is not None:
        replay = _enter_project(context, replay, given)
        sys.path += [entry for entry in import_path_of(replay) if entry not in sys.path]
        for notice in replay_notices(replay, given):
            echo(notice, err=True)
        keep_if_asked(context, replay)
    if searches:
        return perform_search(context, given, replay)
    job = Job(options=given, replay=replay, has_own_environment=options["own_environment"])
    run = prepare_job(job)
    return perform_and_announce(run, keep=keep, announce=partial(announce, as_json=as_json)).code


def _enter_project(context: click.Context, run: Path, given: PartialOptions) -> Path:
    """Change to the directory of a run's test, unless `given` names files. Return the run's path."""
    if context.params["search"] is not None:
        parent = run.resolve().parent
        given.setdefault("out", run.parent if run.parent.resolve() == parent else parent)
    if (project := project_of(run, given)) is None:
        return run
    if "out" in given:
        given["out"] = given["out"].absolute()
    if context.params["failures"]:
        context.params["failures"] = context.params["failures"].absolute()
    run = run.absolute()
    context.with_resource(chdir(project))
    return run


def perform_and_announce(
    run: PreparedRun,
    *,
    keep: bool,
    announce: Callable[[FinishedRun], None],
    shows_progress: bool = True,
) -> FinishedRun:
    """Perform a run, and pass it to `announce`. With `keep`, the cluster is then still up."""
    if keep:
        return launch_and_keep(run, announce)
    finished = launch(run, shows_progress=shows_progress)
    announce(finished)
    return finished


def announce(finished: FinishedRun, *, as_json: bool) -> None:
    """Print the result of a run. Raises InputError if its client has lacked the workload."""
    result = RunResult.of(finished.result)
    result.require_fit_workload()
    echo(
        msgspec.json.encode(finished.result)
        if as_json
        else summary(result, is_verbose=is_verbose())
    )
    if as_json and result.outcome != "passed":
        echo(f"  replay       {result.replay}", err=True)
    if "nodes" in result.details:
        echo(kept_cluster(result), err=as_json)
