"""Wait for the futures of an executor without letting Ctrl-C corrupt it.

Python can raise KeyboardInterrupt between any two steps of the main thread, including just after it
has acquired one of an executor's locks. That lock would never be released, and the executor could
not shut down. Ctrl-C is therefore deferred during calls into it.
"""

import os
import signal
from collections.abc import Collection, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import contextmanager
from threading import current_thread, main_thread  # noqa: TID251 - executors run without Trio
from typing import Final

_LOOKS_EVERY_S: Final = 0.1
"""The longest time for which Ctrl-C is deferred."""


def processors() -> int:
    """The number of CPUs that this process may use."""
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def first_done[T](futures: Collection[Future[T]]) -> set[Future[T]]:
    """Wait until at least one future is done, and return those that are."""
    while True:
        with uninterrupted():
            done = wait(futures, _LOOKS_EVERY_S, FIRST_COMPLETED).done
        if done:
            return done


def result_of[T](future: Future[T]) -> T:
    """Wait for the future, and return its result or raise its exception."""
    first_done([future])
    return future.result()


@contextmanager
def uninterrupted() -> Iterator[None]:
    """Defer Ctrl-C until the end of the block."""
    usual = signal.default_int_handler
    if current_thread() is not main_thread() or signal.getsignal(signal.SIGINT) is not usual:
        yield  # only the default handler raises KeyboardInterrupt
        return
    came: list[int] = []
    signal.signal(signal.SIGINT, lambda number, _: came.append(number))
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, usual)
        if came:
            raise KeyboardInterrupt
