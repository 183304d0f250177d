"""The function `gong.run`."""

from dataclasses import replace
from os import PathLike
from pathlib import Path
from signal import raise_signal
from typing import Any

from gong.harness.loading.jobs import prepare_job
from gong.harness.run.launch import (
    FinishedRun,
    conclude_run,
    job_for,
    perform,
    refuse_misplaced_call,
)
from gong.harness.run.result import RunResult
from gong.harness.run.user_tests.definition import Test


def run(
    test: Test,
    *,
    out: str | PathLike[str] | None = None,
    replay: str | PathLike[str] | None = None,
    **changes: Any,  # noqa: ANN401 - as in `Test`
) -> FinishedRun:
    """Perform a test as `gong run` does, and return its result. A violation raises no exception.

    The result has `outcome`, `path`, `assert_passed()` and `result`, the object of `--json`.

    Args:
        test: the test.
        out: the directory in which the run directory is created, by default `runs`.
        replay: a run directory of this test, whose options and faults are repeated.
        changes: fields of the test to replace, such as `seed=7`.

    Raises:
        InputError: the test cannot start, for example because its server is not installed.
    """
    refuse_misplaced_call("gong.run")
    changed = replace(test, **changes)
    job = job_for(test, changed, changes)
    if out is not None:
        job = job.with_options(out=Path(out))
    if replay is not None:
        job = replace(job, replay=Path(replay))
    prepared = prepare_job(job, changed)
    directory, observed = perform(prepared)
    finished = conclude_run(prepared, directory, observed)
    if observed.remarks.signal is not None:
        raise_signal(observed.remarks.signal)  # Ctrl-C must also stop the caller, such as pytest
    RunResult.of(finished.result).require_fit_workload()
    return finished
