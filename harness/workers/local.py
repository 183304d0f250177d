"""Perform one run in a process of its own, which never outlives the command that has asked for it.

An adapter may leave threads or imported state behind, so runs do not share a process. Instead, each
is a fork of a worker that has imported gong; see `gong.harness.workers.worker`.
"""

import os
import pickle  # noqa: TID251 - a job passes from a parent to its child, and is never kept
import signal
import socket
import subprocess
import sys
from base64 import b64encode
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from tempfile import TemporaryFile, gettempdir
from typing import Final

import msgspec
import trio
from msgspec.structs import replace

from gong.checker.budget import parallel_jobs
from gong.findings import Finding, Kind, Level
from gong.harness.concurrency.shared_cache import contents_of, open_cache
from gong.harness.errors import InputError
from gong.harness.exit_codes import ERROR_PREFIX, ExitCode
from gong.harness.files.full_disk import FULL, require_space
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult

_PROGRAM: Final = "gong.harness.workers.worker"
CHECKING: Final = b"c"
"""What a run sends before the response, when it begins to check its history."""
_RESPONSE_MAX: Final = 100
_STOP_TIMEOUT_S: Final = 60.0
"""The time that an interrupted run gets to undo its faults and stop its servers."""


class _Worker:
    """A process that performs one run at a time. Its owner must `close` it."""

    def __init__(self, cache: Sequence[int], environment: Mapping[str, str], cwd: Path) -> None:
        with ExitStack() as files:
            self._output = files.enter_context(TemporaryFile(buffering=0))
            self._errors = files.enter_context(TemporaryFile(buffering=0))
            self._channel, theirs = socket.socketpair()
            files.enter_context(self._channel)
            with theirs:
                self._process = subprocess.Popen(  # noqa: S603
                    [sys.executable, "-P", "-m", _PROGRAM, *map(str, cache)],
                    stdin=theirs.fileno(),
                    stdout=self._output,
                    stderr=self._errors,
                    pass_fds=cache,
                    env=environment,
                    cwd=cwd,
                    start_new_session=True,
                )
            self._files = files.pop_all()
        self._cpu_s = 0.0
        self.is_idle = True
        self.is_checking = False

    async def perform(self, job: Job) -> RunResult:
        """If this is cancelled, the run stops cleanly, and the worker does not become idle again."""
        self.is_idle = False
        for file in (self._output, self._errors):
            file.seek(0)
            file.truncate()
        response = await self._exchange(b64encode(pickle.dumps((job, parallel_jobs()))) + b"\n")
        if not response:
            return self._result(self._kill())
        self.is_idle = True
        status, total_s = msgspec.json.decode(response, type=tuple[int, float])
        used_s = total_s - self._cpu_s
        self._cpu_s = total_s
        return _with_cpu_time(self._result(status), used_s)

    async def _exchange(self, request: bytes) -> bytes:
        """Send a request and return the response, which is empty if the worker has died."""
        response = b""
        with trio.socket.from_stdlib_socket(self._channel.dup()) as channel:
            try:
                with suppress(ConnectionError):
                    while request:
                        sent = await channel.send(request)
                        request = request[sent:]
                    response = await self._receive(channel)
            finally:
                if not response:  # ask the run to stop, and wait until it has
                    channel.shutdown(socket.SHUT_WR)
                    with (
                        trio.move_on_after(_STOP_TIMEOUT_S, shield=True),
                        suppress(ConnectionError),
                    ):
                        await self._receive(channel)
        return response

    async def _receive(self, channel: trio.socket.SocketType) -> bytes:
        try:
            while (received := await channel.recv(_RESPONSE_MAX)) == CHECKING:
                self.is_checking = True
        finally:
            self.is_checking = False
        return received.removeprefix(CHECKING)

    def close(self) -> None:
        with self._files:
            self._kill()

    def _kill(self) -> int:
        if self._process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)  # the group includes the fork
        return self._process.wait()

    def _result(self, status: int) -> RunResult:
        if status in {ExitCode.VALID, ExitCode.NOT_VALID, ExitCode.UNDECIDED}:
            for line in reversed(contents_of(self._output.fileno()).splitlines()):
                if line.startswith(b'{"outcome":'):  # an adapter may print too
                    return RunResult.of(msgspec.json.decode(line))
        errors = contents_of(self._errors.fileno()).decode(errors="replace")
        for error in errors.split("\n"):
            if error.startswith(ERROR_PREFIX + FULL):
                raise InputError(error.removeprefix(ERROR_PREFIX))
        require_space(Path(gettempdir()))  # the worker's output is there
        last = " ".join(errors.strip().splitlines()[-2:])
        reason = f"exit status {status}: {last}"
        if (
            status == ExitCode.DEFECT
        ):  # the run may have had a failure, so no other run makes up for it
            return RunResult.of_finding(Finding(Level.SUSPECT, reason, kind=Kind.INTERNAL_ERROR))
        # The kernel may have killed it in a check that needed too much memory.
        kind = Kind.NOT_CHECKED if status < 0 else Kind.CUT_SHORT
        return RunResult.of_finding(Finding(Level.INCONCLUSIVE, reason, kind=kind))


def _with_cpu_time(result: RunResult, total_s: float) -> RunResult:
    """Store the CPU time of a run, and attribute to gong what the supervisor has not counted."""
    result = replace(result, cpu_s=round(total_s, 3))
    if (virtual := result.virtual_time) is None:
        return result
    rest_s = round(max(0, total_s - sum(virtual.cpu_s.values())), 3)
    return replace(result, virtual_time=replace(virtual, cpu_s=virtual.cpu_s | {"gong": rest_s}))


@dataclass(frozen=True, slots=True)
class _Pool:
    start_worker: Callable[[], _Worker]
    idle: list[_Worker] = field(default_factory=list)
    busy: list[_Worker] = field(default_factory=list)


_POOL: Final[ContextVar[_Pool]] = ContextVar("pool")


@contextmanager
def reusing_workers() -> Iterator[None]:
    """Let the calls of `run_in_child` in the block share workers, and what these have computed.

    Enter it before loading a test. Its file may change the environment, and a run that inherited
    that change and made it again would differ from its replay. An inner block has no effect.
    """
    if _POOL.get(None) is not None:
        yield
        return
    with open_cache() as cache:
        pool = _Pool(partial(_Worker, cache, dict(os.environ), Path.cwd()))
        token = _POOL.set(pool)
        try:
            yield
        finally:
            _POOL.reset(token)
            for worker in pool.idle:
                worker.close()


def runs_being_checked() -> int:
    """Return how many runs of the current `reusing_workers` block have ended, but have no verdict yet."""
    pool = _POOL.get(None)
    return sum(worker.is_checking for worker in pool.busy) if pool else 0


async def run_in_child(job: Job, out: Path) -> RunResult:
    """Perform a job, and store its run under `out`. A run that breaks is undecided.

    Raises InputError if the disk is full, because all further runs would break too.
    """
    with reusing_workers():
        pool = _POOL.get()
        worker = pool.idle.pop() if pool.idle else pool.start_worker()
        pool.busy.append(worker)
        try:
            return await worker.perform(job.with_options(out=out))
        finally:
            pool.busy.remove(worker)
            if worker.is_idle:
                pool.idle.append(worker)
            else:
                worker.close()
