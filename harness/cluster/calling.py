"""Call an adapter's methods from Trio, whether they block or are written for Trio or asyncio."""

import asyncio  # noqa: TID251 - adapters may use client libraries for asyncio
import threading  # noqa: TID251 - the asyncio loop needs a thread of its own
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import suppress
from functools import cache, partial
from inspect import isawaitable, iscoroutinefunction
from typing import Any, TypeVar

import trio

from gong.harness.cluster.async_library import needs_asyncio, uses_asyncio
from gong.harness.cluster.interface import System

T = TypeVar("T")


class WrongLibrary(TypeError):
    """Code that needs asyncio ran on Trio. Like any TypeError, it counts as an adapter bug."""


async def ask(method: Callable[..., Any], *arguments: object) -> Any:  # noqa: ANN401 - its own
    """Call a method of an adapter: on its event loop if it is async, and otherwise in a thread."""
    system = getattr(method, "__self__", None)
    if iscoroutinefunction(method):
        return await on_loop(system, partial(method, *arguments))
    answer = await trio.to_thread.run_sync(
        method, *arguments, abandon_on_cancel=True, limiter=trio.CapacityLimiter(1)
    )  # a private limiter, because hanging calls may have used up Trio's
    return await on_loop(system, lambda: answer) if isawaitable(answer) else answer


async def on_loop(system: object, call: Callable[[], Awaitable[T]]) -> T:
    """Await `call()` on the event loop that the adapter uses. Cancellation is passed on."""

    async def awaited() -> T:
        return await call()

    if isinstance(system, System) and uses_asyncio(system):
        return await result_of(asyncio.run_coroutine_threadsafe(awaited(), _asyncio_loop()))
    try:
        return await call()
    except Exception as error:
        if needs_asyncio(error):
            raise WrongLibrary(
                f'asyncio code ran on Trio ({error}): set async_library = "asyncio" in the adapter'
            ) from error
        raise


async def result_of(future: "Future[T]") -> T:
    """Wait for a future that another thread completes, and cancel it if the wait is cancelled."""
    token, is_done = trio.lowlevel.current_trio_token(), trio.Event()

    def wake(_: object) -> None:
        with suppress(trio.RunFinishedError):  # the call outlived the run
            token.run_sync_soon(is_done.set)

    future.add_done_callback(wake)
    try:
        await is_done.wait()
    finally:
        future.cancel()
    return future.result()


@cache
def _asyncio_loop() -> asyncio.AbstractEventLoop:
    """Return the process's asyncio loop for adapters, which starts on first use.

    There is only one, so that an adapter and its clients can share objects such as a pool.
    """
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, name="gong's asyncio loop", daemon=True).start()
    return loop
