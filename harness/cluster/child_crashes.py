"""Record the crashes of the processes that servers start, in real time.

Linux reports the end of a process only to its parent. Since version 6.15, it also keeps the status
for whoever holds a pidfd of the process. Before that, the status is in /proc until the parent has
collected it. A thread therefore looks for new descendants of the keepers, and holds a pidfd of each.
It misses a process that ends before it has looked.
"""

import ctypes
import fcntl
import os
import platform
import re
import select
import struct
import threading  # noqa: TID251 - a test that blocks its event loop must not hide a crash
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from gong.harness.cluster.fatal_signals import record_crash_of_child

_LOOK_MS: Final = 50
"""A look at a hundred processes takes up to a millisecond."""
_WATCHED_MAX: Final = 200
"""The clients need descriptors too, and a process often has only 1,024."""
_PIDFD_OPEN: Final = 434
"""The number of that system call. Some builds of Python lack `os.pidfd_open`."""
_INFO: Final = struct.Struct("=Q52xi")
"""The mask and the exit code in the first version of `struct pidfd_info`."""
_PIDFD_GET_INFO: Final = 0xC040FF0B
_PIDFD_INFO_EXIT: Final = 1 << 3
_EXIT_CODE: Final = 49
"""The index of that field of /proc/PID/stat among those after the name."""


class _Child(NamedTuple):
    process: int
    program: str
    log: Path


def keeps_exit_status() -> bool:
    """Return whether the kernel tells a process's status after its parent has collected it."""
    return [*map(int, re.findall(r"\d+", platform.release())[:2])] >= [6, 15]


class ChildWatcher:
    """Watches the descendants of some keepers, from `start` until `stop`."""

    def __init__(self, keepers: Callable[[], Mapping[int, Path]]) -> None:
        """`keepers` returns the log of each by its process ID. Another thread calls it."""
        self.has_gaps = False
        """Whether there was a process that it could not watch."""
        self._keepers = keepers
        self._thread: threading.Thread | None = None
        self._stopping = threading.Event()
        self._ends = select.poll()
        self._watched: dict[int, _Child] = {}
        """The living processes by their pidfds."""
        self._parents: dict[int, int] = {}
        self._seen: set[int] = set()
        self._has_main: set[int] = set()
        """The keepers whose first child has appeared. They report its end themselves."""

    def start(self) -> None:
        """Begin to watch, unless that has been done."""
        if self._thread is None:
            self._stopping.clear()
            self._thread = threading.Thread(target=self._watch, name="gong children", daemon=True)
            self._thread.start()

    def stop(self) -> None:
        """Return once every process that has ended is recorded."""
        if self._thread is not None:
            self._stopping.set()
            self._thread.join()
            self._thread = None

    def _watch(self) -> None:
        try:
            while not self._stopping.is_set():
                try:
                    self._look()
                except OSError:  # gong has run out of descriptors, or /proc is restricted
                    self.has_gaps = True
                if self._watched:
                    self._record_ends(_LOOK_MS)
                else:
                    self._stopping.wait(_LOOK_MS / 1000)
            self._record_ends(0)
        finally:
            for descriptor in [*self._watched]:
                self._forget(descriptor)

    def _look(self) -> None:
        alive = {int(name) for name in os.listdir("/proc") if name.isdigit()}  # noqa: PTH208
        keepers, known = self._keepers(), self._parents
        if alive == known.keys() and keepers.keys() == self._has_main:
            return
        self._seen &= alive
        self._has_main &= keepers.keys()
        # An orphan has a new parent.
        self._parents = {p: known[p] if known.get(p) in alive else _parent_of(p) for p in alive}
        below: dict[int, list[int]] = {}
        for process, parent in sorted(self._parents.items()):
            below.setdefault(parent, []).append(process)
        for keeper, log in keepers.items():
            waiting = [*below.get(keeper, ())]
            if waiting and keeper not in self._has_main:
                self._has_main.add(keeper)
                self._seen.add(waiting[0])
            while waiting:
                waiting += below.pop(process := waiting.pop(), ())
                if process not in self._seen:
                    self._seen.add(process)
                    self._hold(process, log)

    def _hold(self, process: int, log: Path) -> None:
        if len(self._watched) >= _WATCHED_MAX:
            self.has_gaps = True
            return
        with suppress(ProcessLookupError):
            program = _stat_of(process)[0]
            descriptor = _open_pidfd(process)
            self._watched[descriptor] = _Child(process, program, log)
            self._ends.register(descriptor, select.POLLIN)

    def _record_ends(self, timeout_ms: int) -> None:
        for descriptor, _ in self._ends.poll(timeout_ms):
            child = self._watched[descriptor]
            status = _status_of(child.process, descriptor)
            self._forget(descriptor)
            if os.WIFSIGNALED(status):
                record_crash_of_child(child.log, os.WTERMSIG(status), child.program)

    def _forget(self, descriptor: int) -> None:
        self._ends.unregister(descriptor)
        del self._watched[descriptor]
        os.close(descriptor)


def _open_pidfd(process: int) -> int:
    descriptor = int(ctypes.CDLL(None, use_errno=True).syscall(_PIDFD_OPEN, process, 0))
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), "pidfd_open failed")
    return descriptor


def _stat_of(process: int) -> tuple[str, list[str]]:
    """Return the name of a process, and the later fields. Raises ProcessLookupError if it has gone."""
    try:
        text = Path(f"/proc/{process}/stat").read_text(errors="replace")
    except FileNotFoundError as error:
        raise ProcessLookupError from error
    name, _, fields = text.partition(" (")[2].rpartition(") ")
    return " ".join(name.split()), fields.split()


def _parent_of(process: int) -> int:
    with suppress(ProcessLookupError, PermissionError):  # /proc may hide those of other users
        return int(_stat_of(process)[1][1])
    return 0


def _status_of(process: int, descriptor: int) -> int:
    """Return the wait status of a process that has ended, or 0 if the kernel no longer has it."""
    with suppress(OSError):
        fields = _stat_of(process)[1]
        if fields[0] in ("Z", "X") and fields[_EXIT_CODE:]:
            return int(fields[_EXIT_CODE])
    info = bytearray(_INFO.pack(_PIDFD_INFO_EXIT, 0))
    with suppress(OSError):  # the kernel is older
        fcntl.ioctl(descriptor, _PIDFD_GET_INFO, info)
    return int(_INFO.unpack(info)[1])
