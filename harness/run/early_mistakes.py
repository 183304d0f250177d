"""Look for bugs in a user's workload during its run, in a process that the run never waits for.

The process is forked before the run begins, so it has the test's objects but none of the run's
connections. It reads the history file, and is outside virtual time. A slow or blocking model therefore
delays only that process, and a run without a bug takes the same course with it and without it.
"""

import os
import signal
import sys
import time
import warnings
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from io import BytesIO
from itertools import islice
from pathlib import Path
from threading import Thread  # noqa: TID251 - the child does not use Trio
from typing import Final, NoReturn

import msgspec
import trio

from gong.harness.concurrency.waiting import notify
from gong.harness.run.checks.history import guarantees_of
from gong.harness.run.observations import Progress
from gong.harness.run.phases.rehearsal import parts_of, rehearse
from gong.harness.run.preparation import PreparedRun
from gong.harness.workloads import Request, Workload
from gong.harness.workloads.custom import lacking_method, model_of
from gong.harness.workloads.order import requests_of
from gong.harness.workloads.workload import given_final
from gong.history import History, Outcome, load

_LINES_MAX: Final = 512
"""Further lines would reach further branches, but each run of a search pays for them."""
_CPU_MAX_S: Final = 2.0
"""A usual test takes a few hundredths of a second."""
_GROWTH, _LOOK_EVERY_S = 4, 0.1
_PATIENCE_S: Final = 1.0
"""A history that grows slowly is tried again after this time, which then doubles."""

type _Message = str | tuple[str, str | None]
"""A bug, or the operation and the method of a final read."""


@contextmanager
def looking_for_mistakes(
    run: PreparedRun, history: Path
) -> Iterator[Callable[[Progress], Awaitable[None]] | None]:
    """Yield a task that sets `Progress.mistake`, unless the test has no workload of its own."""
    workload, options = run.test.own_workload, run.options
    if workload is None or options.full_length:
        yield None
        return
    model = model_of(workload)
    names = guarantees_of(options, run.system.header(options), model) if model else ()
    if not (parts := parts_of(workload, is_linearizable="linearizable" in names)):
        yield partial(_listen, workload, None)
        return
    found = (each for beginning in _beginnings(history) for each in rehearse(parts, beginning))
    with forked(found) as reports:
        yield partial(_listen, workload, reports)


def _beginnings(path: Path) -> Iterator[History]:
    """Yield ever longer beginnings of a growing history, once it has a result."""
    tried, due, patience_s = 0, 0.0, _PATIENCE_S
    while tried < _LINES_MAX:
        time.sleep(_LOOK_EVERY_S)
        with suppress(FileNotFoundError), path.open("rb") as file:
            lines = [each for each in islice(file, _LINES_MAX) if each.endswith(b"\n")]
            is_large = len(lines) >= min(_GROWTH * tried, _LINES_MAX)
            if len(lines) <= max(tried, 2) or not (is_large or time.monotonic() >= due):
                continue
            history = load(BytesIO(b"".join(lines)))
            tried, due, patience_s = len(lines), time.monotonic() + patience_s, 2 * patience_s
            if any(each.outcome is Outcome.OK for each in history.operations):
                yield history


@contextmanager
def forked(found: Iterable[str | Request]) -> Iterator[int]:
    """Go through `found` in a child process. Yield the descriptor of a pipe with its messages."""
    reading, writing = os.pipe()
    parent = os.getpid()
    # If another thread holds a lock that the child needs, the child only fails to report.
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        child = os.fork()
    if child == 0:
        _report(found, writing, parent)
    os.close(writing)
    try:
        yield reading
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
        os.close(reading)


def _report(found: Iterable[str | Request], pipe: int, parent: int) -> NoReturn:
    """Whatever goes wrong in this process, the final check still decides."""
    try:
        Thread(target=_end_with, args=[parent], daemon=True).start()
        signal.signal(signal.SIGPROF, signal.SIG_DFL)
        signal.setitimer(signal.ITIMER_PROF, _CPU_MAX_S)
        sys.dont_write_bytecode = True  # a run in virtual time would see the new files
        nothing = os.open(os.devnull, os.O_RDWR)
        for descriptor in {int(each.name) for each in Path("/dev/fd").iterdir()} - {pipe}:
            os.dup2(nothing, descriptor)
        for each in found:
            message = each if isinstance(each, str) else (each.f, each.method)
            os.write(pipe, msgspec.json.encode(message) + b"\n")
    finally:
        os._exit(0)


def _end_with(parent: int) -> None:
    """Leave no process behind if gong is killed, even if the user's code blocks."""
    while os.getppid() == parent:
        time.sleep(1)
    os._exit(0)


async def _listen(workload: Workload, reports: int | None, progress: Progress) -> None:
    """Wait for the first mistake. Only the run can tell which methods its client has."""

    async def note(message: _Message) -> None:
        if isinstance(message, str):
            problem: str | None = message
        else:
            while not progress.methods:  # noqa: ASYNC110 - a child publishes them without a signal
                await trio.sleep(_LOOK_EVERY_S)
            request = Request(message[0], method=message[1])
            problem = lacking_method(request, progress.methods, workload.file)
        progress.mistake = progress.mistake or problem
        notify()

    for each in requests_of(given_final(workload)):
        await note((each.f, each.method))
    if reports is None:
        return
    torn = b""
    async with trio.lowlevel.FdStream(os.dup(reports)) as stream:
        async for data in stream:
            *lines, torn = (torn + data).split(b"\n")
            for line in dict.fromkeys(lines):
                await note(msgspec.json.decode(line, type=_Message))
