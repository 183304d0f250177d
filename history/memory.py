"""Measure the memory of this process, and limit it while a file loads."""

import mmap
import os
import resource
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import cache
from pathlib import Path
from typing import Final

MEGABYTE: Final = 1 << 20

_STATM: Final = "/proc/self/statm"
_STATUS: Final = "/proc/self/status"

_POLL_S: Final = 0.004
"""The CPU time between two readings, during which a reader allocates at most a few megabytes."""

_limit_mb: Final[ContextVar[float | None]] = ContextVar("memory limit", default=None)


class MemoryLimitReached(BaseException):
    """Like `KeyboardInterrupt`, this can arise in any line, so `except Exception` must not catch it."""


@contextmanager
def memory_limited(limit_mb: float | None) -> Iterator[None]:
    """Raise `MemoryLimitReached` in this block once the resident memory reaches the limit.

    A timer interrupts the block, so that the limit covers every loop of every reader. Threads
    other than the main one have no such timer, and only `reserve` enforces the limit there.
    """

    def poll(*_: object) -> None:
        if _limit_mb.get() is not None:
            reserve(0)
            signal.setitimer(signal.ITIMER_VIRTUAL, _POLL_S)

    try:
        handler, has_timer = signal.signal(signal.SIGVTALRM, poll), True
    except ValueError:  # outside the main thread
        handler, has_timer = None, False
    outer = _limit_mb.set(limit_mb)
    try:
        if has_timer:
            signal.setitimer(signal.ITIMER_VIRTUAL, _POLL_S)
        yield
    finally:
        _limit_mb.reset(outer)
        if has_timer:
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)
            signal.signal(signal.SIGVTALRM, handler or signal.SIG_DFL)


def reserve(size: int) -> None:
    """Raise `MemoryLimitReached` unless `size` more bytes fit. Call it before a large allocation."""
    limit_mb = _limit_mb.get()
    if limit_mb is not None and resident_mb() + size / MEGABYTE >= limit_mb:
        raise MemoryLimitReached(limit_reason(limit_mb))


def limit_reason(limit_mb: float) -> str:
    """Return the reason for a verdict that the memory limit left undecided."""
    return f"the memory limit of {limit_mb:g} MB was reached"


@cache
def usable_mb() -> float:
    """Return the physical memory, or the limit of this process or its container if that is lower."""
    limits = [physical_mb(), *cgroup_limits_mb(Path("/"))]
    address_space, _ = resource.getrlimit(resource.RLIMIT_AS)
    if address_space != resource.RLIM_INFINITY:
        limits.append(address_space / MEGABYTE)
    return min(limits)


def cgroup_limits_mb(root: Path) -> Iterator[float]:
    """Yield the memory limits of this process's control groups and of their ancestors.

    In a container, the hierarchy is often mounted from the container's own group on. The path of the
    group then does not exist, and the limit is that of the topmost directory.
    """
    try:
        lines = (root / "proc/self/cgroup").read_text("latin-1").splitlines()
    except OSError:  # this is not Linux
        return
    for line in lines:
        controllers, _, path = line.partition(":")[2].partition(":")
        if controllers and "memory" not in controllers.split(","):
            continue
        names = ("memory.limit_in_bytes",) if controllers else ("memory.max", "memory.high")
        mount, group = root / "sys/fs/cgroup" / controllers, Path(path.lstrip("/"))
        for file in (mount / each / name for each in (group, *group.parents) for name in names):
            with suppress(OSError, ValueError):  # there is no such file, or it says "max"
                yield int(file.read_bytes()) / MEGABYTE


def physical_mb() -> float:
    """Return the physical memory of this machine."""
    return os.sysconf("SC_PHYS_PAGES") * mmap.PAGESIZE / MEGABYTE


def resident_mb() -> float:
    """Return the current resident memory of this process, or its peak if /proc is missing."""
    try:
        file = os.open(_STATM, os.O_RDONLY)  # a file object would take four times as long
        try:
            pages = int(os.read(file, 256).split()[1])
        finally:
            os.close(file)
    except OSError, IndexError, ValueError:
        return peak_resident_mb()
    return pages * mmap.PAGESIZE / MEGABYTE


def peak_resident_mb() -> float:
    """Return the peak resident memory of this process so far, in megabytes."""
    try:
        return int(Path(_STATUS).read_text("latin-1").partition("VmHWM:")[2].split()[0]) / 1024
    except OSError, IndexError:
        return resident_bound_mb()


def resident_bound_mb() -> float:
    """Return a cheap upper bound of the peak. On Linux, it starts at the peak of the parent."""
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    # Kilobytes on Linux, bytes on macOS: getrusage(2) of either.
    return peak / MEGABYTE if sys.platform == "darwin" else peak / 1024
