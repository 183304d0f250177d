"""Perform a run from start to finish, for `gong.run` and for the commands.

`launch` is `perform`, `judge` and `save` in a row.
"""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import nullcontext
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import trio

from gong.bugs import noting_bugs, surviving
from gong.harness.errors import InputError
from gong.harness.exit_codes import ERROR_PREFIX, ExitCode
from gong.harness.faults.fault import Need
from gong.harness.files.full_disk import (
    full_disk_error,
    reporting_full_disk,
    require_space,
    require_space_for_servers,
)
from gong.harness.formatting.secret_values import Secrets
from gong.harness.formatting.terminal import echo
from gong.harness.planning.options import ALIASES, without
from gong.harness.report import write_run_report
from gong.harness.run.display import showing_phase, summary
from gong.harness.run.early_mistakes import looking_for_mistakes
from gong.harness.run.job import Job, Reporting
from gong.harness.run.monitoring import run_monitored
from gong.harness.run.observations import Observed, Progress
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.result import CODES, RunResult
from gong.harness.run.runner import run_cluster
from gong.harness.run.set_up.reuse import starting_point
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.internal_errors import store_tracebacks, with_notes_on
from gong.harness.run.stored.masking import mask_files, masked_result
from gong.harness.run.supervised.inputs import preloaded_runner, store_real_shell
from gong.harness.run.supervised.parent import (
    run_in_sandbox,
    run_virtually,
)
from gong.harness.run.system_under_test import NodePlace
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.pickling import pickled_test
from gong.harness.run.user_tests.references import UNNAMED, is_loading_a_file, reference_to
from gong.harness.run.verdicts import judge
from gong.node.runtime.descriptors import raise_limit

type _Keep = Callable[
    [RunDirectory, trio.CancelScope, Observed, Sequence[NodePlace]], Awaitable[None]
]


@dataclass(frozen=True, slots=True)
class FinishedRun:
    """A run that has been checked and stored."""

    directory: RunDirectory
    result: dict[str, Any]
    """The object that `gong run --json` prints."""
    code: ExitCode

    @property
    def outcome(self) -> str:
        """One of "passed", "failed" and "undecided"."""
        return str(self.result["outcome"])

    @property
    def path(self) -> Path:
        """The run directory, which holds `history.jsonl`, `report.html` and the logs."""
        return self.directory.path

    def assert_passed(self) -> None:
        """Raise AssertionError with the summary of the run if it failed or is undecided."""
        __tracebackhide__ = True
        if self.code is not ExitCode.VALID:
            raise AssertionError(str(self))

    def __str__(self) -> str:
        return summary(RunResult.of(self.result))


def refuse_misplaced_call(name: str) -> None:
    """Raise InputError if the function of this name, which performs runs, cannot be called here."""
    if is_loading_a_file():
        raise InputError(f'call {name} in a function, or under `if __name__ == "__main__":`')
    if trio.lowlevel.in_trio_run():
        raise InputError(f"{name} blocks; call it with trio.to_thread.run_sync")


def job_for(test: Test, changed: Test, changes: Iterable[str]) -> Job:
    """Return the job that names `test`, and turns it into `changed` by replacing these fields."""
    fields = [ALIASES.get(name, name) for name in changes]
    given = without(changed.options, changed.options.keys() - {*fields})
    given["test"] = _reference_for(test, changed)
    kept = {fault.name for fault in changed.own_faults}
    return Job(
        options=given,
        cleared=tuple(name for name in fields if getattr(changed, name) is None),
        removed_faults=tuple(fault.name for fault in test.own_faults if fault.name not in kept),
    )


def _reference_for(test: Test, changed: Test) -> str | None:
    """Return the name under which another process finds the objects of `changed`, if it has any."""
    if not changed.objects:
        return None
    known = {id(each) for each in test.objects}
    if any(id(each) not in known for each in changed.objects):
        return UNNAMED
    return reference_to(test) or UNNAMED


def launch(
    run: PreparedRun,
    *,
    shows_progress: bool = False,
    report: Reporting = "always",
    on_check: Callable[[], None] = lambda: None,
) -> FinishedRun:
    """Perform the run, check its history, and store the result and the report."""
    directory, observed = perform(run, shows_progress=shows_progress)
    on_check()
    with showing_phase("checking") if shows_progress else nullcontext():
        return conclude_run(run, directory, observed, report=report)


def conclude_run(
    run: PreparedRun, directory: RunDirectory, observed: Observed, *, report: Reporting = "always"
) -> FinishedRun:
    """Check a run that has been performed, and store its result."""
    with reporting_full_disk(directory.path):
        return save(directory, judge(run, directory, observed), run.secrets, report=report)


def launch_and_keep(run: PreparedRun, announce: Callable[[FinishedRun], None]) -> FinishedRun:
    """Like `launch`, but leave the cluster up after the verdict, until a signal ends the run.

    `announce` is called once with the verdict, whose result has "nodes" if the cluster is still up.
    The nodes' data is never removed.
    """
    finished: FinishedRun | None = None
    problem_before = None

    async def keep(
        directory: RunDirectory,
        display: trio.CancelScope,
        observed: Observed,
        places: Sequence[NodePlace],
    ) -> None:
        nonlocal finished, problem_before
        problem_before = observed.problem
        # The event loop must go on, because it carries the traffic of proxied links.
        result = await trio.to_thread.run_sync(
            judge, run, directory, observed, abandon_on_cancel=True
        )
        display.cancel()
        finished = await trio.to_thread.run_sync(_store, directory, result, run.secrets, "always")
        nodes = [asdict(place) for place in places]
        announce(replace(finished, result=finished.result | {"nodes": nodes}))
        await trio.sleep_forever()

    directory, observed = perform(run, shows_progress=True, keep=keep)
    if finished is None:
        with showing_phase("checking"):
            result = judge(run, directory, observed)
        finished = save(directory, result, run.secrets, keeps_data=True)
        announce(finished)
        return finished
    mask_files(directory.path, run.secrets)  # the servers have written to their files until now
    with surviving("write the report"):
        write_run_report(directory.path)
    if observed.problem != problem_before:  # for example, a fault could not be undone
        echo(run.secrets.masked_text(f"{ERROR_PREFIX}{observed.problem}"), err=True)
    return finished


def perform(
    run: PreparedRun,
    *,
    shows_progress: bool = False,
    keep: _Keep | None = None,
) -> tuple[RunDirectory, Observed]:
    """Create the run directory and run the cluster. Call this outside Trio.

    `keep` is awaited after the last phase, while the cluster is still up. It must cancel the display of
    the progress before it prints.
    """
    is_virtual = run.options.virtual_time
    has_child = is_virtual or run.system.needs_sandbox
    if has_child and keep is not None:
        what = "servers of a run in virtual time" if is_virtual else "containers of a run"
        raise InputError(f"--keep: the {what} cannot be reached from outside")
    test = pickled_test(run.test) if has_child and run.options.test == UNNAMED else None
    run.system.fill_caches()

    raise_limit()
    with (
        preloaded_runner(run) if is_virtual else nullcontext() as runner,
        starting_point(run, runner, test, shows_progress=shows_progress) as start,
    ):
        run = start.run
        directory = _create_directory(run)

        async def run_here_or_in_child(progress: Progress, display: trio.CancelScope) -> Observed:
            if runner is not None:
                return await run_virtually(run, directory, progress, test, runner)
            if has_child:
                return await run_in_sandbox(run, directory, progress, test)
            if keep is None:
                return await run_cluster(run, directory, progress, None)

            async def check_and_keep(observed: Observed, places: Sequence[NodePlace]) -> None:
                progress.phase = "checking"
                await keep(directory, display, observed, places)

            return await run_cluster(run, directory, progress, check_and_keep)

        try:
            with (
                reporting_full_disk(directory.path),
                start.supplied(directory.path, runner),
                looking_for_mistakes(run, directory.history) as watch,
            ):
                observed = run_monitored(
                    run_here_or_in_child, directory, shows_progress=shows_progress, watch=watch
                )
            observed = start.remarked(observed)
            _require_space(run, directory)
        except BaseException:
            mask_files(directory.path, run.secrets)  # `save` will not be called
            raise
        finally:
            directory.close_data()
        return directory, observed


def _create_directory(run: PreparedRun) -> RunDirectory:
    try:
        return RunDirectory.create(run.options, model=run.model)
    except OSError as error:
        problem = InputError(f"--out: {error.filename}: {error.strerror}")
        raise full_disk_error(error, run.options.out) or problem from error


def _require_space(run: PreparedRun, directory: RunDirectory) -> None:
    """Raise InputError if the disk is full, so that the servers are not blamed for failing."""
    require_space(directory.path)
    if not any(Need.DISK in run.kinds[fault.kind].needs for fault in run.plan):
        require_space_for_servers(directory.path / "logs")


def save(
    directory: RunDirectory,
    result: RunResult,
    secrets: Secrets | None = None,
    *,
    keeps_data: bool = False,
    report: Reporting = "always",
) -> FinishedRun:
    """Store the result and the report, and remove the nodes' data if the run has passed."""
    secrets = secrets or Secrets()
    with noting_bugs() as bugs:
        with surviving("finish the run's directory"):
            if result.outcome == "passed" and not keeps_data:
                directory.remove_data()
            if result.outcome == "failed" and result.virtual_time is None:
                store_real_shell(directory.path)
        is_masked = False
        with surviving("mask the secrets in the run's files"):
            mask_files(directory.path, secrets)
            is_masked = True
    store_tracebacks(directory.path, bugs, secrets)
    # The report quotes the logs.
    return _store(directory, with_notes_on(result, bugs), secrets, report if is_masked else "never")


def _store(
    directory: RunDirectory, result: RunResult, secrets: Secrets, report: Reporting
) -> FinishedRun:
    result = masked_result(result, secrets)
    directory.write_result(result)
    if report == "always" or (report == "unless-passed" and result.outcome != "passed"):
        with noting_bugs() as bugs, surviving("write the report"):
            write_run_report(directory.path)
        if bugs:
            store_tracebacks(directory.path, bugs, secrets)
            return _store(directory, with_notes_on(result, bugs), secrets, "never")
    return FinishedRun(directory, result.as_json(), CODES[result.outcome])
