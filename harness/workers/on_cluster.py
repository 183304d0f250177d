"""Perform jobs on the machines of a Dask cluster, and fetch their run directories."""

import atexit
import os
import shutil
from concurrent.futures import Executor
from contextlib import ExitStack
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Final, Literal

import trio

from gong.harness.run.factories.configuration import fault_names
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.workers.dask.files import pack, portable, unpack
from gong.harness.workers.local import reusing_workers, run_in_child

_MAY_NAME_FILES: Final[tuple[Literal["test", "system", "workload"], ...]] = (
    "test",
    "system",
    "workload",
)
_POLL_INTERVAL_S: Final = 0.1


async def run_on(workers: Executor, job: Job, out: Path) -> RunResult:
    """Do what `run_in_child` does, on a worker. The nodes' data directories are not fetched."""
    future = workers.submit(_run_and_pack, portable_job(job), os.path.relpath(out))  # noqa: ASYNC240
    try:
        while not future.done():  # noqa: ASYNC110 - a thread could not be cancelled
            await trio.sleep(_POLL_INTERVAL_S)
    finally:
        future.cancel()
    result, archive = future.result()
    await trio.to_thread.run_sync(unpack, archive, out)
    return result


def names_in(job: Job) -> list[str]:
    """Return the names in a job that may refer to the user's files."""
    options = job.options
    names = [options.get(option) for option in _MAY_NAME_FILES]
    return [*filter(None, names), *fault_names(options.get("faults", ()))]


def portable_job(job: Job) -> Job:
    """Return the job with paths that are valid on a worker."""
    options = job.options.copy()
    for option in _MAY_NAME_FILES:
        if name := options.get(option):
            options[option] = portable(name)[0]
    if faults := fault_names(options.get("faults", ())):
        options["faults"] = tuple(portable(name)[0] for name in faults)
    return replace(job, options=options)


@cache
def _reuse_workers_until_exit() -> None:
    """Keep the workers for the life of this process, which serves only one command."""
    stack = ExitStack()
    stack.enter_context(reusing_workers())
    atexit.register(stack.close)


def _run_and_pack(job: Job, out: str) -> tuple[RunResult, bytes]:
    _reuse_workers_until_exit()
    result = trio.run(run_in_child, job, Path(out))
    if result.run is None:
        return result, pack([], Path())
    run = Path(result.run)
    shutil.rmtree(run / "data", ignore_errors=True)
    archive = pack(filter(Path.is_file, run.rglob("*")), run.parent)
    shutil.rmtree(run)
    return result, archive
