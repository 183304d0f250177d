"""Choose where the runs of a command are performed, and how many at a time."""

from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, TypeAlias

from gong.harness.concurrency.futures import processors
from gong.harness.errors import InputError
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.workers.local import run_in_child
from gong.harness.workers.on_cluster import run_on

if TYPE_CHECKING:  # Dask is optional
    from gong.harness.remote.workers import Workers

Performer: TypeAlias = Callable[[Job, Path], Awaitable[RunResult]]
"""Performs a job, stores the run in this directory, and returns its result."""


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
