"""Notice workers that record into a copy of a recording which nobody reads.

A worker of `multiprocessing` that is not forked imports the user's modules again, as it does by default from
Python 3.14 on. A recording in a module's variable is then created again, and the main process would check a
history without the worker's operations. Such a worker therefore leaves a marker, which the main process finds
by the line that has created both recordings.
"""

import os
import shutil
import sys
from hashlib import sha256
from pathlib import Path
from tempfile import gettempdir
from traceback import walk_stack

from gong.history.errors import HistoryError


class Reimports:
    """The markers of one recording and its copies. Each is named after the process that has created the copy."""

    def __init__(self) -> None:
        self._creator = os.getpid()
        self._place = ""
        self._is_imported = False
        for frame, line in walk_stack(sys._getframe()):  # noqa: SLF001 - a documented function
            if frame.f_code.co_name == "<module>":
                self._place = f"{os.path.realpath(frame.f_code.co_filename)}:{line}"
                # A worker imports the main module under another name.
                self._is_imported = frame.f_globals.get("__name__") != "__main__"
                break

    def before_calls(self) -> None:
        """Leave a marker if this is a worker."""
        if self._is_imported and _is_worker() and (directory := self._directory()):
            directory.mkdir(mode=0o700, exist_ok=True)
            (directory / str(self._creator)).touch()

    def before_reading(self) -> None:
        """Raise HistoryError in the main process if a copy has operations that nobody has read."""
        directory = self._directory()
        if directory is None or not directory.exists():
            return
        # This process is about to read its own operations, and those of its forks.
        (directory / str(self._creator)).unlink(missing_ok=True)
        if not _is_worker() and any(directory.iterdir()):
            raise HistoryError(
                "the recording lacks the operations of a worker process, which has imported "
                f"{self._place} again and created a recording of its own; pass `recording.object` "
                "to the worker as an argument, or use `multiprocessing.get_context('fork')`"
            )

    def remove(self) -> None:
        """Remove the markers if this is the main process."""
        is_main = os.getpid() == self._creator and not _is_worker()
        if is_main and (directory := self._directory()):
            shutil.rmtree(directory, ignore_errors=True)

    def _directory(self) -> Path | None:
        if (multiprocessing := sys.modules.get("multiprocessing")) is None:
            return None
        # All workers inherit this random key from the main process.
        key = bytes(multiprocessing.current_process().authkey)
        name = sha256(key + os.fsencode(self._place)).hexdigest()[:24]
        return Path(gettempdir()) / f"gong-recording-{name}"


def _is_worker() -> bool:
    multiprocessing = sys.modules.get("multiprocessing")
    return multiprocessing is not None and multiprocessing.parent_process() is not None
