"""Check that the updates which a restart executes again have the outcomes that they had before.

Comparing the members cannot show this, because all of them may have restarted with a changed class.
So each member keeps its version and the digest of its outcomes in a file. It overwrites the file after
each slot, before any caller resumes, but does not sync it. A power failure can therefore leave an older
or a damaged file, which checks less and causes no false alarm.

No call is served before the check, because a member first opens a session through the log.
"""

from pathlib import Path
from typing import Final
from zlib import crc32

from gong.node.errors import ClassMismatch, StorageError
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.persistence.disk import Disk, DiskFile

_log = logger("object")

NAME: Final = "outcomes"


class ReplayMismatch(ClassMismatch):
    """The updates in the log have other outcomes than they had before the restart."""


class OutcomesFile:
    """The file of one member. Its methods block."""

    def __init__(self, disk: Disk, directory: Path) -> None:
        self.path: Final = directory / NAME
        self._disk = disk
        self._file: DiskFile | None = None
        self._version = 0
        self._problems = Sparingly()

    def load(self, *, has_journal: bool) -> tuple[int, int]:
        """Return the last version and its digest, or zeros. Raises StorageError."""
        try:
            if NAME not in self._disk.names(self.path.parent):
                return 0, 0
            file = self._disk.open(self.path)
            try:
                checksum, _, line = file.read().partition(b" ")
                if has_journal and line and checksum == b"%08x" % crc32(line):
                    self._version, digest = map(int, line.split())
                    return self._version, digest
                _log.warning("%s: is damaged or has no journal, and is ignored", self.path)
                file.truncate(0)
                file.sync()
                return 0, 0
            finally:
                file.close()
        except OSError as error:
            raise StorageError(f"{self.path}: cannot be used: {error.strerror}") from error

    def save(self, version: int, digest: int) -> None:
        """Record a version, if it is a new one."""
        if version <= self._version:
            return
        line = b"%20d %20d\n" % (version, digest)
        line = b"%08x %b" % (crc32(line), line)
        try:
            if self._file is None:
                self._file = self._disk.open(self.path)
                self._file.truncate(len(line))
            self._file.overwrite(0, line)
            self._version = version
        except OSError as error:
            problem = "%s: cannot be written, so a restart will check fewer calls: %s"
            self._problems.log(_log, problem, self.path, error)

    def close(self) -> None:
        """Close the file."""
        if self._file is not None:
            self._file.close()
