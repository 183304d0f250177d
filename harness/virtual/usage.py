"""Divide the real CPU time of a run in virtual time between the system, the clients and gong.

The supervisor measures each thread. Clients for Trio share the runner's main thread with gong, so the
runner sets a mark while they run, which the supervisor samples. No measurement enters the run.
"""

import os
import re
from collections.abc import Awaitable, Coroutine, Generator, Mapping
from contextlib import suppress
from mmap import mmap
from pathlib import Path
from types import coroutine
from typing import Any, Final

from gong.harness.virtual.supervisor import Report

_MARK_FILE: Final = Path("/dev/shm/gong-mark")  # noqa: S108 - the run has its own /dev/shm
_HELPER: Final = re.compile(r" -S keeper\.py| -m gong\.harness\.|\((gong-|fusermount)")
"""Matches the supervisor's description of a process that works for gong, such as a disk."""
_marks: Final[list[mmap]] = []
"""The mark, if this process is the runner."""


def create_mark() -> None:
    """Let `as_client` take effect in this process."""
    with _MARK_FILE.open("w+b", buffering=0) as file:
        file.write(b"\0")
        _marks.append(mmap(file.fileno(), 1))


def as_client[T](work: Coroutine[Any, Any, T]) -> Awaitable[T]:
    """Count the CPU time of a coroutine as that of the clients."""
    return _marking(work, _marks[0]) if _marks else work


@coroutine
def _marking[T](work: Coroutine[Any, Any, T], mark: mmap) -> Generator[Any, Any, T]:
    """Trio resumes a task only with `send`, even to cancel it."""
    sent = None
    while True:
        mark[0] += 1
        try:
            waits_for = work.send(sent)
        except StopIteration as end:
            result: T = end.value
            return result
        finally:
            mark[0] -= 1
        sent = yield waits_for


def cpu_seconds(report: Report) -> dict[str, float]:
    """Return the time of the nodes, and that of the clients with the adapter's hooks."""

    def without_helpers(times: Mapping[str, int]) -> int:
        return sum(ns for process, ns in times.items() if not _HELPER.search(process))

    return {
        "system": round(without_helpers(report.nodes_cpu_ns) / 1e9, 3),
        "clients": round((without_helpers(report.others_cpu_ns) + report.marked_cpu_ns) / 1e9, 3),
    }


def tree_cpu_s(pid: int) -> float:
    """Return the CPU time of a process and its descendants, including those that have ended."""
    total_s = 0.0
    with suppress(FileNotFoundError, ProcessLookupError):  # its parent has its time by now
        # The command name, in parentheses, may contain any character, so count fields after it.
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
        total_s = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")  # utime to cstime
        for task in Path(f"/proc/{pid}/task").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):
                total_s += sum(map(tree_cpu_s, map(int, (task / "children").read_bytes().split())))
    return total_s


def has_threads(report: Report) -> bool:
    """Return whether some node may have had several threads, in one process or in several."""
    return report.parents is None or not all(map(_HELPER.search, report.parents))
