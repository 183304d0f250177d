"""Move the wall clock of a server, through libfaketime.

Each node has a file with the offset of its clock, which libfaketime reads whenever the server asks
for the time. gong rewrites that file, and learns from inotify whether anybody has read it. Monotonic
clocks are left alone, as they are when a real clock is set. gong's own clock never changes.
"""

import ctypes
import mmap
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Final, NamedTuple

import trio

_LIBRARY: Final = "faketime/libfaketimeMT.so.1"
_LIBRARY_DIRECTORIES: Final = ("usr/lib/*-linux-*", "usr/lib64", "usr/lib", "usr/local/lib")
_GO_MARK: Final = b"\xff Go buildinf:"
_IN_ACCESS: Final = 1
_STEP_S: Final = 0.01
"""A clock that strobes or drifts is set this often."""


def why_not() -> str:
    """Return what must be installed before clocks can be moved, or ""."""
    if sys.platform != "linux":
        return "clock faults need Linux"
    if _libfaketime() is None:
        return "clock faults need libfaketime: install the package faketime"
    if (shim := _shim()) is None:
        return "clock faults need gong's native parts: install a C++ compiler, and reinstall gong"
    if {" ", ":"} & set(str(shim)):
        return f"clock faults need gong in a path without a space or a colon, unlike {shim.parent}"
    return ""


def _libfaketime() -> Path | None:
    found = (path for each in _LIBRARY_DIRECTORIES for path in Path("/").glob(f"{each}/{_LIBRARY}"))
    return next(found, None)


def _shim() -> Path | None:
    """Return the library that is built from harness/native/clock_shim.cpp."""
    native = find_spec("gong.node._native")
    if native is None or native.origin is None:
        return None
    path = Path(native.origin).with_name("clock_shim.preload")
    return path if path.is_file() else None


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


class Clock:
    """The wall clock of one node. Created by `open_clocks`."""

    def __init__(self, file: Path, reads: int) -> None:
        self._file = file
        self._reads = reads

    def environment(self, preloaded: str = "") -> dict[str, str]:
        """Return the variables that put a server on this clock, given its own LD_PRELOAD."""
        return {
            "LD_PRELOAD": f"{_shim()}:{_libfaketime()}:{preloaded}".rstrip(":"),
            "FAKETIME_TIMESTAMP_FILE": str(self._file),
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "FAKETIME_FORCE_MONOTONIC_FIX": "0",  # it would make timed waits return at once
            "NO_FAKE_STAT": "1",
        }

    def set(self, offset_s: float) -> None:
        """Set the clock to the true time plus `offset_s`."""
        fresh = self._file.with_suffix(".new")
        fresh.write_text(f"{offset_s:+.6f}\n")
        fresh.replace(self._file)

    async def follow(
        self, skew: Skew, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED
    ) -> None:
        """Keep the clock skewed until this is cancelled, which leaves it as it is."""
        began, offset_s = trio.current_time(), skew.offset_s
        self.was_read()
        self.set(offset_s)
        task_status.started()
        while True:
            await trio.sleep(_STEP_S)
            before, offset_s = offset_s, skew.offset_after(trio.current_time() - began)
            if offset_s != before:
                self.set(offset_s)

    def was_read(self) -> bool:
        """Return whether a process of the node has read the clock since the last call."""
        was_read = False
        with suppress(BlockingIOError):
            while os.read(self._reads, 2**16):
                was_read = True
        return was_read


@contextmanager
def open_clocks(directory: Path, nodes: Iterable[int]) -> Iterator[dict[int, Clock]]:
    """Create a clock for each node, which shows the true time."""
    clocks = {}
    with ExitStack() as stack:
        for node in nodes:
            libc = ctypes.CDLL(None, use_errno=True)
            (place := directory.absolute() / f"n{node}").mkdir(parents=True)
            reads = _checked(libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC))
            stack.callback(os.close, reads)
            _checked(libc.inotify_add_watch(reads, os.fsencode(place), _IN_ACCESS))
            clocks[node] = Clock(place / "offset", reads)
            clocks[node].set(0)
        yield clocks


def _checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), f"inotify: {os.strerror(ctypes.get_errno())}")
    return result


def why_clock_faults_are_unavailable(processes: Iterable[int]) -> str | None:
    """Return why one of these server processes does not follow its node's clock, if one does not."""
    reason = next(_obstacles(processes), None)
    return reason and f"the clock cannot be moved: {reason}"


def _obstacles(processes: Iterable[int]) -> Iterator[str]:
    for pid in processes:
        try:
            program = Path(f"/proc/{pid}/exe").readlink()
            is_loaded = "libfaketime" in Path(f"/proc/{pid}/maps").read_text(errors="replace")
            with (
                Path(f"/proc/{pid}/exe").open("rb") as file,
                mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as image,
            ):
                is_go = image.find(_GO_MARK) >= 0
        except (FileNotFoundError, ProcessLookupError):
            continue  # it has exited
        except PermissionError:
            yield f"gong may not inspect process {pid}, which runs as another user"
            continue
        if is_go:
            yield f"{program} is a Go program, which reads the time without the C library"
        elif not is_loaded:
            yield (
                f"{program} has not loaded libfaketime: it is statically linked or setuid, or was "
                "started without LD_PRELOAD"
            )
