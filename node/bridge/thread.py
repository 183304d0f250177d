"""A thread that runs Trio for as long as its first job lasts, and other jobs during that time.

Jobs and results cross in batches. Each wake-up hands over the GIL, so calls that crossed one by one
would reach the replica one by one, and each would cost a slot and a sync of its own.
"""

# ruff: noqa: ANN401, TID251 - any value may cross between the threads

import os
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import Context, copy_context
from types import TracebackType
from typing import Any, Final

import outcome
import trio

from gong.node.bridge.callers import BlockingSignal, Caller, Signal

_PAUSE_S: Final = 0.00005
_PAUSES_MAX: Final = 10
"""How long, and how often, Trio sleeps for more jobs from the callers that it has just woken."""

_opener = trio.lowlevel.RunVar[Context]("opener")


def opener_context() -> Context:
    """Return the `contextvars` of the code that has started this thread, or else the current ones."""
    try:
        return _opener.get()
    except LookupError:
        return copy_context()


class Job:
    """One call in the Trio thread. Its outcome may be read once `done` is set."""

    def __init__(self, function: Callable[[], Awaitable[Any]], done: Signal, *also: Signal) -> None:
        self._function = function
        self.done = done
        self.signals = [done, *also]
        self.scope = trio.CancelScope()
        self.is_cancelled = False
        self.value: Any = None
        self.error: BaseException | None = None

    async def run(self) -> None:
        """Call the function, and keep its outcome."""
        if self.is_cancelled:
            self.scope.cancel()
        try:
            with self.scope:
                self.value = await self._function()
        except BaseException as error:
            self.error = error

    def cancel(self) -> None:
        """Cancel the function. Only the Trio thread may call this."""
        self.scope.cancel()

    def result(self) -> Any:
        """Return the function's result, or raise its exception."""
        if self.error is not None:
            raise self.error
        return self.value


class CallbackJob:
    """A job without a task, which would cost a third of the CPU time of a replicated call.

    `start` and `cancel` run in the Trio thread, and must not block. Unless `start` raises or the job
    is cancelled, the object must call `TrioThread.finish(done)`, at the latest when it closes.
    """

    __slots__ = ("cancel", "done", "error", "is_cancelled", "start")

    def __init__(self, start: Callable[[], None], cancel: Callable[[], None], done: Signal) -> None:
        self.start, self.cancel, self.done = start, cancel, done
        self.is_cancelled = False
        self.error: BaseException | None = None

    def result(self) -> None:
        """Raise the exception that has kept the job from starting, if there is one."""
        if self.error is not None:
            raise self.error


class TrioThread:
    """The home of one object. Each job has a waiting caller, which bounds their number."""

    def __init__(
        self, name: str, caller: Caller, *, closed: type[Exception], cut_short: type[Exception]
    ) -> None:
        """A job fails with `closed` if it comes too late, or with `cut_short` if it had started."""
        self.caller = caller
        self._name = name
        self._closed = closed
        self._cut_short = cut_short
        self._process = os.getpid()
        self._opener = copy_context()
        self._thread: threading.Thread | None = None
        self._token: trio.lowlevel.TrioToken | None = None
        self._nursery: trio.Nursery | None = None
        self._jobs: dict[Job, None] = {}
        self._submitted: deque[Job | CallbackJob] = deque()
        self._is_woken = False
        self._finished: list[Signal] = []
        self._expected = 0
        """The number of callers that were last woken together, until the next jobs are started."""
        self._failure: BaseException | None = None
        self._traceback: TracebackType | None = None

    def start(self, first: Job) -> None:
        """Start the thread. `first` is done when all jobs have ended and Trio has finished."""
        # As a daemon, it does not hold up the exit of a program that never leaves the block.
        self._thread = threading.Thread(
            target=self._run, args=(first,), name=f"gong {self._name}", daemon=True
        )
        self._thread.start()

    def join(self) -> None:
        """Wait for the end of the thread, which is immediate once its first job is done."""
        assert self._thread is not None
        self._thread.join()

    def submit(self, job: Job | CallbackJob) -> None:
        """Start another job."""
        self._check_process()
        self._submitted.append(job)
        if not self._is_woken:
            self._is_woken = True
            self.caller.soon(self._wake)

    def cancel(self, job: Job | CallbackJob) -> None:
        """Cancel a job, without waiting for it."""
        job.is_cancelled = True
        self.post(job.cancel)
        self._wake()  # Ctrl-C may have interrupted `submit`

    async def call(self, job: Job | CallbackJob) -> Any:
        """Return the result of a new job, which is cancelled together with its caller."""
        try:
            self.submit(job)
            await job.done.wait()
        except BaseException:
            self.cancel(job)
            raise
        return job.result()

    def finish(self, done: Signal) -> None:
        """Wake the caller of a job, together with those of the others that end in this turn."""
        if not self._finished:
            self.post(self._wake_finished)
        self._finished.append(done)

    def job(self, function: Callable[[], Awaitable[Any]]) -> Job:
        """Return a job for the current caller."""
        self.caller.check()
        return Job(function, self.caller.signal())

    def call_plain(self, function: Callable[[], Any]) -> Any:
        """Call a function that is not async. Even an event loop blocks until it has returned."""
        done = BlockingSignal(self.caller)
        outcomes: list[outcome.Outcome[Any]] = []

        def call() -> None:
            outcomes.append(outcome.capture(function))
            done.set()

        if threading.current_thread() is self._thread or not self.post(call):
            return function()
        done.block()
        return outcomes[0].unwrap()

    def post(self, function: Callable[[], object]) -> bool:
        """Call a function in the thread soon. Return False if Trio is not running there."""
        self._check_process()
        if self._token is not None:
            with suppress(trio.RunFinishedError):
                self._token.run_sync_soon(function)
                return True
        return False

    def _check_process(self) -> None:
        if os.getpid() != self._process:
            raise RuntimeError(f"the {self._name} was opened before a fork; open it afterwards")

    def _wake(self) -> None:
        if not self.post(self._gather_submitted):
            self._spawn_submitted()

    def _gather_submitted(self) -> None:
        """Let threads that call in a loop have the GIL first, or each batch would split in two."""
        expected, self._expected = self._expected, 0
        for _ in range(_PAUSES_MAX):
            if not 0 < (before := len(self._submitted)) < expected:
                break
            time.sleep(_PAUSE_S)
            if len(self._submitted) == before:
                break
        self._spawn_submitted()

    def _spawn_submitted(self) -> None:
        self._is_woken = False
        with suppress(IndexError):  # after the end, several threads may empty the queue
            while True:
                self._spawn(self._submitted.popleft())

    def _run(self, first: Job) -> None:
        try:
            trio.run(self._main, first)
        except BaseException as error:  # for example, Trio got no file descriptor
            first.error = error
        self.caller.set_all(first.signals)

    async def _main(self, first: Job) -> None:
        self._token = trio.lowlevel.current_trio_token()
        _opener.set(self._opener)
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            await first.run()
            self._nursery = None
            if first.error is not None:
                self._failure, self._traceback = first.error, first.error.__traceback__
            for job in self._jobs:
                job.scope.cancel()

    def _spawn(self, job: Job | CallbackJob) -> None:
        if self._nursery is None:
            job.error = self._why_ended(self._closed(f"the {self._name} is closed"))
            self.caller.set_all(job.signals if isinstance(job, Job) else [job.done])
        elif isinstance(job, Job):
            self._jobs[job] = None
            self._nursery.start_soon(self._perform, job, name=self._name)
        elif not job.is_cancelled:
            try:
                job.start()
            except Exception as error:
                job.error = error
                self.finish(job.done)

    async def _perform(self, job: Job) -> None:
        await job.run()
        del self._jobs[job]
        if job.scope.cancelled_caught and not job.is_cancelled:
            why = f"the {self._name} was closed during the call"
            job.error = self._why_ended(self._cut_short(why))
        is_first = not self._finished
        self._finished += job.signals
        if is_first:
            if self._jobs:
                await trio.lowlevel.checkpoint()  # others may end in the same turn
            self._wake_finished()

    def _wake_finished(self) -> None:
        finished, self._finished = self._finished, []
        self._expected = len(finished)
        self.caller.set_all(finished)

    def _why_ended(self, usual: Exception) -> BaseException:
        # Each raise would lengthen the traceback of the shared exception.
        return usual if self._failure is None else self._failure.with_traceback(self._traceback)
