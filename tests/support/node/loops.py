"""Run tests outside Trio, and check that they leave nothing behind."""

# ruff: noqa: TID251

import asyncio
import os
import threading
from contextlib import contextmanager
from functools import wraps

import pytest

TIMEOUT_S = 60


def resources():
    """Return the open files, and the threads other than the idle workers that Trio caches."""
    threads = [each.name for each in threading.enumerate() if not each.name.startswith("Trio")]
    return {*threads, *os.listdir("/dev/fd")}  # noqa: PTH208


@contextmanager
def nothing_left():
    before = resources()
    yield
    assert len(resources()) <= len(before), resources() - before


def run_asyncio(main, library="asyncio"):
    async def checked():
        with nothing_left():
            async with asyncio.timeout(TIMEOUT_S):
                await main()
        assert asyncio.all_tasks() == {asyncio.current_task()}
        assert asyncio.current_task().cancelling() == 0

    pytest.importorskip(library).run(checked())


def on_asyncio(test):
    """Run an async test on asyncio's own loop, and then on uvloop."""

    @wraps(test)
    def run(**fixtures):
        for library in ("asyncio", "uvloop"):
            own = {"tmp_path": fixtures["tmp_path"] / library} if "tmp_path" in fixtures else {}
            run_asyncio(lambda own=own: test(**fixtures | own), library)

    return run
