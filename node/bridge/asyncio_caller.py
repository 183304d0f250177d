"""How asyncio tasks wait for the Trio thread, and are cancelled by it."""

# ruff: noqa: D102, TID251 - the protocols document the methods, and the callers use asyncio

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from gong.node.bridge.callers import Caller, Disarm, Signal


class AsyncioCaller(Caller):
    """The tasks of the running loop."""

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()

    def signal(self) -> Signal:
        return _AsyncioSignal(self)

    def check(self) -> None:
        if asyncio.get_running_loop() is not self.loop:
            raise RuntimeError(
                "this object was opened in another event loop; "
                "use asyncio.run_coroutine_threadsafe to call it there"
            )

    def soon(self, callback: Callable[[], None]) -> None:
        self.loop.call_soon(callback)

    def set_all(self, signals: list[Any]) -> None:
        def wake() -> None:
            for signal in signals:
                signal.wake()

        with suppress(RuntimeError):  # the loop is closed, so no task waits
            self.loop.call_soon_threadsafe(wake)


class _AsyncioSignal(Signal):
    def __init__(self, caller: AsyncioCaller) -> None:
        self._caller = caller
        self._is_set = False
        self._future: asyncio.Future[None] = caller.loop.create_future()

    def set(self) -> None:
        self._caller.set_all([self])

    def wake(self) -> None:
        self._is_set = True
        if not self._future.done():
            self._future.set_result(None)

    async def wait(self) -> None:
        if self._future.cancelled():  # together with an earlier wait
            self._future = self._caller.loop.create_future()
            if self._is_set:
                return
        await self._future

    async def wait_through(self, hurry: Callable[[], None]) -> BaseException | None:
        interruption = None
        while not self._is_set:
            try:
                await self.wait()
            except asyncio.CancelledError as cancelled:
                if interruption is None:
                    hurry()
                interruption = cancelled
        return interruption

    def arm(self) -> Disarm:
        task = asyncio.current_task()
        assert task is not None
        earlier_requests = task.cancelling()
        is_armed, has_cancelled = True, False

        def cancel(_: object) -> None:
            nonlocal has_cancelled
            has_cancelled = is_armed and task.cancel()

        def disarm(error: BaseException | None) -> bool:
            nonlocal is_armed
            is_armed = False
            is_only_request = has_cancelled and task.uncancel() <= earlier_requests
            return is_only_request and isinstance(error, asyncio.CancelledError)

        self._future.add_done_callback(cancel)
        return disarm
