"""Use Python's audit events to detect hosts that bypass the simulation.

    NotSimulatedError     sockets, processes, signals, writing through `trio.Path`
    a doubt               a real file that a host has written, and that a host reads
    a note                other files written with `open`, the environment, real threads

Audit events fire even if the program imported the function by name before the run, or if C code
calls it. Reading the real disk is allowed, because configuration files and templates are stored
there.
"""

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from threading import Thread  # noqa: TID251 - only to report its use
from typing import Any, Final

from gong.harness.simulation.programs.hosts import CURRENT, OUTSIDE


class NotSimulatedError(Exception):
    """A program used a feature that would make the simulation nondeterministic."""


class SharedStateWarning(UserWarning):
    """`simulate` raises this if state is not isolated as the program expects, so that a pass proves little."""


@dataclass(slots=True)
class Escapes:
    """What the hosts of one run have done to the real machine. Each message occurs once."""

    notes: dict[str, None] = field(default_factory=dict)
    doubts: dict[str, None] = field(default_factory=dict)
    written: dict[str, str] = field(default_factory=dict)
    """The message about each real file that a host has written."""

    def on_read(self, path: str) -> None:
        """A file that is only written, such as a log, cannot carry state over a crash."""
        if text := self.written.get(path):
            self.doubts[f"{text}. A host reads that file"] = None


is_simulated_disk_expected: Final[ContextVar[bool]] = ContextVar("simulated disk", default=False)
"""Whether the current code accesses files through Trio, and so expects them to be simulated."""

_NETWORK: Final = "use trio.open_tcp_stream and trio.open_tcp_listeners"
_PROCESS: Final = "a real process does not run in virtual time"
_SIGNAL: Final = "the signal would reach the process that runs the simulation"
_REFUSED: Final = {
    "socket.bind": _NETWORK,
    "socket.connect": _NETWORK,
    "socket.sendto": _NETWORK,
    "socket.getaddrinfo": "connect to a simulated host by its name",
    "socket.gethostbyname": "connect to a simulated host by its name",
    "subprocess.Popen": _PROCESS,
    "os.exec": _PROCESS,
    "os.fork": _PROCESS,
    "os.forkpty": _PROCESS,
    "os.posix_spawn": _PROCESS,
    "os.spawn": _PROCESS,
    "os.system": _PROCESS,
    "os.kill": _SIGNAL,
    "os.killpg": _SIGNAL,
    "signal.pthread_kill": _SIGNAL,
}
_SETTINGS: Final = {
    "os.chdir": "the working directory",
    "os.putenv": "the environment",
    "os.unsetenv": "the environment",
}
_CHANGES: Final = frozenset(
    {
        *("os.link", "os.mkdir", "os.remove", "os.rename", "os.rmdir", "os.symlink", "os.truncate"),
        "sqlite3.connect",
    }
)
"""Audit events that modify files. Their first argument is the path."""

_WRITING: Final = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_APPEND

_escapes: Escapes | None = None


@contextmanager
def watched(escapes: Escapes) -> Iterator[None]:
    """Detect, within the block, when a host accesses the real machine."""
    global _escapes  # noqa: PLW0603 - an audit hook stays for the life of the process
    if not _hooked:
        _hooked.append(True)
        sys.addaudithook(_on_event)
    _escapes = escapes
    try:
        yield
    finally:
        _escapes = None


_hooked: Final[list[bool]] = []


def _on_event(event: str, args: tuple[Any, ...]) -> None:
    if (escapes := _escapes) is None or event not in _EVENTS:
        return
    life = CURRENT.get()
    if life is None or life.name == OUTSIDE:
        return
    if event in _REFUSED:
        raise NotSimulatedError(f"{event} is not simulated: {_REFUSED[event]}")
    if event in _SETTINGS:
        text = (
            f"{life.name} changes {_SETTINGS[event]} of the real process, which all hosts and "
            "runs share"
        )
        escapes.notes[text] = None
        return
    # Ignore file descriptors, which are already open, and Python's bytecode cache.
    path = "" if isinstance(args[0], int) else os.fsdecode(args[0])
    if event == "open" and not args[2] & _WRITING:
        check_is_real(args[0])
    elif path and path not in _NO_FILES and "__pycache__" not in path:
        _on_write(escapes, life.name, path)
        if event == "os.rename":  # a file is usually written under another name first
            _on_write(escapes, life.name, os.fsdecode(args[1]))
    is_read = event == "open" and not args[2] & (os.O_WRONLY | os.O_TRUNC | os.O_EXCL)
    if is_read or event == "sqlite3.connect":
        escapes.on_read(path)


def check_is_real(path: object) -> None:
    """Refuse to look on the real disk for a simulated file, which would appear to be lost."""
    life = CURRENT.get()
    if life is None or life.name == OUTSIDE or not isinstance(path, str | os.PathLike):
        return
    wanted = Path(os.fsdecode(path))
    if wanted.name in life.host.stored.names(wanted.parent):
        raise NotSimulatedError(f"{wanted} is on the simulated disk of {life.name}: use life.disk")


_EVENTS: Final = frozenset({"open", *_REFUSED, *_CHANGES, *_SETTINGS})

_NO_FILES: Final = (os.devnull, ":memory:")


def _on_write(escapes: Escapes, host: str, path: str) -> None:
    text = (
        f"{host} writes to the real file {path}, which is unaffected by crashes and is shared by "
        "all hosts and runs; use life.disk"
    )
    if is_simulated_disk_expected.get():
        raise NotSimulatedError(text)
    escapes.notes[text] = None
    escapes.written[path] = text


def starting_thread(real: Callable[[Thread], None]) -> Callable[[Thread], None]:
    """Wrap `threading.Thread.start` so that it notes when a host starts a real thread."""

    def start(thread: Thread) -> None:
        life = CURRENT.get()
        if _escapes is not None and life is not None and life.name != OUTSIDE:
            text = (
                f"{life.name} starts a real thread, which runs outside virtual time, so the seed "
                "cannot reproduce the run; use trio.to_thread.run_sync"
            )
            _escapes.notes[text] = None
        real(thread)

    return start
