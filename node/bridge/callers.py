"""How code outside Trio waits and is cancelled, and the implementation for blocking code.

The bridge is written once, as coroutines. Those of a blocking caller never suspend, so `finish`
runs them without an event loop.
"""

# ruff: noqa: D102, TID251 - the protocols document the methods, and the callers are threads

import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, Final, Protocol, cast

_SLEEP_MAX_S: Final = 0.5
"""A signal that comes just before a wait for a lock, or to another thread, does not end that wait.
Python runs its handler only when the main thread wakes up."""

Disarm = Callable[[BaseException | None], bool]
"""Takes the exception that ends a block, and returns whether only the signal has caused it."""


class Signal(Protocol):
    """An event that the Trio thread sets for the caller that created it."""

    def set(self) -> None:
        """Wake the caller."""

    async def wait(self) -> None:
        """Wait until the event is set, or the caller is cancelled."""

    async def wait_through(self, hurry: Callable[[], None]) -> BaseException | None:
        """Wait until the event is set. If interrupted, call `hurry`, and return the exception."""

    def arm(self) -> Disarm:
        """Cancel the current task or thread when the event is set, until it is disarmed."""


class Caller(Protocol):
    """Either blocking code or one asyncio loop."""

    def signal(self) -> Signal:
        """Return a new signal."""

    def check(self) -> None:
        """Raise an exception if the current task or thread must not start a call."""

    def soon(self, callback: Callable[[], None]) -> None:
        """Call `callback` once the other tasks that are ready have had their turn."""

    def set_all(self, signals: list[Signal]) -> None:
        """Set signals of this caller together."""


class Cancelled(BaseException):
    """Unwinds blocking code up to the `with` block that was cancelled. Do not catch it."""


class _ThisThread(threading.local):
    def __init__(self) -> None:
        # Unlike threading.Event, a bare lock stays consistent wherever Ctrl-C strikes.
        self.asleep = threading.Lock()
        self.armed: list[BlockingSignal] = []

    def raise_if_cancelled(self) -> None:
        for signal in self.armed:
            if signal.is_set:
                raise Cancelled(signal)


_this_thread = _ThisThread()


class BlockingSignal(Signal):
    """A signal for a thread, which notices a cancellation in its current or next wait."""

    def __init__(self, caller: Caller) -> None:
        self.caller = caller
        self.is_set = False
        self._asleep = _this_thread.asleep

    def set(self) -> None:
        self.is_set = True
        with suppress(RuntimeError):  # another signal has already woken the thread
            self._asleep.release()

    async def wait(self) -> None:
        self._asleep = _this_thread.asleep
        while not self.is_set:
            _this_thread.raise_if_cancelled()
            self._asleep.acquire(timeout=_SLEEP_MAX_S)

    def block(self) -> None:
        """Wait until the event is set, even in a block that was cancelled."""
        self._asleep = _this_thread.asleep  # one thread may leave a block that another entered
        while not self.is_set:
            self._asleep.acquire(timeout=_SLEEP_MAX_S)

    async def wait_through(self, hurry: Callable[[], None]) -> BaseException | None:
        try:
            await self.wait()
        except BaseException as interruption:
            hurry()
            self.block()  # another Ctrl-C gets out, in case the Trio thread hangs
            return interruption
        return None

    def arm(self) -> Disarm:
        armed = _this_thread.armed
        armed.append(self)

        def disarm(error: BaseException | None) -> bool:
            if self in armed:
                armed.remove(self)
            return isinstance(error, Cancelled) and error.args[0] is self

        return disarm


class BlockingCaller(Caller):
    """Any number of threads."""

    def signal(self) -> Signal:
        return BlockingSignal(self)

    def check(self) -> None:
        _this_thread.raise_if_cancelled()

    def soon(self, callback: Callable[[], None]) -> None:
        callback()

    def set_all(self, signals: list[Signal]) -> None:
        for signal in signals:
            signal.set()

    def disarm_all(self, _error: BaseException | None) -> bool:
        """Forget the inner blocks, because Ctrl-C can strike just before an `__exit__` runs."""
        _this_thread.armed[:] = [each for each in _this_thread.armed if each.caller is not self]
        return False


def finish[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine of a blocking caller, and return its result."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return cast("T", stop.value)
    raise AssertionError("a blocking caller never suspends")
