"""Choose where the runs of a command are performed, and how many at a time."""

from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

from gong.checker.budget import sharing_memory
from gong.harness.concurrency.futures import processors
from gong.harness.errors import InputError
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.workers.local import run_in_child
from gong.harness.workers.on_cluster import run_on
lazy from gong.harness.workers.dask.workers import Workers

type Performer = Callable[[Job, Path], Awaitable[RunResult]]
"""Performs a job, stores the run in this directory, and returns its result."""


def place_runs(
    workers: Workers | None,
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
    if shares_servers:
        jobs = 1
    if workers is not None:
        return partial(run_on, workers), jobs or workers.threads
    jobs = jobs or local_jobs or max(1, processors() // 2)
    return partial(_run_among, jobs), jobs


async def _run_among(jobs: int, job: Job, out: Path) -> RunResult:
    with sharing_memory(jobs):
        return await run_in_child(job, out)
