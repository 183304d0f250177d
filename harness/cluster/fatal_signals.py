"""Record and read the signals that have ended processes of a node, and that gong has not sent.

In virtual time, the supervisor sees the end of every process, and writes to the file that `VARIABLE`
names. In real time, the keeper reports the end of the main process, and `child_crashes` most others.
"""

import time
from collections.abc import Iterator
from pathlib import Path
from signal import Signals
from typing import Final, NamedTuple

VARIABLE: Final = "GONG_SIGNALS"
_SUFFIX: Final = ".signals"

CRASHES: Final = frozenset(
    {"SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL", "SIGABRT", "SIGTRAP", "SIGSYS"}
)
_OF_INSTRUCTIONS: Final = ("SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL")
"""No master sends these, whereas some end a worker that seems to hang with SIGABRT."""


class FatalSignal(NamedTuple):
    """The end of one process. Its time is in nanoseconds on the history's clock."""

    node: str
    time: int
    number: int
    is_own: bool | None
    """Whether the process has caused the signal itself, or another of its node has sent it. In real
    time, that may be unknown."""
    program: str

    @property
    def name(self) -> str:
        """The signal's name, such as SIGSEGV."""
        return _name_of(self.number)


def file_for(log: Path) -> Path:
    """Return the file for the signals of the node that has this log."""
    return log.absolute().with_suffix(_SUFFIX)


def record_crash(log: Path, status: int | None, program: str) -> None:
    """Record the exit status of a main process in real time, if it is that of a crash."""
    if status is not None and _name_of(-status) in CRASHES:
        _record(log, -status, "itself", program)


def record_crash_of_child(log: Path, number: int, program: str) -> None:
    """Record the signal that has ended another process in real time, if it is that of a crash."""
    if (name := _name_of(number)) in CRASHES:
        _record(log, number, "itself" if name in _OF_INSTRUCTIONS else "unknown", program)


def _record(log: Path, number: int, sender: str, program: str) -> None:
    with file_for(log).open("a") as file:
        file.write(f"{time.monotonic_ns()} {number} {sender} {program}\n")


def read_fatal_signals(logs: Path) -> Iterator[FatalSignal]:
    """Yield the signals of all nodes whose logs are in a directory."""
    for path in sorted(logs.glob(f"*{_SUFFIX}")):
        *lines, _unfinished = path.read_text(errors="replace").split("\n")
        for line in lines:
            at, number, sender, program = line.split(" ", 3)
            is_own = None if sender == "unknown" else sender == "itself"
            yield FatalSignal(path.stem, int(at), int(number), is_own, program)


def _name_of(number: int) -> str:
    return Signals(number).name if number in tuple(Signals) else f"signal {number}"
