"""Perform the runs that a suite still lacks, several at a time."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import count
from pathlib import Path

import trio

from gong.harness.concurrency.interrupts import until_signal
from gong.harness.errors import InputError, WorkLost
from gong.harness.run.job import Job, Reporting
from gong.harness.run.result import RunResult
from gong.harness.suite.definition import seed_of
from gong.harness.suite.results import RunRecord
from gong.harness.suite.store import SuiteDirectory
from gong.harness.workers.placement import Performer
from gong.node.runtime.nursery import bare_errors


async def execute(
    suite: SuiteDirectory,
    cells: Sequence[Job],
    perform: Performer,
    *,
    jobs: int,
    on_run: Callable[[RunRecord], None],
    keep_passed: int | None = None,
) -> None:
    """Run the suite to its end, or until a signal to stop, which discards the unfinished runs.

    `cells` has the job of each cell, without a seed. No run starts after the budget is used up, but
    those in progress finish.
    """
    state = suite.state
    began = trio.current_time() - state.seconds
    budget_s = state.definition.budget_s
    report: Reporting = "unless-passed" if keep_passed == 0 else "always"
    missing = _missing_runs(suite)

    async def work() -> None:
        for cell, seed in missing:
            started = trio.current_time()
            if budget_s is not None and started - began >= budget_s:
                return
            job = replace(cells[cell], report=report).with_options(seed=seed)
            result = await perform(job, suite.runs_of(cell))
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
