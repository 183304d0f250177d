"""Run a Trio event loop in its own thread, for synchronous tests and asyncio tests."""

import threading  # noqa: TID251 - the caller's thread is not Trio's
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager
from functools import partial
from inspect import iscoroutine
from types import TracebackType
from typing import Any, Final, Self

import trio

from gong.harness.adapters.catalogue import UnknownSystem
from gong.harness.concurrency.own_pauses import PauseAwareClock
from gong.harness.errors import StartError, UserCodeError
from gong.harness.testing.errors import Misuse, NotJudged, ServerEnded
from gong.harness.virtual.supervisor import is_supervised

PLAIN: Final = (NotJudged, Misuse, ServerEnded, StartError, UnknownSystem, UserCodeError)
"""Errors that are shown without gong's part of the traceback, which would add nothing."""

_NAME: Final = "gong's loop"


def run_noticing_pauses[T](
    run: Callable[..., T], /, *args: object, clock: trio.abc.Clock | None = None, **named: object
) -> T:
    """Call a function such as `trio.run` with gong's clock, unless the time is simulated."""
    if clock is None and not is_supervised():
        clock = PauseAwareClock()
    return run(*args, clock=clock, **named)


class LoopThread:
    """A Trio loop that runs during the `with` block. Leaving the block waits for the thread."""

    def __enter__(self) -> Self:
        started: Future[None] = Future()
        # The thread is a daemon so that an aborted test run cannot hang here. The servers' keepers
        # detect the exit of this process themselves.
        run = partial(run_noticing_pauses, trio.run, self._main, started)
        self._thread = threading.Thread(target=run, name=_NAME, daemon=True)
        self._thread.start()
        started.result()
        return self

    def __exit__(self, *_: object) -> None:
        self._token.run_sync_soon(self._end.set)
        self._thread.join()

    async def _main(self, started: Future[None]) -> None:
        self._token = trio.lowlevel.current_trio_token()
        self._end = trio.Event()
        async with trio.open_nursery() as self._nursery:
            started.set_result(None)
            await self._end.wait()
            self._nursery.cancel_scope.cancel()

    def run[**P](self, call: Callable[P, object], *args: P.args, **named: P.kwargs) -> Any:  # noqa: ANN401
        """Call a function on the loop, await it if it is async, and return its result."""
        __tracebackhide__ = True

        async def awaited() -> object:
            result = call(*args, **named)
            return await result if iscoroutine(result) else result

        try:
            return trio.from_thread.run(awaited, trio_token=self._token)
        except PLAIN as why:
            raise why.with_traceback(None) from None

    def start_soon(self, task: Callable[[], Awaitable[None]]) -> None:
        """Start a task, which is cancelled when the loop ends."""
        self.run(self._nursery.start_soon, task)

    def set(self, event: trio.Event) -> None:
        """Set an event on the loop without waiting."""
        self._token.run_sync_soon(event.set)


class Held[T]:
    """A `with` block that keeps an `async with` open on the loop."""

    def __init__(self, manager: AbstractAsyncContextManager[T], loop: LoopThread) -> None:
        self._manager = manager
        self._loop = loop
        self._entered: Future[T] = Future()
        self._left: Future[None] = Future()
        self._leave = trio.Event()

    async def _hold(self) -> None:
        try:
            async with self._manager as value:
                self._entered.set_result(value)
                await self._leave.wait()
        except BaseException as error:
            (self._left if self._entered.done() else self._entered).set_exception(error)
            if not isinstance(error, Exception):
                raise
        else:
            self._left.set_result(None)

    def __enter__(self) -> T:
        __tracebackhide__ = True
        self._loop.start_soon(self._hold)
        try:
            return self._entered.result()
        except PLAIN as why:
            raise why.with_traceback(None) from None

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        __tracebackhide__ = True
        self._loop.set(self._leave)
        try:
            self._left.result()
        except PLAIN as why:
            if error is None:  # otherwise the block's own error takes precedence
                raise why.with_traceback(None) from None
        except Exception:
            if error is None:
                raise
