"""Measure how often the check of a fix finds a failure, while the bug is still there."""

import shutil
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import msgspec
import trio

from gong.checker.budget import sharing_memory
from gong.harness.concurrency.interrupts import until_signal
from gong.harness.diagnosis.next_step import to_check
from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.errors import InputError, as_input_error
from gong.harness.files.scratch import scratch_directory
from gong.harness.run.job import Allowance, Job
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.supervised.inputs import import_path_of
from gong.harness.search.planning import check_of
from gong.harness.search.retries import Retry
from gong.harness.search.scenario import reached_by
from gong.harness.workers.budget import Budget
from gong.harness.workers.local import run_in_child
from gong.node.runtime.nursery import bare_errors

_FAILURES: Final = 3
"""After so many, one more run here saves the check less than a run."""
_OTHERS_MAX: Final = 6
"""Another bug that fails so many runs hides this one, and further runs would show little."""
_RUNS_MAX: Final = 20


@dataclass(slots=True)
class _Measurement:
    retry: Retry
    usual: Job
    budget: Budget
    show_progress: Callable[[str], None]
    failed: int = 0
    failed_at_steps: int = 0
    """The failed runs that have reached all steps, and so would count after a fix."""

    @property
    def recurrence(self) -> Recurrence:
        retry = self.retry
        runs_per_reach = (retry.outcomes.total() + 1) / (
            retry.times_reached + self.failed_at_steps + 1
        )
        run_cpu_s = round(retry.run_cpu_s * runs_per_reach, 2)
        return Recurrence(failed=self.failed, passed=retry.times_reached, run_cpu_s=run_cpu_s)

    async def run(self, out: Path, jobs: int) -> None:
        with bare_errors(InputError):
            async with until_signal(), self.budget.until_spent(), trio.open_nursery() as working:
                # Each finishes its run. Cancelling the slower ones would favour those that fail early.
                for _ in range(min(jobs, _FAILURES)):
                    working.start_soon(self._work, out)

    async def _work(self, out: Path) -> None:
        retry = self.retry
        while retry.started <= _RUNS_MAX and not self._is_enough:
            job = retry.next_job(self.usual.with_options(seed=retry.started))
            job = replace(job, report="never", allowance=Allowance(is_in_search=True))
            result = await run_in_child(job, out)
            retry.add(result)
            self.budget.meter.add_run(result.cpu_s)
            self.failed += retry.scenario.may_be(result)
            if result.outcome == "failed":
                self.failed_at_steps += reached_by(result).issuperset(retry.scenario.goals)
            if result.run is not None:
                shutil.rmtree(result.run)
            counted = self.failed + retry.times_reached
            others = retry.outcomes.total() - counted
            self.show_progress(
                f"under new schedules, {self.failed} of {counted} failed again"
                + f"; {others} more did not test the steps" * bool(others)
            )

    @property
    def _is_enough(self) -> bool:
        others = self.retry.outcomes["failed"] - self.failed
        return self.failed >= _FAILURES or others >= _OTHERS_MAX


def measure_recurrence(
    run: Path, *, budget: Budget, jobs: int, show_progress: Callable[[str], None]
) -> Recurrence:
    """Perform the runs of a check of a run in virtual time. Ctrl-C ends that early. Raises InputError."""
    retry, usual = check_of(run, {}, has_own_environment=False)
    usual = replace(usual, import_path=tuple(import_path_of(run)))
    retry.started = 1  # the first run of a check is the one that has failed
    measurement = _Measurement(retry, usual, budget, show_progress)
    with (
        as_input_error(OSError, where=str(run.parent)),
        scratch_directory(run.parent) as out,
        sharing_memory(jobs),
    ):
        trio.run(measurement.run, out, jobs)
    return measurement.recurrence


def store_recurrence(run: Path, recurrence: Recurrence) -> None:
    """Add a measurement to the result of a run, where the check of its fix reads it."""
    directory = RunDirectory(run)
    result, following = directory.read_result(), to_check(run, recurrence)
    directory.write_result(msgspec.structs.replace(result, recurrence=recurrence, next=following))
