"""The disk interface of the journal and snapshots, and its implementation on real files.

`Disk` and `DiskFile` are protocols, so that tests can substitute a disk that loses, tears and
corrupts unsynced data. All methods block. Operating system errors propagate as OSError, and the
caller translates them, because it knows what was being attempted.
"""

import errno
import fcntl
import os
import time
import weakref
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final, Protocol, runtime_checkable

import trio

from gong.node.core.interface import Image
from gong.node.errors import StorageError
from gong.node.runtime.forks import keep_from_children


class DiskFile(Protocol):
    """An exclusively opened file. Nothing is durable before `sync()` returns.

    A file that was not closed properly may have trailing zeros when it is opened again.
    """

    def read(self) -> bytes:
        """Read the whole file. A journal is read once, at opening, and has to fit in memory."""

    def view(self) -> Image:
        """Return a view for reading parts of the file, which must not change afterwards.

        The view stays readable if the file is closed, renamed or removed. Reading a part raises
        OSError if the disk fails.
        """

    def append(self, data: bytes) -> None:
        """Append all of `data`. If this raises, any part of it may have been written."""

    def overwrite(self, offset: int, data: bytes) -> None:
        """Overwrite the bytes at `offset`. All of `data` must lie within the file."""

    def sync(self) -> None:
        """Make contents and length durable. Never retry after an error: the state is unknown."""

    def truncate(self, length: int) -> None:
        """Truncate the file to `length`. This is durable only after `sync()`."""

    def close(self) -> None:
        """Close the file without syncing it."""


@runtime_checkable
class KeepsRoom(Protocol):
    """A DiskFile that reserves disk space, for writes that are in flight when the disk fills up."""

    @property
    def is_short(self) -> bool:
        """Whether the disk is full, so that the file is using up its reserve."""

    def make_room(self) -> None:
        """Try to replenish the reserve."""


class Disk(Protocol):
    """The file system operations that a replica needs."""

    def open(self, path: Path) -> DiskFile:
        """Open a file, or create it empty. Raises StorageError if it is already open."""

    def make_directory(self, path: Path) -> None:
        """Durably create the directory `path` and any missing parents."""

    def sync_directory(self, path: Path) -> None:
        """Make the entries of the directory `path` durable."""

    def rename(self, path: Path, to: Path) -> None:
        """Rename a file, even an open one, replacing any file that is called `to`.

        This is atomic: after a crash, `to` is one file or the other. It is durable after
        `sync_directory()`.
        """

    def remove(self, path: Path) -> None:
        """Unlink a file. A crash before `sync_directory()` may bring it back."""

    def names(self, path: Path) -> list[str]:
        """The names in the directory `path`, sorted; none when there is no such directory."""

    def salt(self) -> bytes:
        """Return eight unpredictable bytes."""


class OsDisk:
    """The file system of this machine."""

    def open(self, path: Path) -> OsFile:
        """Open or create `path`, readable by its owner only, locked against a second process."""
        # Do not use O_APPEND: on Linux it makes pwrite() append and ignore its offset.
        flags = os.O_RDWR | os.O_CREAT | os.O_CLOEXEC
        descriptor = _retry_for_descriptor(partial(os.open, path, flags, _OWNER_ONLY))
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as exc:
            os.close(descriptor)
            raise StorageError(f"{path}: in use, probably by another replica process") from exc
        except OSError:
            os.close(descriptor)
            raise
        return OsFile(descriptor, path)

    def make_directory(self, path: Path) -> None:
        """Create the directories from the top, making each durable before creating the next.

        Of the existing directories, only the deepest can therefore be unsynced, if its creator was
        killed before the fsync. If its parent is not writable, gong did not create it.
        """
        missing = []
        while not path.exists():
            missing.append(path)
            path = path.parent
        if not path.is_dir():
            raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), str(path))
        if os.access(path.parent, os.W_OK):
            self.sync_directory(path.parent)
        for directory in reversed(missing):
            directory.mkdir(exist_ok=True)
            self.sync_directory(directory.parent)

    def sync_directory(self, path: Path) -> None:
        """Make the directory durable: a new file's name lives there, not in the file."""
        flags = os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC
        descriptor = _retry_for_descriptor(partial(os.open, path, flags))
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)

    def rename(self, path: Path, to: Path) -> None:
        """Rename over `to`; an open file keeps its descriptor and its lock."""
        path.rename(to)

    def remove(self, path: Path) -> None:
        """Unlink."""
        path.unlink()

    def names(self, path: Path) -> list[str]:
        """All names but those that begin with a dot."""
        if not path.exists():
            return []
        names = _retry_for_descriptor(partial(os.listdir, path))
        return sorted(name for name in names if not name.startswith("."))

    def salt(self) -> bytes:
        """Return random bytes from the operating system."""
        return os.urandom(8)


class OsFile:
    """A DiskFile on a file descriptor, which it owns.

    Data that is appended after a sync, as in a journal, overwrites zeros that were written in
    advance:

        | appended            | room: zeros         | kept: allocated    |
                              ^ the next append                          ^ the file's length

    A sync then writes only the data. Otherwise each sync would also have to persist the length and
    the new blocks' locations, which on ext4 is a transaction run by a kernel thread. No other file
    can take the allocated reserve, so a full disk is detected before any write fails.
    """

    def __init__(self, descriptor: int, path: Path) -> None:
        """`path` is used in error messages."""
        self._path = path
        self._descriptor = descriptor
        self._end = self._room_end = self._length = os.fstat(descriptor).st_size
        """The offsets of the next append, the end of the zeros, and the end of the reserve."""
        self._was_synced = False
        self._flushed = self._end
        self.is_short = False
        """See `KeepsRoom`."""
        keep_from_children(self)

    def fileno(self) -> int:
        """Return the descriptor, or -1 after `close`."""
        return self._descriptor

    def read(self) -> bytes:
        """Read the whole file."""
        return _read(self._descriptor, 0, self._end)

    def view(self) -> Image:
        """Return a view with its own descriptor, and unlock the file, which is now read-only."""
        fcntl.flock(self._descriptor, fcntl.LOCK_UN)
        return _View(
            _retry_for_descriptor(partial(os.dup, self._descriptor)), self._end, self._path
        )

    def append(self, data: bytes) -> None:
        """Append `data`. If the file is synced repeatedly, first extend the zeros beyond it."""
        end = self._end + len(data)
        if self._was_synced and end > self._room_end:
            self._keep(end + _ROOM_BYTES + KEPT_BYTES)
            room_end = min(end + _ROOM_BYTES, max(self._length, end))
            self._write(self._room_end, bytes(room_end - self._room_end))
            self._room_end = room_end
        self._write(self._end, data)
        self._end = end
        self._room_end = max(self._room_end, end)
        self._length = max(self._length, end)
        if not self._was_synced and end - self._flushed >= _UNFLUSHED_BYTES:
            sync_data(self._descriptor)
            self._flushed = end

    def make_room(self) -> None:
        """See `KeepsRoom`."""
        if self.is_short:
            self._keep(self._end + _ROOM_BYTES + KEPT_BYTES)

    def _keep(self, length: int) -> None:
        """Allocate the file up to `length`, or set `is_short` if the disk is full."""
        if length > self._length:
            try:
                if hasattr(os, "posix_fallocate"):
                    os.posix_fallocate(self._descriptor, self._length, length - self._length)
            except OSError as error:
                if error.errno in FULL:
                    self.is_short = True
                    return
                # If allocation is unsupported or fails, the next write reports any real error.
            self._length = length
        self.is_short = False  # cleared last, because other threads read it meanwhile

    def overwrite(self, offset: int, data: bytes) -> None:
        """Write in place; where the next append goes does not change."""
        self._write(offset, data)

    def sync(self) -> None:
        """Call fdatasync, which skips timestamps but persists the length needed to read the data.

        Both POSIX ("synchronized I/O data integrity completion") and Linux's fsync(2) guarantee
        this.
        """
        sync_data(self._descriptor)
        self._was_synced = True

    def truncate(self, length: int) -> None:
        """Cut the file; the next append goes to its new end."""
        os.ftruncate(self._descriptor, length)
        self._end = self._room_end = self._length = self._flushed = length

    def close(self) -> None:
        """Release the reserved space and close the descriptor, which also releases the lock."""
        try:
            status = os.fstat(self._descriptor)
            if status.st_nlink and self._end < status.st_size:
                os.ftruncate(self._descriptor, self._end)
        finally:
            descriptor, self._descriptor = self._descriptor, -1
            _close(descriptor)

    def _write(self, offset: int, data: bytes) -> None:
        """Write until everything is written: a signal or a nearly full disk makes short writes."""
        view = memoryview(data)
        while view:
            written = os.pwrite(self._descriptor, view, offset)
            if written == 0:
                raise OSError(errno.EIO, "pwrite() accepted nothing")
            view, offset = view[written:], offset + written


class _View:
    """An Image that reads parts on demand, so that the file occupies at most the page cache.

    It does not use mmap, because a read error in a mapping kills the process with SIGBUS and no
    message.
    """

    def __init__(self, descriptor: int, length: int, path: Path) -> None:
        self._descriptor = descriptor
        self._length = length
        self._path = path
        # A snapshot has several holders and no single owner, so close it when it is collected.
        weakref.finalize(self, _close, descriptor).atexit = False

    def __len__(self) -> int:
        return self._length

    def __getitem__(self, part: slice, /) -> bytes:
        start, stop, step = part.indices(self._length)
        assert step == 1, part
        try:
            data = _read(self._descriptor, start, stop)
        except OSError as error:
            raise OSError(error.errno, error.strerror, str(self._path)) from error
        if len(data) < stop - start:
            why = f"the file was truncated from {self._length} to {start + len(data)} bytes"
            raise OSError(errno.EIO, why, str(self._path))
        return data


def _close(descriptor: int) -> None:
    """Close a file. A thread does that for a large removed file, whose blocks are then freed."""
    status = os.fstat(descriptor)
    if status.st_nlink or status.st_size < _FREED_AT_ONCE_BYTES:
        os.close(descriptor)
    else:
        # A finalizer cannot await. The thread makes one system call, which an exit would make too.
        trio.lowlevel.start_thread_soon(partial(os.close, descriptor), lambda done: done.unwrap())


def sync_data(descriptor: int) -> None:
    """Make a file's contents and length durable, with the cheapest call that this system has."""
    if hasattr(fcntl, "F_FULLFSYNC"):  # on macOS, fsync leaves the data in the drive's cache
        fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
    else:
        getattr(os, "fdatasync", os.fsync)(descriptor)


def _read(descriptor: int, start: int, stop: int) -> bytes:
    """These bytes, or fewer at the end of the file, in as many calls as the system needs."""
    chunks = []
    while start < stop and (chunk := os.pread(descriptor, min(_READ_BYTES, stop - start), start)):
        chunks.append(chunk)
        start += len(chunk)
    return chunks[0] if len(chunks) == 1 else b"".join(chunks)


def _retry_for_descriptor[T](opens: Callable[[], T]) -> T:
    """Call `opens`, retrying while no descriptor is free, which is not a failure of the disk."""
    deadline = time.monotonic() + _TIMEOUT_S
    while True:
        try:
            return opens()
        except OSError as error:
            if error.errno not in (errno.EMFILE, errno.ENFILE) or time.monotonic() > deadline:
                raise
        time.sleep(_LOOK_AGAIN_S)


_TIMEOUT_S: Final = 10.0
_LOOK_AGAIN_S: Final = 0.01

_OWNER_ONLY: Final = 0o600
_READ_BYTES: Final = 1 << 26
"""The size of one read call. The kernel returns at most 2 GiB."""

FULL: Final = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
"""The errors for a full disk, an exceeded quota and an exceeded file size limit."""

KEPT_BYTES: Final = 16 * 1024 * 1024
"""The disk space that each journal reserves for writes in flight when the disk fills up."""

_UNFLUSHED_BYTES: Final = 8 * 1024 * 1024
"""A new file is flushed in steps of this size, because the journal's fsync waits for each flush."""

_FREED_AT_ONCE_BYTES: Final = 2 * KEPT_BYTES
"""Freeing a file of this size takes about ten milliseconds."""

_ROOM_BYTES: Final = 512 * 1024
"""Zeros written at a time. That takes about a millisecond, which thousands of requests share."""
