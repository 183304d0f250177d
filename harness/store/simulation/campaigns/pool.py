"""A pool of worker processes that run scenarios and never outlive their parent.

Workers are forked from a server process that has only imported the simulator (`forkserver`). A
plain fork would copy a parent with running threads (the progress line's and the pool's own), and
`spawn` would import everything again in each worker.

Workers ignore Ctrl-C, which the terminal sends to all of them. The parent receives it too and ends
them. Workers also exit if the parent is killed.
"""

import multiprocessing
import os
import signal
from collections.abc import Callable, Iterator
from concurrent.futures import Executor, Future, ProcessPoolExecutor
from contextlib import contextmanager
from threading import Thread  # noqa: TID251 - for workers, in which no Trio runs but a simulated one

from gong.harness.concurrency.futures import uninterrupted
from gong.harness.store.simulation.simulators import SIMULATORS


class Inline(Executor):
    """Runs each task immediately in this process, for a single seed, a debugger or tests."""

    def submit[**P, T](self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Call `fn` and return a completed future. Ctrl-C propagates."""
        future: Future[T] = Future()
        try:
            future.set_result(fn(*args, **kwargs))
        except Exception as error:
            future.set_exception(error)
        return future


class _Pool(ProcessPoolExecutor):
    def submit[**P, T](self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        with uninterrupted():
            return super().submit(fn, *args, **kwargs)


@contextmanager
def open_executor(jobs: int, *, floor: str = "core") -> Iterator[Executor]:
    """Open a pool of `jobs` workers, all of which are ended on exit. One job runs in-process."""
    if jobs == 1:
        yield Inline()
        return
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(
        ["gong.harness.store.simulation.campaigns.seeds", SIMULATORS.get(floor, floor)]
    )
    others = set(multiprocessing.active_children())
    executor = _Pool(jobs, mp_context=context, initializer=_begin)
    try:
        yield executor
    finally:
        # The results of running tasks are not needed, and a run may never finish.
        for process in set(multiprocessing.active_children()) - others:
            process.terminate()
        executor.shutdown(wait=True, cancel_futures=True)


def _begin() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    # Use a thread instead of a periodic signal. A signal would wake Trio and change the course of a
    # run with simulated replicas.
    Thread(target=_end_with_parent, daemon=True).start()


def _end_with_parent() -> None:
    parent = multiprocessing.parent_process()
    assert parent is not None
    # A worker holds both ends of its work pipe, so the parent's death would not wake it. `join`
    # waits on a pipe that only the parent holds open.
    parent.join()
    os._exit(1)
