"""Call a user's methods from Trio, whether they block or are written for Trio or asyncio."""

import asyncio  # noqa: TID251 - users may have client libraries for asyncio
import logging
import threading  # noqa: TID251 - the asyncio loop needs a thread of its own
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from functools import cache, partial
from inspect import isawaitable, iscoroutinefunction
from itertools import count
from pathlib import Path
from typing import Any, Final

import outcome
import trio

from gong.harness.cluster.async_library import needs_asyncio, uses_asyncio
from gong.harness.cluster.interface import System
from gong.harness.cluster.terms import terms_of

_LOOP_THREAD: Final = "gong's asyncio loop"
_RECORDS_MAX: Final = 1_000


class WrongLibrary(TypeError):
    """Code that needs asyncio ran on Trio. Like any TypeError, it counts as a bug in the user's code."""


async def ask(method: Callable[..., Any], *arguments: object, is_quick: bool = False) -> Any:  # noqa: ANN401 - its own
    """Call a method of an adapter: on its event loop if it is async, and otherwise in a thread.

    A method that `is_quick` never blocks, and so needs no thread.
    """
    owner = getattr(method, "__self__", None)
    if iscoroutinefunction(method):
        return await on_loop(owner, partial(method, *arguments), method)
    if is_quick:
        answer = method(*arguments)
    else:
        answer = await trio.to_thread.run_sync(
            method, *arguments, abandon_on_cancel=True, limiter=trio.CapacityLimiter(1)
        )  # a private limiter, because hanging calls may have used up Trio's
    return await on_loop(owner, lambda: answer, method) if isawaitable(answer) else answer


async def ask_with(
    method: Callable[..., Any], subject: object, *arguments: object, parts: type
) -> None:
    """Like `ask`, but the first argument is an object whose methods must run on Trio.

    Another thread gets a proxy for it, and for the instances of `parts` that it returns. A thread
    cannot be cancelled, so it is abandoned, and its later calls to the proxies fail.
    """
    is_async = iscoroutinefunction(method)
    if is_async and not uses_asyncio(getattr(method, "__self__", None), method):
        await ask(method, subject, *arguments)
        return
    with closing(_CallsOnTrio(parts, is_async=is_async)) as calls:
        await ask(method, _Proxy(subject, calls), *arguments)


async def on_loop[T](owner: object, call: Callable[[], Awaitable[T]], method: object = None) -> T:
    """Await `call()` on the event loop of an adapter or a fault. Cancellation is passed on."""

    async def awaited() -> outcome.Outcome[T]:
        try:
            return outcome.Value(await call())
        except SystemExit as error:  # it would stop the loop, which others share
            return outcome.Error(error)

    if uses_asyncio(owner, method):
        future = asyncio.run_coroutine_threadsafe(awaited(), _asyncio_loop())
        return (await result_of(future)).unwrap()
    try:
        return await call()
    except Exception as error:
        if needs_asyncio(error):
            place = terms_of(owner).library_owner if isinstance(owner, System) else "class"
            raise WrongLibrary(
                f'asyncio code ran on Trio ({error}): set async_library = "asyncio" in the {place}'
            ) from error
        raise


async def result_of[T](future: Future[T]) -> T:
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
    """Return the process's asyncio loop, which starts on first use.

    There is only one, so that an adapter, its clients and faults can share objects such as a pool.
    """
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, name=_LOOP_THREAD, daemon=True).start()
    return loop


@contextmanager
def logging_asyncio_to(path: Path) -> Iterator[None]:
    """Append the first log records of asyncio code to a file, unless the user has set up logging.

    Python would print a traceback for each connection or task that a fault or a timeout has ended.
    """
    numbers, handler = count(), logging.lastResort or logging.NullHandler()

    def is_printed(record: logging.LogRecord) -> bool:
        # Any thread may collect a task that has failed.
        if record.threadName != _LOOP_THREAD and record.name != "asyncio":
            return True
        if next(numbers) < _RECORDS_MAX:
            with path.open("a", errors="backslashreplace") as file:
                logging.StreamHandler(file).emit(record)
        return False

    handler.addFilter(is_printed)
    try:
        yield
    finally:
        handler.removeFilter(is_printed)


class _CallsOnTrio:
    """Runs another thread's calls on Trio, until it is closed."""

    def __init__(self, parts: type, *, is_async: bool) -> None:
        self._parts, self._is_async = parts, is_async
        self._token = trio.lowlevel.current_trio_token()
        self._calls: set[trio.CancelScope] = set()
        self._is_closed = False

    def call(self, method: Callable[..., object], /, *arguments: object, **named: object) -> object:
        bound = partial(method, *arguments, **named)
        run = partial(trio.from_thread.run, self._on_trio, bound, trio_token=self._token)
        return _in_new_thread(run) if self._is_async and iscoroutinefunction(method) else run()

    async def _on_trio(self, bound: Callable[[], object]) -> object:
        with trio.CancelScope() as scope:
            self._calls.add(scope)
            try:
                if not self._is_closed:
                    result = bound()
                    if isinstance(result, self._parts):
                        return _Proxy(result, self)
                    return await result if isawaitable(result) else result
            finally:
                self._calls.remove(scope)
        raise RuntimeError("the method that received this cluster is over")

    def close(self) -> None:
        self._is_closed = True
        for scope in self._calls:
            scope.cancel()


async def _in_new_thread[T](run: Callable[[], T]) -> T:
    """Like `asyncio.to_thread`, whose threads may have been used up by hanging clients."""
    executor = ThreadPoolExecutor(1)
    try:
        return await asyncio.wrap_future(executor.submit(run))
    finally:
        executor.shutdown(wait=False)


class _Proxy:
    """Offers the methods of an object to another thread."""

    __slots__ = ("_calls", "_inner")

    def __init__(self, inner: object, calls: _CallsOnTrio) -> None:
        self._inner, self._calls = inner, calls

    def __getattr__(self, name: str) -> object:
        member = getattr(self._inner, name)
        return partial(self._calls.call, member) if callable(member) else member
