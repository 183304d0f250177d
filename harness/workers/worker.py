"""A worker of `gong.harness.workers.local`: it imports gong once, and forks for each job.

Its standard input is a socket, on which it receives each pickled `Job` as a line of Base64, with the
number of parallel jobs. It responds with the exit status and its CPU time so far. The fork prints the
result as JSON. If the input ends, the current run stops cleanly and the worker exits. The worker itself
never loads a user's code.
"""

import gc
import os
import pickle  # noqa: TID251 - a job passes from a parent to its child, and is never kept
import signal
import sys
from base64 import b64decode
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from importlib import import_module
from pathlib import Path
from threading import Thread  # noqa: TID251 - it must also work before and after Trio runs
from typing import NoReturn

if __name__ == "__main__":
    gc.disable()  # its passes would take a fifth of the time of the imports; each fork enables it

import msgspec

from gong.checker.budget import sharing_memory
from gong.harness.concurrency import shared_cache
from gong.harness.concurrency.quick_exit import quick_exit
from gong.harness.exit_codes import ExitCode, exit_code_of
from gong.harness.files.scratch import in_use, remove_if_abandoned
from gong.harness.formatting.terminal import echo
from gong.harness.loading.jobs import prepare_job
from gong.harness.run.job import Job
from gong.harness.run.launch import launch
from gong.harness.run.stored.replay import project_of
from gong.harness.run.supervised.inputs import import_path_of
from gong.harness.workers.local import CHECKING


def _serve(cache: list[int]) -> None:
    shared_cache.join(cache)
    requests = os.fdopen(os.dup(0), "rb")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # a user's code must not read the requests
    modules: list[str] = []
    for line in requests:
        job, jobs = pickle.loads(b64decode(line))  # noqa: S301 - only the parent has the socket
        for name in modules:
            import_module(name)
        gc.freeze()  # a collection in the fork would copy every page
        with in_use(job.options["out"]), shared_cache.unnamed_file() as imported:
            if (child := os.fork()) == 0:
                Thread(target=_stop_when_closed, args=[requests.fileno()], daemon=True).start()
                _run(partial(_perform, job, jobs, requests.fileno()), imported)
            status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
            modules = shared_cache.contents_of(imported).decode().split()
        try:
            os.write(requests.fileno(), msgspec.json.encode([status, _cpu_s()]))
        except BrokenPipeError:  # the command has been killed
            remove_if_abandoned(job.options["out"])


def _cpu_s() -> float:
    """Return the CPU time of the worker and of all runs that have ended."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def _stop_when_closed(descriptor: int) -> None:
    os.read(descriptor, 1)
    os.kill(os.getpid(), signal.SIGTERM)


def _run(perform: Callable[[], ExitCode], imported: int) -> NoReturn:
    """Perform a run, and list the modules of gong that the worker should import for the next."""
    known = set(sys.modules)
    gc.enable()
    try:
        status = exit_code_of(perform)
    except SystemExit as ended:
        status = ended.code if isinstance(ended.code, int) else ExitCode.DEFECT
    new = [name for name in list(sys.modules) if name.startswith("gong.") and name not in known]
    os.write(imported, " ".join(new).encode())
    quick_exit(status)


def _perform(job: Job, jobs: int, channel: int) -> ExitCode:
    def announce_check() -> None:
        with suppress(BrokenPipeError):  # the command has been killed
            os.write(channel, CHECKING)

    for name in job.left_out_variables:
        os.environ.pop(name, None)
    if job.replay is not None:
        job = _enter_project(job, job.replay)
    with sharing_memory(jobs):
        finished = launch(prepare_job(job), report=job.report, on_check=announce_check)
    echo(msgspec.json.encode(finished.result))
    return finished.code


def _enter_project(job: Job, run: Path) -> Job:
    """Change to the directory of a replayed run's test, and return the job as seen from there."""
    if project := project_of(run, job.options):
        run, job = run.absolute(), job.with_options(out=job.options["out"].absolute())
        os.chdir(project)
    return replace(job, replay=run, import_path=tuple(import_path_of(run)))


if __name__ == "__main__":
    _serve([int(descriptor) for descriptor in sys.argv[1:]])
