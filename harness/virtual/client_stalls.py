"""Stall a user's clients in virtual time, without their cooperation.

A client stalls at the end of a wait, such as that for the response to one statement. The supervisor
draws all stalls, and holds back threads; see `scheduling/client_stalls.cpp`. Async clients share a
thread with each other and with gong, so this module holds back their tasks.
"""

import asyncio  # noqa: TID251 - users may have client libraries for asyncio
import ctypes
from collections.abc import Awaitable, Callable, Generator, Iterator
from contextlib import contextmanager
from functools import cache, partial
from math import ceil
from types import coroutine
from typing import Any, Final

import trio

from gong.harness.virtual.supervised import is_supervised

_OPTION: Final = 0x676F6E63
"""The option of `prctl` that the supervisor calls `kClientStalls`. Its commands follow."""
_MARK_THREAD, _BEGIN, _END, _DRAW, _RELEASE = range(5)
_CHECK_MS: Final = 50
"""A stalled task notices within this time that the fault has ended."""
_injections: Final[list[object]] = []
"""Has an entry while stalls are switched on. Otherwise tasks need not ask the supervisor."""


def begin_stalls(*, one_in: int, longest_s: float, are_long: bool) -> None:
    """Stall a client after one in so many waits. Long stalls do not overlap each other."""
    _injections[:] = [object()]
    _libc().prctl(_OPTION, _BEGIN, one_in, ceil(longest_s * 1000), are_long)


def end_stalls() -> int:
    """Let all clients run again, and return the number of stalls."""
    release_threads()
    _injections.clear()
    return int(_libc().prctl(_OPTION, _END))


def release_threads() -> None:
    """End the current stalls of threads."""
    if _injections:
        _libc().prctl(_OPTION, _RELEASE)


@contextmanager
def client_thread() -> Iterator[None]:
    """Let the current thread stall, and also the threads and programs that it starts meanwhile."""
    if not is_supervised():
        yield
        return
    _libc().prctl(_OPTION, _MARK_THREAD, 1)
    try:
        yield
    finally:
        _libc().prctl(_OPTION, _MARK_THREAD, 0)


def client_task[T](work: Awaitable[T]) -> Awaitable[T]:
    """Let an operation on Trio or asyncio stall whenever it is resumed."""
    return _stalling(work.__await__()) if is_supervised() else work


@coroutine
def _stalling[T](work: Generator[Any, Any, T]) -> Generator[Any, Any, T]:
    resume: Callable[[], object] = partial(work.send, None)
    while True:
        try:
            waits_for = resume()
        except StopIteration as end:
            result: T = end.value
            return result
        try:
            resume = partial(work.send, (yield waits_for))
            if _injections:
                yield from _stall().__await__()
        except BaseException as error:  # asyncio cancels a task in this way
            resume = partial(work.throw, error)


async def _stall() -> None:
    injections, left_ms = [*_injections], _libc().prctl(_OPTION, _DRAW)
    while left_ms > 0 and injections == _injections:
        seconds = min(left_ms, _CHECK_MS) / 1000
        left_ms -= _CHECK_MS
        if not _is_on_trio():
            await asyncio.sleep(seconds)
            continue
        # Trio has already given the task what it waited for, such as a lock, so it must not raise.
        with trio.CancelScope(shield=True):
            await trio.sleep(seconds)


def _is_on_trio() -> bool:
    try:
        trio.lowlevel.current_task()
    except RuntimeError:
        return False
    return True


@cache
def _libc() -> ctypes.PyDLL:
    """Its calls keep Python's global lock, so that they do not change the order of the threads."""
    return ctypes.PyDLL(None)
