"""Notice workers that record into a copy of a recording which nobody reads.

A worker of `multiprocessing` that is not forked imports the user's modules again, which is the default.
A recording in a module's variable or a cache is then created again, and the main process would
check a history without the worker's operations.

Invariant: a worker has an empty marker on disk while it has made calls that it has not read. The main process
finds the markers by the line that has created both recordings.
"""

import atexit
import os
import sys
from contextlib import suppress
from functools import cache
from hashlib import sha256
from pathlib import Path
from tempfile import gettempdir
from traceback import walk_stack

from gong.history.errors import HistoryError


class Reimports:
    """The markers of one recording and its copies. Their names are `CREATOR-WORKER`, with the IDs of two processes."""

    def __init__(self) -> None:
        self._creator = os.getpid()
        self._needs_marker = True
        self._is_incomplete = False
        self.doubt = ""
        """Why the recording may lack operations. A worker may also check a history of its own."""
        self._place = ""
        self._is_global = False
        for frame, line in walk_stack(sys._getframe()):  # noqa: SLF001 - a documented function
            if not str(frame.f_globals.get("__name__")).startswith("gong."):
                self._place = f"{os.path.realpath(frame.f_code.co_filename)}:{line}"
                self._is_global = frame.f_code.co_name == "<module>"
                break
        self._earlier = _markers(self._place)
        _remove_at_exit(self._place)

    def leave_no_marker(self) -> None:
        """Note that the operations of this copy reach the original."""
        self._needs_marker = False

    def before_call(self) -> None:
        """Leave a marker if this is a worker. During the imports, it does not yet know that it is."""
        while self._needs_marker and _is_worker():
            directory = _directory(self._place)
            with suppress(FileExistsError):
                directory.mkdir(mode=0o700)
            with suppress(FileNotFoundError):  # another process has just removed the directory
                (directory / f"{self._creator}-{os.getpid()}").write_text("")
                self._needs_marker = False

    def before_reading(self) -> None:
        """Raise HistoryError in the main process if a copy has operations that nobody will read."""
        # This process is about to read its own operations, and those of its forks.
        own = f"{self._creator}-"
        markers = _markers(self._place)
        self._note_read([marker for marker in markers if marker.name.startswith(own)])
        if _is_worker():
            return
        others = [marker for marker in markers if not marker.name.startswith(own)]
        problem = (
            f"the recording lacks the operations of a worker process, which has run {self._place} "
            "again and created a recording of its own; if they belong together, pass "
            "`recording.object` to the worker as an argument"
        )
        if self._is_incomplete or any(map(self._is_lost, others)):
            self._is_incomplete = True
            _unlink(others)  # the next recording starts afresh
            raise HistoryError(problem)
        self.doubt = problem if others else ""

    def _note_read(self, markers: list[Path]) -> None:
        self._needs_marker = True
        if not (self._is_global and _is_worker()):
            _unlink(markers)
            return
        # The worker may only be counting its operations, so the main process must still report them.
        for marker in markers:
            with suppress(FileNotFoundError):  # the main process has just reported it
                marker.write_text("read")

    def _is_lost(self, marker: Path) -> bool:
        """Each process may rightly run a function that records and checks a history of its own."""
        if self._is_global:
            return marker.stat().st_size == 0
        workers = sys.modules["multiprocessing"].active_children()
        is_running = any(marker.name.endswith(f"-{worker.pid}") for worker in workers)
        # Look at the marker last, because a worker may remove it and end at any moment.
        return not is_running and marker not in self._earlier and marker.exists()


def _markers(place: str) -> list[Path]:
    if not hasattr(sys.modules.get("multiprocessing"), "current_process"):
        return []
    try:
        return list(_directory(place).iterdir())
    except FileNotFoundError:
        return []


def _unlink(markers: list[Path]) -> None:
    for marker in markers:
        marker.unlink(missing_ok=True)
        with suppress(OSError):  # it has other markers
            marker.parent.rmdir()


def _is_worker() -> bool:
    # Another thread may be in the middle of importing that module.
    parent_process = getattr(sys.modules.get("multiprocessing"), "parent_process", None)
    return parent_process is not None and parent_process() is not None


def _directory(place: str) -> Path:
    # All workers inherit this random key from the main process.
    key = bytes(sys.modules["multiprocessing"].current_process().authkey)
    name = sha256(key + os.fsencode(place)).hexdigest()[:24]
    return Path(gettempdir()) / f"gong-recording-{name}"


@cache
def _remove_at_exit(place: str) -> None:
    atexit.register(_remove, place, os.getpid())


def _remove(place: str, owner: int) -> None:
    if os.getpid() == owner and not _is_worker():
        _unlink(_markers(place))
