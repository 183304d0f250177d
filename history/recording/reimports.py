"""Notice workers that record into a copy of a recording which nobody reads.

A worker of `multiprocessing` that is not forked imports the user's modules again, as it does by default from
Python 3.14 on. A recording in a module's variable or a cache is then created again, and the main process would
check a history without the worker's operations.

Invariant: a worker has a marker on disk from its first call until it reads its own recording. The main process
finds the markers by the line that has created both recordings.
"""

import atexit
import os
import shutil
import sys
from contextlib import suppress
from functools import cache
from hashlib import sha256
from pathlib import Path
from tempfile import gettempdir
from traceback import walk_stack

from gong.history.errors import HistoryError, advise


class Reimports:
    """The markers of one recording and its copies. Each is named after the process that has created the copy."""

    def __init__(self) -> None:
        self._creator = os.getpid()
        self._is_marked = False
        self._is_incomplete = False
        self._place = ""
        self._is_global = False
        for frame, line in walk_stack(sys._getframe()):  # noqa: SLF001 - a documented function
            if not str(frame.f_globals.get("__name__")).startswith("gong."):
                self._place = f"{os.path.realpath(frame.f_code.co_filename)}:{line}"
                self._is_global = frame.f_code.co_name == "<module>"
                break
        _remove_at_exit(self._place)

    def leave_no_marker(self) -> None:
        """Note that the operations of this copy reach the original."""
        self._is_marked = True

    def before_call(self) -> None:
        """Leave a marker if this is a worker. During the imports, it does not yet know that it is."""
        if self._is_marked or not _is_worker():
            return
        directory = _directory(self._place)
        while not self._is_marked:
            with suppress(FileExistsError):
                directory.mkdir(mode=0o700)
            with suppress(FileNotFoundError):  # another process has just removed the directory
                (directory / str(self._creator)).touch()
                self._is_marked = True

    def before_reading(self) -> None:
        """Raise HistoryError in the main process if a copy has operations that nobody will read."""
        multiprocessing = sys.modules.get("multiprocessing")
        if multiprocessing is None:
            return
        # Ask this first, because a worker may remove its marker and end at any moment.
        has_workers = bool(multiprocessing.active_children())
        directory = _directory(self._place)
        # This process is about to read its own operations, and those of its forks.
        (directory / str(self._creator)).unlink(missing_ok=True)
        with suppress(OSError):  # it is absent, or has other markers
            directory.rmdir()
        if _is_worker():
            return
        problem = (
            f"the recording lacks the operations of a worker process, which has run {self._place} "
            "again and created a recording of its own; pass `recording.object` to the worker as "
            "an argument"
        )
        if self._has_other_markers(directory):
            if has_workers and not self._is_global:
                # Each process may be running a function that records and saves its own history.
                advise(problem, stacklevel=3)
            else:
                self._is_incomplete = True
                shutil.rmtree(directory, ignore_errors=True)  # the next recording starts afresh
        if self._is_incomplete:
            raise HistoryError(problem)

    def _has_other_markers(self, directory: Path) -> bool:
        try:
            return any(marker.name != str(self._creator) for marker in directory.iterdir())
        except FileNotFoundError:
            return False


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
    if "multiprocessing" in sys.modules and os.getpid() == owner and not _is_worker():
        shutil.rmtree(_directory(place), ignore_errors=True)
