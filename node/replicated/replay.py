"""Keep the files with which a restart checks that the log still gives the same results and object.

Comparing the members cannot show this, because all of them may have restarted with a changed class.

    outcomes   a version, and the digest of the outcomes up to it    after each slot, before callers resume
    digest     a slot, and the digest of the object after it         whenever that has been computed
    variables  a slot, and the digest of data outside the object     see `variables`
    stopped    a release, and the slot of its final snapshot         see `releases`

The files are synced only when the member stops. A power failure can therefore leave an older or a
damaged file, which checks less and causes no false alarm.

No call is served before the check, because a member first opens a session through the log.
"""

from contextlib import closing
from pathlib import Path
from typing import Final
from zlib import crc32

import trio

from gong.node.errors import ClassMismatch, StorageError
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.persistence.disk import Disk, DiskFile

_log = logger("object")


class ReplayMismatch(ClassMismatch):
    """The updates in the log have other outcomes, or give another object, than they did before."""


class PairFile:
    """A file with two numbers, of which the first only rises. Its methods block."""

    def __init__(self, disk: Disk, path: Path) -> None:
        self._path = path
        self._disk = disk
        self._file: DiskFile | None = None
        self._position = 0
        self._problems = Sparingly()

    def load(self, *, is_valid: bool) -> tuple[int, int]:
        """Return the numbers. An invalid file is emptied, and gives zeros. Raises StorageError."""
        self._position = 0
        try:
            if self._path.name not in self._disk.names(self._path.parent):
                return 0, 0
            with closing(self._disk.open(self._path)) as file:
                checksum, _, line = file.read().partition(b" ")
                if is_valid and line and checksum == b"%08x" % crc32(line):
                    self._position, value = map(int, line.split())
                    return self._position, value
                if is_valid and checksum:
                    _log.warning("%s: is damaged, and is ignored", self._path)
                file.truncate(0)
                file.sync()
                return 0, 0
        except OSError as error:
            raise StorageError(f"{self._path}: cannot be used: {error.strerror}") from error

    # Ctrl-C while the file is being opened would leak the descriptor, and with it the lock.
    @trio.lowlevel.enable_ki_protection
    def save(self, position: int, value: int) -> None:
        """Record the numbers, if `position` has risen."""
        if position <= self._position:
            return
        line = b"%20d %20d\n" % (position, value)
        line = b"%08x %b" % (crc32(line), line)
        try:
            if self._file is None:
                self._file = self._disk.open(self._path)
                self._file.truncate(len(line))
            self._file.overwrite(0, line)
            self._position = position
        except OSError as error:
            self._report(error)

    def close(self) -> None:
        """Make the file durable, and close it."""
        if self._file is None:
            return
        try:
            with closing(self._file):
                self._file.sync()
            self._disk.sync_directory(self._path.parent)
        except OSError as error:
            self._report(error)
        self._file = None

    def _report(self, error: OSError) -> None:
        problem = "%s: cannot be written, so a restart will check fewer calls: %s"
        self._problems.log(_log, problem, self._path, error)


class ReplayFiles:
    """The files of one member."""

    def __init__(self, disk: Disk, directory: Path) -> None:
        self.outcomes: Final = PairFile(disk, directory / "outcomes")
        self.digest: Final = PairFile(disk, directory / "digest")
        self.variables: Final = PairFile(disk, directory / "variables")
        self.stopped: Final = PairFile(disk, directory / "stopped")

    def load(self, *, has_journal: bool) -> tuple[tuple[int, int], tuple[int, int]]:
        """Return the contents of `outcomes` and of `digest`. Raises StorageError."""
        outcomes = self.outcomes.load(is_valid=has_journal)
        # An operator deletes `outcomes` to accept whatever the replay gives.
        return outcomes, self.digest.load(is_valid=any(outcomes))

    def close(self) -> None:
        """Make the files durable, and close them."""
        for file in (self.outcomes, self.digest, self.variables, self.stopped):
            file.close()
