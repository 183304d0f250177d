"""The option `--search` of `gong run` and `gong maelstrom test`."""

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from math import inf
from pathlib import Path
from typing import Any, Final

import click
import msgspec
lazy import trio

lazy from gong.findings import Kind
lazy from gong.harness.cli import ARGUMENTS
lazy from gong.harness.cli.common_options import is_verbose, jobs_option
lazy from gong.harness.cli.numbers import SECONDS
lazy from gong.harness.cli.scheduler import connect, scheduler_options
lazy from gong.harness.concurrency.futures import processors, result_of
lazy from gong.harness.exit_codes import ExitCode
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.planning.options import OPTIONS, flags_of, partial_options
lazy from gong.harness.run.display import show_line, summary
lazy from gong.harness.run.job import Job
lazy from gong.harness.run.result import CODES, RunResult, Searched
lazy from gong.harness.run.stored.directory import RunDirectory
lazy from gong.harness.run.supervised.inputs import import_path_of
lazy from gong.harness.search.gaps import gap
lazy from gong.harness.search.keeping import keep_failure
lazy from gong.harness.search.next_command import CommandLine
lazy from gong.harness.search.original import add_original
lazy from gong.harness.search.outlook import announcement
lazy from gong.harness.search.planning import Trial, check_of, try_check, try_out
lazy from gong.harness.search.retries import Retry
lazy from gong.harness.search.running import Search
lazy from gong.harness.search.stored import read_failures
lazy from gong.harness.search.tally import Tally
lazy from gong.harness.workers.cpu_meter import CpuMeter
lazy from gong.harness.workers.local import reusing_workers, runs_being_checked
lazy from gong.harness.workers.on_cluster import names_in, portable_job
lazy from gong.harness.workers.placement import place_runs

_ONLY_FOR_A_SEARCH: Final = ("cpu", "jobs", "scheduler", "failures", "record", "keep_going")
_NOT_FOR_A_SEARCH: Final = ("keep", "conformance", "test_count")
_OF_THE_PLAN: Final = ("faults", "fault_interval_s", "overlap")


def search_options[Command: Callable[..., Any]](command: Command) -> Command:
    """Add `--search`, and the options that say where its runs are performed."""
    command = click.option(
        "--keep-going",
        is_flag=True,
        help="Go on searching after a failure, and keep one run for each distinct kind of failure.",
    )(command)
    command = click.option(
        "--record",
        type=click.Path(file_okay=False, path_type=Path),
        metavar="DIR",
        help="Keep the record and the page of a search in this directory. If it has a record, "
        "continue from that, with new seeds and with what is untried.",
    )(command)
    command = click.option(
        "--failures",
        type=click.Path(file_okay=False, path_type=Path),
        metavar="DIR",
        help="Store each failure of a search in this directory, and try the stored ones first. A "
        "replay stores the failure of its run there.",
    )(command)
    command = click.option(
        "--cpu",
        type=SECONDS,
        metavar="SECONDS",
        help="Also end a search when all of its processes together have used this much CPU time.",
    )(command)
    command = click.option(
        "--rounds",
        type=click.IntRange(min=1),
        metavar="N",
        help="Search until this many rounds are complete. A round tries each workload, admin "
        "operation, size and kind of fault of the test.",
    )(command)
    return click.option(
        "--search",
        type=SECONDS,
        metavar="SECONDS",
        help="Try one seed after another on all cores, until a run fails or this much real time "
        "has passed. It implies --vary, and uses virtual time if possible. Only the runs that the "
        "result names are kept. With --replay, check a fix: try the steps of that run under many "
        "schedules.",
    )(jobs_option(scheduler_options(command)))


def is_search(context: click.Context) -> bool:
    """Return whether the command line asks for a search. Raises UsageError if it is ambiguous."""
    params = context.params
    if params["rounds"] and params["replay"]:
        raise click.UsageError("a replay tries only its own steps, so it takes no --rounds")
    is_asked = params["search"] is not None or params["rounds"] is not None
    for parameter in context.command.params:
        name, flag = str(parameter.name), parameter.opts[0]
        if context.get_parameter_source(name) is click.core.ParameterSource.DEFAULT:
            continue
        if is_asked and name in _NOT_FOR_A_SEARCH:
            raise click.UsageError(f"a search cannot be combined with {flag}")
        is_kept = name == "failures" and params["replay"] is not None
        if not is_asked and name in _ONLY_FOR_A_SEARCH and not is_kept:
            raise click.UsageError(
                f"{flag} applies to the runs of a search, so it needs --search or `gong search`"
            )
    return is_asked


def keep_if_asked(context: click.Context, replay: Path | None) -> None:
    """Store the failure of a replayed run in the directory of `--failures`."""
    if replay is not None and (folder := context.params["failures"]):
        echo(f"gong has stored the failure as {keep_failure(replay, folder)}", err=True)


def perform_search(
    context: click.Context, given: Mapping[str, Any], replay: Path | None = None
) -> ExitCode:
    """Search with these options of a run, or with the steps of `replay`, and print the result."""
    with reusing_workers():
        return _search(context, given, replay)


def _search(context: click.Context, given: Mapping[str, Any], replay: Path | None) -> ExitCode:
    params, checked = context.params, None
    meter = CpuMeter(has_remote_runs=params["scheduler"] is not None)
    options = {name: value for name, value in given.items() if value is not None}
    out = options.pop("out", OPTIONS["out"].default)
    if replay is None:
        job = Job(options=partial_options({"vary": True} | options))
    else:
        checked, job = _to_check(replay, options, params)
        if decision := checked.open_decision:
            return _print(_without_runs(decision, options.get("seed", 0)), params)
    stored = read_failures(params["failures"]) if params["failures"] and not checked else {}
    trying = partial(try_check, retry=checked) if checked else partial(try_out, stored=stored)
    with ExitStack() as stack:
        if params["scheduler"] is None:
            if replay is not None:
                job = replace(job, import_path=tuple(import_path_of(replay)))
            workers, trial = None, trying(job)
        else:
            names = dict.fromkeys(names_in(job))
            workers = stack.enter_context(connect(params["scheduler"], names, params["send"]))
            trial = result_of(workers.submit(trying, portable_job(job)))
            for retry in trial.retries:
                retry.forgo_replays()
        if checked and trial.image_ids != RunDirectory(checked.source).read_options().image_ids:
            checked.forgo_replays()  # a replay would run the old images
        trial.announce()
        perform, jobs = place_runs(
            workers,
            params["jobs"],
            shares_servers=trial.shares_servers,
            local_jobs=processors() if trial.is_virtual else None,
        )
        tally = Tally(
            first_seed=trial.seed,
            limit_s=_real_time_limit_s(context),
            cpu_limit_s=params["cpu"] or inf,
            rounds=trial.rounds(params["rounds"]),
            keeps_going=params["keep_going"],
            checks_fix=checked is not None,
            meter=meter,
        )
        if checked:
            _announce(checked, trial, tally, jobs)
        result = Search(
            perform=perform,
            job=job,
            trial=trial,
            tally=tally,
            jobs=jobs,
            out=Path(out),
            failures=params["failures"],
            record=params["record"],
            checked=checked,
            command_line=_command_line(context, given, checked),
        ).run(partial(_show_progress, tally, checked))
    return _print(result, params)


def _without_runs(reason: str, seed: int) -> RunResult:
    """Return the result of a check that cannot begin."""
    nothing = Searched(
        runs=0,
        undecided=0,
        first_seed=seed,
        seconds=0,
        virtual_seconds=0,
        points_tried=0,
        reached=0,
    )
    result = RunResult.of_finding(gap(Kind.NOT_CHECKED, reason))
    return msgspec.structs.replace(result, search=nothing)


def _announce(checked: Retry, trial: Trial, tally: Tally, jobs: int) -> None:
    """Say before the first run what the check costs, and what may keep it from seeing the fix."""
    cost = announcement(checked, limit_s=tally.limit_s, cpu_limit_s=tally.cpu_limit_s, jobs=jobs)
    for note in (*checked.notes_on_variables(has_failed=True), *trial.notes, cost):
        echo(f"note: {note}", err=True)


def _print(result: RunResult, params: Mapping[str, Any]) -> ExitCode:
    text = summary(result, is_verbose=is_verbose())
    echo(msgspec.json.encode(result.as_json()) if params["as_json"] else text)
    if params["as_json"] and result.replay:
        echo(f"  replay       {result.replay}", err=True)
    return CODES[result.outcome]


def _command_line(
    context: click.Context, given: Mapping[str, Any], checked: Retry | None
) -> CommandLine:
    def resolved(word: str) -> str:
        flag = "--replay=" if word.startswith("--replay=") else ""
        is_run = checked and Path(word.removeprefix(flag)) == context.params["replay"]
        return f"{flag}{checked.source}" if checked and is_run else word

    return CommandLine(
        arguments=[*map(resolved, context.meta[ARGUMENTS])],
        settings=given.get("settings") or (),
        failures=str(folder) if (folder := context.params["failures"]) else None,
    )


def _real_time_limit_s(context: click.Context) -> float:
    """The default time of `gong search` must not cut short a round or a budget of CPU time."""
    is_default = context.get_parameter_source("search") is click.core.ParameterSource.DEFAULT
    has_other_end = context.params["cpu"] or context.params["rounds"]
    return inf if is_default and has_other_end else float(context.params["search"])


def _to_check(run: Path, given: Mapping[str, Any], params: Mapping[str, Any]) -> tuple[Retry, Job]:
    """Return the check of a run's failure, and what its runs have in common."""
    for name in _OF_THE_PLAN:
        if name in given:
            flag = flags_of(name)[0]
            raise click.UsageError(f"a replay with --search keeps the steps, so it takes no {flag}")
    if run.is_symlink():  # `latest` may soon name another run
        run = run.parent / run.readlink()
    checked, job = check_of(run, given, has_own_environment=params["own_environment"])
    add_original(checked, given)
    if params["scheduler"] is not None:
        checked.forgo_replays()
    return checked, job


async def _show_progress(tally: Tally, checked: Retry | None) -> None:
    began = trio.current_time()
    await show_line(
        lambda: tally.progress_line(trio.current_time() - began, runs_being_checked(), checked)
    )
