"""A deterministic version of `trio.to_thread.run_sync`.

Each call runs in a real thread, but only while the Trio thread waits for it. The two never run at
the same time, so nothing depends on their relative speed. When the call syncs a file or sleeps, its
thread stops and the simulation continues. A crash can interrupt the call at those points.
"""

import ctypes
from collections.abc import Callable
from contextvars import Context, copy_context
from functools import partial
from threading import Lock, Thread  # noqa: TID251 - Trio's own threads are what this replaces
from typing import Any, Final, cast

import trio

from gong.harness.simulation.programs.draws import Stream
from gong.harness.simulation.programs.hosts import CURRENT, JOB, HostCrashed, Life
from gong.harness.simulation.programs.rates import SECOND, US
from gong.harness.simulation.programs.watchdog import Hung

_sleep_forever: Final = trio.sleep_forever

_HAND_OVER_MAX: Final = 50 * US
"""The longest delay between requesting a thread and its first step. The value is a guess."""

_Wanted = int | Callable[[], None] | None
"""Why a thread stopped: to let time pass, to run an action in the Trio thread, or (None) because
its call has ended.
"""


class _Worker:
    """A thread that takes turns with the Trio thread. `switch()` runs one turn."""

    def __init__(self) -> None:
        self._call: Callable[[], None] | None = None
        self._turn, self._back = Lock(), Lock()
        self._turn.acquire()
        self._back.acquire()
        self._wanted: _Wanted = None
        self._thread = Thread(target=self._work, daemon=True, name="a simulated thread")
        self._thread.start()

    def begin(self, call: Callable[[], None]) -> _Wanted:
        """Start a call, and return the reason for its first stop."""
        self._call = call
        return self.switch()

    def switch(self) -> _Wanted:
        """Run the worker until it stops again. The Trio thread calls this."""
        self._turn.release()
        try:
            # Poll, so that the watchdog's handler runs even if the signal woke the other thread.
            while not self._back.acquire(timeout=1.0):
                pass
        except Hung:
            self._interrupt()
            raise
        return self._wanted

    def stop(self, wanted: _Wanted) -> None:
        """Hand control back and wait for the next turn. The worker thread calls this."""
        self._wanted = wanted
        self._back.release()
        self._turn.acquire()

    def end(self) -> None:
        """Make the thread exit."""
        self._call = None
        self._turn.release()

    def _interrupt(self) -> None:
        """Break the thread out of an endless loop, and make it exit."""
        ident = ctypes.c_ulong(self._thread.ident or 0)
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ident, ctypes.py_object(HostCrashed))
        self.end()

    def _work(self) -> None:
        self._turn.acquire()
        while self._call is not None:
            self._call()
            self.stop(None)


class Job:
    """One call in a thread."""

    def __init__(self, life: Life, worker: _Worker) -> None:
        self._life = life
        self._worker = worker
        self.owed = 0
        """Virtual time that must still pass before the call's next effect is visible."""

    def pause(self, duration: int) -> None:
        """Let virtual time pass. Code in the worker thread calls this."""
        duration, self.owed = duration + self.owed, 0
        self._worker.stop(duration)
        self._life.check()

    def outside(self, action: Callable[[], None]) -> None:
        """Run `action` in the Trio thread."""
        self._worker.stop(action)
        self._life.check()

    def pause_later(self, duration: int) -> None:
        """Let time pass at the next pause or at the end, which saves a costly thread switch."""
        self.owed += duration


class _Call[T]:
    """A function that is being executed by a worker thread."""

    def __init__(self, life: Life, worker: _Worker, function: Callable[[], T]) -> None:
        self.worker = worker
        self.job = Job(life, worker)
        self._life = life
        self._function = function
        self._context: Context = copy_context()
        self._context.run(JOB.set, self.job)
        self._result: T | None = None
        self._error: BaseException | None = None

    def begin(self) -> _Wanted:
        """Start the function, unless the incarnation has already ended."""
        return self.worker.begin(partial(self._context.run, self._work))

    def result(self) -> T:
        """Return the function's result, or raise its exception."""
        if self._error is not None:
            try:
                raise self._error
            finally:
                self._error = None  # avoid a reference cycle through the traceback
        return cast("T", self._result)

    def _work(self) -> None:
        try:
            self._life.check()
            self._result = self._function()
        except BaseException as error:
            self._error = error


class Threads:
    """All threads of a run."""

    def __init__(self, draws: Stream, spawn: Callable[..., None]) -> None:
        self._draws = draws
        self._spawn = spawn
        self._idle: list[_Worker] = []

    async def run_sync[T](
        self,
        sync_fn: Callable[..., T],
        *args: Any,  # noqa: ANN401 - as Trio's
        thread_name: str | None = None,
        abandon_on_cancel: bool = False,
        cancellable: bool = False,
        limiter: trio.CapacityLimiter | None = None,
    ) -> T:
        """Behave like `trio.to_thread.run_sync`."""
        life = CURRENT.get()
        assert life is not None
        if limiter is not None:
            async with limiter:
                return await self._run(life, partial(sync_fn, *args), abandon_on_cancel)
        return await self._run(life, partial(sync_fn, *args), abandon_on_cancel or cancellable)

    def close(self) -> None:
        """End all idle threads."""
        for worker in self._idle:
            worker.end()
        self._idle.clear()

    async def _run[T](self, life: Life, function: Callable[[], T], may_abandon: bool) -> T:
        await trio.lowlevel.checkpoint_if_cancelled()
        life.check()
        # Use an empty context, so that no note says that the host has started a real thread.
        worker = self._idle.pop() if self._idle else Context().run(_Worker)
        call = _Call(life, worker, function)
        hand_over = self._draws.below(_HAND_OVER_MAX)
        if may_abandon:
            # The caller may be cancelled while the thread continues, as in Trio.
            done = trio.Event()
            self._spawn(life, self._finish, life, call, hand_over, done)
            await done.wait()
        else:
            await self._finish(life, call, hand_over, None)
        life.check()
        return call.result()

    async def _finish(
        self, life: Life, call: _Call[Any], wait: int, done: trio.Event | None
    ) -> None:
        """Give the thread turns until its call ends."""
        await _sleep_shielded(life, wait)
        wanted = call.begin()
        while wanted is not None:
            if isinstance(wanted, int):
                await _sleep_shielded(life, wanted)
            else:
                wanted()
            wanted = call.worker.switch()
        if call.job.owed:
            await _sleep_shielded(life, call.job.owed)
        self._idle.append(call.worker)
        if done is not None:
            done.set()


async def _sleep_shielded(life: Life, duration: int) -> None:
    until = (life.host.world.agenda.now + duration) / SECOND
    with trio.CancelScope(shield=True, deadline=until) as scope:
        life.scopes[scope] = None
        try:
            await _sleep_forever()
        finally:
            del life.scopes[scope]
