"""A program's access to its host's disk: syncs take time, and access ends with the incarnation."""

from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from gong.harness.simulation.programs.durability import SimulatedDisk, SimulatedFile


class Owner(Protocol):
    """The part of `Life` that the disk uses."""

    @property
    def is_over(self) -> bool: ...  # noqa: D102

    def check(self) -> None:
        """Raise `HostCrashed` if the incarnation has ended."""

    def sync(self, action: Callable[[], None], /) -> None:
        """Call `action`, which makes something durable, partway through the duration of a sync."""


class LifeDisk:
    """The disk as one incarnation of a program sees it: `life.disk`.

    It implements `gong.node.runtime.persistence.disk.Disk`.
    """

    def __init__(self, life: Owner, stored: SimulatedDisk) -> None:
        self._life = life
        self._stored = stored
        self._open: dict[SimulatedFile, None] = {}

    def open(self, path: Path | str) -> LifeFile:
        """Open or create a file. Raise `StorageError` if it is already open."""
        self._life.check()
        file = self._stored.open(Path(path))
        self._open[file] = None
        return LifeFile(self._life, file, self._open)

    def make_directory(self, path: Path | str) -> None:
        """Create a directory and its parents durably.

        If the process is killed during the call, they exist but are not durable.
        """
        self._life.check()
        self._stored.begin_directory(Path(path))
        self._life.sync(lambda: self._stored.make_directory(Path(path)))

    def sync_directory(self, path: Path | str) -> None:
        """Make the entries of a directory durable."""
        self._life.sync(lambda: self._stored.sync_directory(Path(path)))

    def rename(self, path: Path | str, to: Path | str) -> None:
        """Rename a file within its directory. The change is durable after `sync_directory`."""
        self._life.check()
        self._stored.rename(Path(path), Path(to))

    def remove(self, path: Path | str) -> None:
        """Remove a file. The change is durable after `sync_directory`."""
        self._life.check()
        self._stored.remove(Path(path))

    def names(self, path: Path | str) -> list[str]:
        """Return the sorted names of the files in a directory."""
        self._life.check()
        return self._stored.names(Path(path))

    def salt(self) -> bytes:
        """Return eight random bytes, which differ for each call and each disk."""
        self._life.check()
        return self._stored.salt()

    def close_all(self) -> None:
        """Close all open files, as the kernel does when a process ends."""
        for file in self._open:
            file.close()
        self._open.clear()


class LifeFile:
    """Implements `gong.node.runtime.persistence.disk.DiskFile`."""

    def __init__(
        self, life: Owner, file: SimulatedFile, open_files: dict[SimulatedFile, None]
    ) -> None:
        """The file stays in `open_files` until it is closed."""
        self._life = life
        self._open = open_files
        self._file = file

    def read(self) -> bytes:
        """Return the whole contents of the file."""
        self._life.check()
        return self._file.read()

    def view(self) -> bytes:
        """Return the whole contents of the file, like `read`."""
        return self.read()

    def append(self, data: bytes | bytearray | memoryview) -> None:
        """Write `data` at the end of the file. It is not durable until `sync`."""
        self._life.check()
        self._file.append(bytes(data))

    @property
    def is_short(self) -> bool:
        """Whether the disk is full except for the space that this file has reserved."""
        return self._file.is_short

    def make_room(self) -> None:
        """Try to reserve space again."""
        self._life.check()
        self._file.make_room()

    def overwrite(self, offset: int, data: bytes) -> None:
        """Write `data` in place at `offset`. It is not durable until `sync`."""
        self._life.check()
        self._file.overwrite(offset, data)

    def sync(self) -> None:
        """Make the contents and the length durable. This takes time, so a crash can prevent it."""
        self._life.sync(self._file.sync)

    def truncate(self, length: int) -> None:
        """Discard everything after the first `length` bytes."""
        self._life.check()
        self._file.truncate(length)

    def close(self) -> None:
        """Close the file. This does nothing after the incarnation has ended."""
        if not self._life.is_over:
            self._open.pop(self._file, None)
            self._file.close()
