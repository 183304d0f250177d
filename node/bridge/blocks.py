"""Keep an `async with` block open in the Trio thread while the caller is in a block of its own.

Cancellation crosses in both directions. An exception in the caller's block ends the Trio block.
If the context manager cancels the Trio block, the caller is cancelled too, and then gets the
exception of the context manager, if there is one.
"""

from contextlib import AbstractAsyncContextManager, suppress
from typing import Any

import trio

from gong.node.bridge.callers import BlockingCaller, Disarm, Signal
from gong.node.bridge.thread import Job, TrioThread


class _CallerFailed(Exception):
    """Stands in for the caller's exception, which stays in its own thread."""


class Block:
    """One use of a context manager in a thread that is already running."""

    def __init__(self, manager: AbstractAsyncContextManager[Any], thread: TrioThread) -> None:
        thread.caller.check()
        self._manager = manager
        self._thread = thread
        self._values: list[Any] = []
        self._entered_or_done = thread.caller.signal()
        self._cancelled = thread.caller.signal()
        self._leave = trio.Event()
        self._is_started = self._has_failed = False
        self._job = Job(self._hold, thread.caller.signal(), self._entered_or_done)

    async def _hold(self) -> None:
        with suppress(_CallerFailed):
            async with self._manager as value:
                self._values.append(value)
                self._entered_or_done.set()
                try:
                    await self._leave.wait()
                except trio.Cancelled:
                    self._cancelled.set()
                    raise
                if self._has_failed:
                    raise _CallerFailed

    async def enter(self) -> Any:  # noqa: ANN401
        """Return the value of the context manager."""
        try:
            self._start()
            self._is_started = True
            await self._entered_or_done.wait()
            if not self._values:
                self._job.result()
            self._disarm = self._arm(self._cancelled)
        except BaseException:
            await self.abort()
            raise
        return self._values[0]

    async def exit(self, error: BaseException | None) -> bool:
        """Wait until the Trio block has ended, and return whether to suppress `error`."""
        is_own = self._disarm(error)
        self._has_failed = isinstance(error, Exception) or (not is_own and self._is_exit(error))
        is_orderly = error is None or is_own or self._has_failed
        if is_orderly:
            self._thread.post(self._leave.set)
        else:
            self._cancel()
        interruption = await self._wait_ended()
        if self._outranks(interruption or (None if is_own else error)):
            self._job.result()
        if interruption is not None and is_orderly:
            raise interruption
        return is_own

    async def abort(self) -> None:
        """Cancel the Trio block, and wait for its end."""
        self._cancel()
        # After Ctrl-C in `_start`, the job either never runs, or is cancelled from its beginning.
        if self._is_started:
            await self._wait_ended()

    def _is_exit(self, error: BaseException | None) -> bool:
        """Return whether `error` is an ordinary end of the program, which leaves time to clean up."""
        return isinstance(error, SystemExit)

    def _cancel(self) -> None:
        self._thread.cancel(self._job)

    def _start(self) -> None:
        self._thread.submit(self._job)

    def _arm(self, cancelled: Signal) -> Disarm:
        return cancelled.arm()

    async def _wait_ended(self) -> BaseException | None:
        return await self._job.done.wait_through(self._cancel)

    def _outranks(self, error: BaseException | None) -> bool:
        """Return whether an exception of the context manager replaces that of the caller."""
        # A caller may well catch a timeout or a lost lead, and would then miss its own exception.
        return error is None


class OutermostBlock(Block):
    """The block that starts the thread, and ends it."""

    def _is_exit(self, error: BaseException | None) -> bool:
        # After `sys.exit` in a signal handler, asyncio cancels its tasks.
        return error is not None and not isinstance(error, KeyboardInterrupt)

    def _start(self) -> None:
        self._thread.start(self._job)

    def _arm(self, cancelled: Signal) -> Disarm:
        if isinstance(self._thread.caller, BlockingCaller):
            # The owner is not cancelled, because every later call raises the failure itself.
            return self._thread.caller.disarm_all
        return cancelled.arm()

    async def _wait_ended(self) -> BaseException | None:
        interruption = await super()._wait_ended()
        self._thread.join()
        return interruption

    def _outranks(self, error: BaseException | None) -> bool:
        return True  # the object has failed
