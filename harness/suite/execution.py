"""Perform the runs that a suite still lacks, several at a time."""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from functools import partial
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING, TypeAlias

import trio

from gong.harness.errors import InputError, WorkLost
from gong.harness.futures import processors
from gong.harness.interrupts import until_signal
from gong.harness.run.result import RunResult
from gong.harness.suite.child import run_in_child
from gong.harness.suite.definition import seed_of
from gong.harness.suite.on_workers import run_on
from gong.harness.suite.results import RunRecord
from gong.harness.suite.store import SuiteDirectory
from gong.node.runtime.nursery import bare_errors

if TYPE_CHECKING:  # Dask is optional
    from gong.harness.remote.workers import Workers

Performer: TypeAlias = Callable[[Sequence[str], Path], Awaitable[RunResult]]
"""Performs `gong run` with these arguments, stores the run in this directory, and returns its
result."""


def place_runs(
    workers: "Workers | None",
    jobs: int | None,
    *,
    shares_servers: bool,
    local_jobs: int | None = None,
) -> tuple[Performer, int]:
    """Return what performs a run, and how many runs may overlap.

    `jobs` is the user's choice, and `local_jobs` is the default on this machine. Without either, a
    run has two processors, because it starts several servers.
    """
    if shares_servers and (jobs or 1) > 1:
        raise InputError("--jobs: runs that share servers or hosts cannot overlap")
    room = workers.threads if workers else local_jobs or max(1, processors() // 2)
    perform = run_in_child if workers is None else partial(run_on, workers)
    return perform, jobs or (1 if shares_servers else room)


async def execute(
    suite: SuiteDirectory,
    perform: Performer,
    *,
    jobs: int,
    on_run: Callable[[RunRecord], None],
    keep_passed: int | None = None,
) -> None:
    """Run the suite to its end, or until a signal to stop, which discards the unfinished runs.

    No run starts after the budget is used up, but those in progress finish.
    """
    state = suite.state
    began = trio.current_time() - state.seconds
    budget_s = state.definition.budget_s
    report = ["--report=unless-passed"] * (keep_passed == 0)
    missing = _missing_runs(suite)

    async def work() -> None:
        for cell, seed in missing:
            started = trio.current_time()
            if budget_s is not None and started - began >= budget_s:
                return
            arguments = [*state.definition.cells[cell].arguments, *report, f"--seed={seed}"]
            result = await perform(arguments, suite.runs_of(cell))
            state.seconds = trio.current_time() - began
            state.runs.append(_record(suite, cell, seed, result, trio.current_time() - started))
            suite.save()
            on_run(state.runs[-1])
            if keep_passed is not None:
                suite.prune(keep_passed)

    with bare_errors(WorkLost, InputError):
        async with until_signal():
            async with trio.open_nursery() as workers:
                for _ in range(jobs):
                    workers.start_soon(work)
            state.is_complete = True
    suite.save()


def _missing_runs(suite: SuiteDirectory) -> Iterator[tuple[int, int]]:
    """Yield the cell and the seed of each run that has not finished, round by round."""
    definition = suite.state.definition
    finished = {(run.cell, run.seed) for run in suite.state.runs}
    for round_ in count() if definition.rounds is None else range(definition.rounds):
        seed = seed_of(round_, suite.state.seeds)
        for cell in range(len(definition.cells)):
            if (cell, seed) not in finished:
                yield cell, seed


def _record(
    suite: SuiteDirectory, cell: int, seed: int, result: RunResult, seconds: float
) -> RunRecord:
    explanation = result.counterexample.explanation if result.counterexample else ""
    return RunRecord(
        cell=cell,
        seed=seed,
        outcome=result.outcome,
        anomaly=result.anomaly,
        subject=result.subject,
        reason=explanation.partition("\n")[0] or result.reason,
        run=result.run and f"{suite.runs_of(cell).name}/{Path(result.run).name}",
        replay=result.replay,
        seconds=round(seconds, 1),
        failures=result.failures,
        faults_skipped=result.faults_skipped,
        warnings=result.warnings,
        notes=result.notes,
    )
