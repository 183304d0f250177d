"""Results that are computed once for all runs of a command, although each run has its own process.

They are kept in files without names, which the processes inherit, so nothing is left to clean up. A
process that has not joined a cache computes its own results.
"""

import fcntl
import os
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import wraps
from threading import Lock  # noqa: TID251 - a probe may run in a worker thread
from typing import Final

import msgspec

_FILES_MAX: Final = 8
"""A file has tens of megabytes. A search needs one, and a suite about one for each system."""
_joined: Final[list[int]] = []
"""The descriptors of the table of results, and of the files."""
_in_use: Final = Lock()
"""This process holds the table, or waits for it."""


class _Table(msgspec.Struct):
    texts: dict[str, str] = {}
    files: list[str] = []
    """The key of each file that has been filled."""


@contextmanager
def unnamed_file() -> Iterator[int]:
    """Yield the descriptor of an empty file, which is in memory if possible."""
    in_memory = hasattr(os, "memfd_create")
    with os.fdopen(os.memfd_create("gong")) if in_memory else tempfile.TemporaryFile() as file:
        yield file.fileno()


def contents_of(descriptor: int) -> bytes:
    """Return a whole file without moving its offset, which other processes share."""
    return os.pread(descriptor, os.fstat(descriptor).st_size, 0)


@contextmanager
def open_cache() -> Iterator[list[int]]:
    """Yield the descriptors of a new cache, which other processes can inherit and `join`."""
    with ExitStack() as files:
        yield [files.enter_context(unnamed_file()) for _ in range(1 + _FILES_MAX)]


def join(descriptors: Sequence[int]) -> None:
    """Use a cache in this process and in its forks."""
    _joined[:] = descriptors
    for descriptor in descriptors:
        os.set_inheritable(descriptor, False)


def shared(probe: Callable[..., str]) -> Callable[..., str]:
    """Keep the results of a function in the cache, if there is one."""

    @wraps(probe)
    def once(*arguments: object) -> str:
        key = repr((probe.__module__, probe.__name__, arguments))
        with _locked_table() as table:
            if table is None:
                return probe(*arguments)
            if key not in table.texts:
                table.texts[key] = probe(*arguments)
            return table.texts[key]

    return once


@contextmanager
def shared_file(key: str, fill: Callable[[int], str]) -> Iterator[tuple[int, str]]:
    """Yield the descriptor of a file that `fill` has written, and the text that it has returned."""
    with _locked_table() as table:
        if table is not None and key not in table.files and len(table.files) < _FILES_MAX:
            os.ftruncate(free := _joined[1 + len(table.files)], 0)
            table.texts[key] = fill(free)
            table.files.append(key)
    if table is not None and key in table.files:
        yield _joined[1 + table.files.index(key)], table.texts[key]
        return
    with unnamed_file() as own:
        yield own, fill(own)


@contextmanager
def _locked_table() -> Iterator[_Table | None]:
    """Yield the table, or None if there is no cache or this process is already using it.

    Invariant: the table only grows, so each write covers the previous one. A nested use would break that,
    because the kernel's lock belongs to the whole process. The kernel releases it if the process is killed.
    """
    if not _joined or not _in_use.acquire(blocking=False):
        yield None
        return
    file = _joined[0]
    try:
        fcntl.lockf(file, fcntl.LOCK_EX)
        table = msgspec.json.decode(contents_of(file) or b"{}", type=_Table)
        yield table
        os.pwrite(file, msgspec.json.encode(table), 0)
    finally:
        fcntl.lockf(file, fcntl.LOCK_UN)
        _in_use.release()
