"""Move the wall clock of a server, through a library that it preloads (see `native`).

Each node has a file with the offset of its clock, which gong and the library map into memory.
Monotonic clocks are left alone, as they are when a real clock is set. gong's own clock never changes.
In virtual time, the supervisor reads the file instead of the library, and so reaches every program.
"""

import mmap
import os
import platform
import struct
import sys
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final, NamedTuple

import trio

from gong.harness.virtual.supervisor import is_supervised
from gong.native_parts import path_of, why_missing

UNHANDLED_CALLS: Final = (
    "Clock faults do not reach file and socket timestamps, io_uring timeouts, futex_waitv, "
    "priority-inheriting futexes, TFD_TIMER_CANCEL_ON_SET, or other system calls that bypass the "
    "C library's functions. If the server relies on one of them, confirm the violation by setting "
    "a real clock."
)
"""The note that accompanies a violation under clock faults."""

_FILE_NAME: Final = "gong-clock"
_FIELDS = _OFFSET_NS, _WAS_READ, _STALL_ONE_IN, _STALL_MAX_NS, _STALLS = range(5)
"""The file begins with these 64-bit integers. Only the supervisor reads those about stalls."""
_LOCK_FIELDS = range(5, 11)
_INJECTION, _LONGEST_NS, _LONGEST_GAP_NS, _AT_FUNCTIONS, _QUIET_UNTIL, _LOCK_STALLS = _LOCK_FIELDS
"""They are followed by these, and by a ring of the latest stalls at locks; see `LockStalls` in the
supervisor's `thread.hpp`."""
_RING_OFFSET: Final = 8 * (len(_FIELDS) + len(_LOCK_FIELDS))
_RING_ENTRY: Final = struct.Struct("qq240s")
_RING_LENGTH: Final = 128
_GO_MARK: Final = b"\xff Go buildinf:"
_STEP_S: Final = 0.01
"""A clock that strobes or drifts is set this often."""


def why_not() -> str:
    """Return what must be installed before clocks can be moved, or ""."""
    if sys.platform != "linux" or platform.libc_ver()[0] != "glibc":
        return "clock faults need Linux with glibc"
    if (shim := path_of("clock_shim")) is None:
        return f"clock faults need gong's clock library, but {why_missing('clock_shim')}"
    if {" ", ":"} & set(str(shim)):
        return f"clock faults need gong in a path without a space or a colon, unlike {shim.parent}"
    return ""


class Skew(NamedTuple):
    """How a clock differs from the true time."""

    offset_s: float = 0.0
    rate: float = 1.0
    """The seconds that the clock advances in one true second."""
    strobe_s: float | None = None
    """If given, the offset is switched on and off at this interval."""

    @property
    def details(self) -> dict[str, float]:
        """The fields that differ from those of a true clock."""
        return {n: value for n, value in self._asdict().items() if value != getattr(Skew(), n)}

    def offset_after(self, elapsed_s: float) -> float:
        """Return the difference from the true time, this long after the skew began."""
        is_off = self.strobe_s is not None and elapsed_s // self.strobe_s % 2 == 1
        return (0.0 if is_off else self.offset_s) + (self.rate - 1) * elapsed_s


class LockStall(NamedTuple):
    """When a thread stalled, in nanoseconds of the monotonic clock, and where in its code."""

    start: int
    end: int
    place: str


class Clock:
    """The wall clock of one node. Created by `open_clocks`."""

    def __init__(self, file: Path, shared: memoryview) -> None:
        self._file = file
        self._shared = shared

    def environment(self, preloaded: str = "") -> dict[str, str]:
        """Return the variables that put a server on this clock, given its own LD_PRELOAD."""
        if is_supervised():
            return {"GONG_CLOCK": str(self._file)}
        shim = path_of("clock_shim")
        return {"LD_PRELOAD": f"{shim}:{preloaded}".rstrip(":"), "GONG_CLOCK": str(self._file)}

    def set(self, offset_s: float) -> None:
        """Set the clock to the true time plus `offset_s`."""
        self._shared[_OFFSET_NS] = round(offset_s * 1e9)

    def advance(self, seconds: float) -> None:
        """Move the clock forward from wherever it is."""
        self._shared[_OFFSET_NS] += round(seconds * 1e9)

    async def follow(self, skew: Skew) -> None:
        """Keep the clock skewed until this is cancelled, which leaves it as it is."""
        began, offset_s = trio.current_time(), skew.offset_s
        self.was_read()
        self.set(offset_s)
        while True:
            await trio.sleep(_STEP_S)
            before, offset_s = offset_s, skew.offset_after(trio.current_time() - began)
            if offset_s != before:
                self.set(offset_s)

    def starve(self, one_in: int, longest_s: float = 0.0) -> None:
        """In virtual time, stall the node's threads at one in so many system calls.

        Without `longest_s`, only one thread stalls, until `end_starvation` is called.
        """
        self._shared[_STALLS], self._shared[_STALL_MAX_NS] = 0, round(longest_s * 1e9)
        self._shared[_STALL_ONE_IN] = one_in

    def end_starvation(self) -> int:
        """Let all threads run again, and return the number of stalls."""
        self._shared[_STALL_ONE_IN] = 0
        return self._shared[_STALLS]

    def stall_at_locks(
        self, seed: int, longest_s: float, *, longest_gap_s: float = 0.1, at_functions: bool = False
    ) -> None:
        """In virtual time, stall threads at a few locks, or functions, which a positive seed picks.

        From the start of each stall, no other begins for a time of up to `longest_gap_s`.
        """
        self._shared[_LONGEST_GAP_NS] = round(longest_gap_s * 1e9)
        self._shared[_LONGEST_NS] = round(longest_s * 1e9)
        self._shared[_AT_FUNCTIONS] = at_functions
        self._shared[_LOCK_STALLS] = 0
        self._shared[_INJECTION] = seed

    def end_lock_stalls(self) -> list[LockStall]:
        """Let no further stall at a lock begin, and return the latest ones."""
        self._shared[_INJECTION] = 0
        stalls = []
        for number in range(self._shared[_LOCK_STALLS])[-_RING_LENGTH:]:
            offset = _RING_OFFSET + number % _RING_LENGTH * _RING_ENTRY.size
            start, end, place = _RING_ENTRY.unpack_from(self._shared, offset)
            stalls.append(LockStall(start, end, place.rstrip(b"\0").decode(errors="replace")))
        return stalls

    def was_read(self) -> bool:
        """Return whether a process of the node has read the clock since the last call."""
        was_read = bool(self._shared[_WAS_READ])
        self._shared[_WAS_READ] = 0
        return was_read


@contextmanager
def open_clocks(directory: Path, nodes: Iterable[int]) -> Iterator[dict[int, Clock]]:
    """Create a clock for each node, which shows the true time."""
    clocks = {}
    with ExitStack() as stack:
        for node in nodes:
            path = directory.absolute() / f"n{node}" / _FILE_NAME
            path.parent.mkdir(parents=True)
            path.write_bytes(bytes(_RING_OFFSET + _RING_LENGTH * _RING_ENTRY.size))
            if os.geteuid() == 0:
                path.chmod(0o666)  # root may start the server as another user
            with path.open("r+b") as file:
                memory = stack.enter_context(mmap.mmap(file.fileno(), 0))
            clocks[node] = Clock(path, stack.enter_context(memoryview(memory).cast("q")))
        yield clocks


def why_clock_faults_are_unavailable(processes: Iterable[int]) -> str | None:
    """Return why one of these server processes does not follow its node's clock, if one does not."""
    reason = None if is_supervised() else next(_obstacles(processes), None)
    return reason and f"the clock cannot be moved: {reason}"


def _obstacles(processes: Iterable[int]) -> Iterator[str]:
    for pid in processes:
        try:
            program = Path(f"/proc/{pid}/exe").readlink()
            is_loaded = f"/{_FILE_NAME}\n" in Path(f"/proc/{pid}/maps").read_text(errors="replace")
            with (
                Path(f"/proc/{pid}/exe").open("rb") as file,
                mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as image,
            ):
                is_go = image.find(_GO_MARK) >= 0
        except FileNotFoundError, ProcessLookupError:
            continue  # it has exited
        except PermissionError:
            yield f"gong may not inspect process {pid}, which runs as another user"
            continue
        if is_go:
            yield f"{program} is a Go program, which reads the time without the C library"
        elif not is_loaded:
            yield (
                f"{program} does not use gong's clock: it is statically linked or setuid, was "
                "started without LD_PRELOAD or GONG_CLOCK, or may not open the run directory"
            )
