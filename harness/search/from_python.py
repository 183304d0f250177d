"""`gong.search`: a search for scripts and for pytest."""

import os
import sys
from dataclasses import replace
from math import inf
from os import PathLike
from pathlib import Path
from signal import raise_signal
from typing import Any

from gong.harness.concurrency.futures import processors
from gong.harness.errors import InputError
from gong.harness.planning.options import OPTIONS
from gong.harness.run.job import Job
from gong.harness.run.launch import FinishedRun, job_for, refuse_misplaced_call
from gong.harness.run.result import CODES
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.user_tests.definition import Test
from gong.harness.run.user_tests.pickling import pickled_test
from gong.harness.run.user_tests.references import UNNAMED
from gong.harness.search.planning import Trial, try_out
from gong.harness.search.running import Search
from gong.harness.search.stored import read_failures
from gong.harness.search.tally import Tally
from gong.harness.workers.cpu_meter import CpuMeter
from gong.harness.workers.local import reusing_workers
from gong.harness.workers.placement import place_runs


def search(
    test: Test,
    seconds: float | None = None,
    *,
    rounds: int | None = None,
    cpu: float | None = None,
    out: str | PathLike[str] | None = None,
    failures: str | PathLike[str] | None = None,
    record: str | PathLike[str] | None = None,
    keep_going: bool = False,
    jobs: int | None = None,
    **changes: Any,  # noqa: ANN401 - as in `Test`
) -> FinishedRun:
    """Search for a failure as `gong search` does, and return a result as `gong.run` does.

    A failure raises no exception, so call `assert_passed()` in a test. If no run decides the search, the
    result's `path` is `out`.

    Args:
        test: the test.
        seconds: the real time after which the search ends. It is required unless `rounds` is given.
        rounds: the number of complete rounds after which the search ends.
        cpu: the CPU time in seconds, of all its processes together, after which the search also ends.
        out: the directory in which a failed run is kept, by default `runs`.
        failures: a directory in which each failure is stored. Those in it are tried first.
        record: the directory for the record and the page of the search, by default a new one in
            `out`. If it has a record, the search continues from that.
        keep_going: whether to go on after a failure, and keep one run of each kind.
        jobs: the number of concurrent runs. By default, the search uses all cores, or its share of
            them under pytest-xdist.
        changes: fields of the test to replace, such as `seed=7`.

    Raises:
        InputError: the test cannot start, for example because its server is not installed.
    """
    refuse_misplaced_call("gong.search")
    _validate(test, seconds, cpu, jobs, rounds)
    meter = CpuMeter()
    changed = replace(test, **changes)
    job = _varied_job(test, changed, changes)
    folder = None if failures is None else Path(failures)
    with reusing_workers():
        trial = try_out(job, read_failures(folder) if folder else {}, changed)
        _announce(trial)
        cores = _default_jobs(is_virtual=trial.is_virtual)
        perform, jobs = place_runs(
            None, jobs, shares_servers=trial.shares_servers, local_jobs=cores
        )
        searching = Search(
            perform=perform,
            job=_with_code(job, changed),
            trial=trial,
            tally=Tally(
                first_seed=trial.seed,
                limit_s=seconds or inf,
                rounds=trial.rounds(rounds),
                cpu_limit_s=cpu or inf,
                keeps_going=keep_going,
                meter=meter,
            ),
            jobs=jobs,
            out=Path(out or OPTIONS["out"].default),
            failures=folder,
            record=None if record is None else Path(record),
        )
        result = searching.run()
    if searching.signal is not None:
        raise_signal(searching.signal)  # Ctrl-C must also stop the caller, such as pytest
    directory = RunDirectory(Path(result.run or searching.out))
    return FinishedRun(directory, result.as_json(), CODES[result.outcome])


def _announce(trial: Trial) -> None:
    """Also keep the reason for real time in the result, because a script may not show stderr."""
    trial.announce()
    if trial.why_real_time:
        trial.notes.append(f"this search ran in real time: {trial.why_real_time}")


def _varied_job(test: Test, changed: Test, changes: dict[str, Any]) -> Job:
    job = job_for(test, changed, changes).with_options(vary=changed.vary is not False)
    if job.options["test"] is None:  # the test has no objects, so its options describe it
        return job.with_options(**changed.options)
    return job


def _with_code(job: Job, test: Test) -> Job:
    """Add what a worker needs in order to load the test."""
    job = replace(job, import_path=tuple(str(Path(entry).absolute()) for entry in sys.path))
    if job.options["test"] == UNNAMED:
        return replace(job, pickled_test=pickled_test(test))
    return job


def _default_jobs(*, is_virtual: bool) -> int:
    """Share the cores with the other workers of pytest-xdist. A run in real time needs two."""
    sharing = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    cores_per_run = 1 if is_virtual else 2
    return max(1, processors() // sharing // cores_per_run)


def _validate(test: object, seconds: object, cpu: object, jobs: object, rounds: object) -> None:
    if not isinstance(test, Test):
        raise InputError(f"gong.search: test is {test!r}; expected a gong.Test")
    has_only_rounds = seconds is None and rounds is not None
    if not has_only_rounds and not (isinstance(seconds, int | float) and 0 < seconds < inf):
        raise InputError(f"gong.search: seconds is {seconds!r}; expected a finite number above 0")
    if cpu is not None and not (isinstance(cpu, int | float) and 0 < cpu < inf):
        raise InputError(f"gong.search: cpu is {cpu!r}; expected a finite number above 0")
    for name, count in ("jobs", jobs), ("rounds", rounds):
        if count is not None and not (isinstance(count, int) and count > 0):
            raise InputError(f"gong.search: {name} is {count!r}; expected an integer above 0")
