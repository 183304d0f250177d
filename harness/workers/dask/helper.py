"""Run a task on a Dask worker, in a helper process.

Dask runs tasks in threads, but simulations and checks need a process of their own: they use
signals, global counters and memory limits. Each thread of a worker therefore keeps one helper. It
exits, and removes its copy of the user's files, when its input closes or it has been idle.
"""

import io
import os
import pickle  # noqa: TID251 - Dask itself runs pickles from whoever reaches the scheduler
import select
import signal
import subprocess
import sys
import tempfile
import threading  # noqa: TID251 - no Trio runs in a Dask worker
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from hashlib import sha256
from importlib.metadata import version
from pathlib import Path
from queue import Empty, Queue
from typing import Any, Final, NamedTuple

lazy from distributed import get_worker

import gong
from gong.checker.budget import sharing_memory
from gong.harness.errors import InputError, WorkLost
from gong.harness.workers.dask.files import unpack

_IDLE_S: Final = 10.0
"""A helper is replaced if it has been idle for this long. It exits by itself after twice that."""
_STOP_TIMEOUT_S: Final = 70.0
"""Enough for a run to stop its servers."""
_LOOK_AGAIN_S: Final = 0.2
_threads: Final = threading.local()


class Session(NamedTuple):
    """What all tasks of one command share."""

    name: str
    build: str
    """The `build` of the command's gong."""
    directory: str
    """The command's working directory."""
    jobs: int
    """The greatest number of tasks that run on one machine at a time, and share its memory."""


@cache
def build() -> str:
    """Return gong's version with a digest of its source, which tells commits apart."""
    digest = sha256()
    for directory, inside, names in os.walk(Path(gong.__file__).parent, followlinks=True):
        inside.sort()
        for name in sorted(name for name in names if name.endswith(".py")):
            digest.update(Path(directory, name).read_bytes())
    return f"{version('gong')} (source {digest.hexdigest()[:8]})"


def run_task(session: Session, files: bytes, call: bytes) -> bytes:
    """Perform a pickled call in this thread's helper, and return the pickled outcome."""
    worker = get_worker()
    if build() != session.build:
        raise InputError(mismatch(worker.address, build(), session.build))
    helper: _Helper | None = getattr(_threads, "helper", None)
    if helper is None or not helper.serves(session):
        if helper is not None:
            helper.close()
        helper = _threads.helper = _Helper(session, files)
    task = worker.state.tasks[worker.get_current_task()]
    return helper.perform(call, is_cancelled=lambda: task.state == "cancelled")


def mismatch(worker: str, theirs: str, ours: str) -> str:
    """Return the message that refuses a worker."""
    return (
        f"--scheduler: the worker {worker} has gong {theirs}, but this is {ours}; install the same "
        "gong everywhere, and restart the workers"
    )


class _Helper:
    """The worker's end of a helper process."""

    def __init__(self, session: Session, files: bytes) -> None:
        self._session = session
        self._used_at = time.monotonic()
        self._process = subprocess.Popen(  # noqa: S603
            [sys.executable, "-P", "-m", __name__],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,
        )
        self._send((session.directory, session.jobs, files))

    def serves(self, session: Session) -> bool:
        is_fresh = time.monotonic() - self._used_at < _IDLE_S
        return session == self._session and is_fresh and self._process.poll() is None

    def perform(self, call: bytes, *, is_cancelled: Callable[[], bool]) -> bytes:
        responses = self._process.stdout
        assert responses is not None
        self._send(call)
        while not select.select([responses], [], [], _LOOK_AGAIN_S)[0]:
            if is_cancelled():
                self.close()
                raise WorkLost("the task was cancelled")
        try:
            outcome: bytes = pickle.load(responses)  # noqa: S301
        except (EOFError, pickle.UnpicklingError) as error:
            self.close()
            status = self._process.returncode
            raise WorkLost(f"a task's process on a worker exited with status {status}") from error
        self._used_at = time.monotonic()
        return outcome

    def close(self) -> None:
        if self._process.stdin is not None and not self._process.stdin.closed:
            try:
                self._process.communicate(timeout=_STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                self._process.kill()
                self._process.wait()

    def _send(self, message: object) -> None:
        assert self._process.stdin is not None
        with suppress(BrokenPipeError):  # `perform` finds that the helper has exited
            pickle.dump(message, self._process.stdin)
            self._process.stdin.flush()


def _serve() -> None:
    """Perform the calls that arrive on standard input."""
    requests, responses = os.fdopen(os.dup(0), "rb", buffering=0), os.fdopen(os.dup(1), "wb")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)  # the user's code may print
    signal.signal(signal.SIGINT, signal.default_int_handler)
    messages: Queue[Any] = Queue(1)

    def receive() -> None:
        reader = io.BufferedReader(requests)
        with suppress(EOFError, pickle.UnpicklingError):
            while True:
                messages.put(pickle.load(reader))  # noqa: S301
        os.kill(os.getpid(), signal.SIGINT)

    with suppress(KeyboardInterrupt, Empty), tempfile.TemporaryDirectory(prefix="gong-") as root:
        Path(root).chmod(0o755)  # a server may run under another account
        threading.Thread(target=receive, daemon=True).start()
        directory, jobs, files = messages.get()
        unpack(files, Path(root))
        (copy := Path(root, directory.lstrip("/"))).mkdir(parents=True, exist_ok=True)
        os.chdir(copy)
        sys.path.insert(0, str(copy))
        with sharing_memory(jobs):
            while True:
                pickle.dump(_outcome_of(messages.get(timeout=2 * _IDLE_S)), responses)
                responses.flush()


def _outcome_of(call: bytes) -> bytes:
    """Return the pickled pair of a result and None, or of None and an exception."""
    try:
        return pickle.dumps((pickle.loads(call)(), None))  # noqa: S301
    except Exception as error:
        error.add_note(f"on a worker:\n{traceback.format_exc()}")
        return pickle.dumps((None, error))


if __name__ == "__main__":
    _serve()
