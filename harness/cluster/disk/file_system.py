"""Serve a volume through FUSE, and make its operations fail or stall on command.

The kernel turns `msync`, and writes with `O_SYNC`, `O_DSYNC` or `RWF_DSYNC`, into a write followed
by `fsync`. It handles file locks and permissions by itself. It does not forward `sync` or `syncfs`.
"""

import errno
import os
import stat
import sys
import threading  # noqa: TID251 - libfuse calls this module from its own threads
import time
from collections.abc import Callable
from functools import wraps
from itertools import count
from pathlib import Path
from random import Random
from typing import Any, Concatenate, Final, Literal, ParamSpec, TypeVar

from gong.harness.cluster.disk.contents import PAGE_BYTES, Contents
from gong.harness.cluster.disk.volume import Inode, Volume, error

DiskFault = Literal["full", "write-error", "sync-error", "slow"]

_KEEP_SIZE: Final = 1
"""FALLOC_FL_KEEP_SIZE."""
_ASYNC_DIRECT_IO: Final = 1 << 15
"""FUSE_CAP_ASYNC_DIO. With it, the kernel sends no `fsync` after an asynchronous write with
`O_DIRECT` and `O_DSYNC`, so a power cut would discard durable data."""
_SPARE_WRITES: Final = 20
"""A full disk accepts this many writes to space that is already allocated. Then those fail too, as
on a copy-on-write file system. Otherwise a server that preallocates its log would never notice."""
_HIDDEN: Final = ".fuse_hidden"
"""libfuse renames a file to a name with this prefix if it is removed while it is open."""

_P = ParamSpec("_P")
_R = TypeVar("_R")


def _locked(
    method: "Callable[Concatenate[FileSystem, _P], _R]",
) -> "Callable[Concatenate[FileSystem, _P], _R]":
    @wraps(method)
    def locked(self: "FileSystem", /, *arguments: _P.args, **options: _P.kwargs) -> _R:
        with self.mutex:
            return method(self, *arguments, **options)

    return locked


class FileSystem:
    """The operations that mfusepy calls, followed by the commands that gong sends."""

    use_ns = True

    def __init__(
        self, volume: Volume, backing: Path, caller: Callable[[], tuple[int, int, int]]
    ) -> None:
        """`caller` returns the user, the group and the process of the current request."""
        self.mutex = threading.RLock()
        self.is_mounted = threading.Event()
        self._volume = volume
        self._backing = backing
        self._caller = caller
        self._handles: dict[int, Inode] = {}
        self._handle_numbers = count(1)
        self._hidden: dict[str, Inode] = {}
        """Open files that have been removed. They appear in no directory."""
        self._reserved: dict[int, int] = {}
        """The space that `fallocate` has reserved beyond the end of a file, by inode number."""
        self._hits: dict[DiskFault, int] = {}
        """The faults that are in place, each with the number of operations that it has affected."""
        self._spare_writes = 0
        self._delay_s = 0.0
        self._healed = threading.Event()

    def init_with_config(self, connection: Any, _config: object) -> None:  # noqa: ANN401 - ctypes
        """Agree on features with the kernel, and announce that the file system is mounted."""
        connection.want &= ~_ASYNC_DIRECT_IO
        self.is_mounted.set()

    @_locked
    def getattr(self, path: str, handle: int | None = None) -> dict[str, int]:
        """Return the fields of `stat`."""
        inode = self._inode(path, handle)
        size = len(os.fsencode(inode.target)) if inode.contents is None else inode.contents.length
        return {
            "st_ino": inode.number,
            "st_mode": inode.mode,
            "st_nlink": 1 if stat.S_ISDIR(inode.mode) else inode.links,
            "st_uid": inode.owner,
            "st_gid": inode.group,
            "st_size": size,
            "st_blocks": -(-size // 512),
            "st_atime": inode.changed_ns,
            "st_mtime": inode.changed_ns,
            "st_ctime": inode.changed_ns,
        }

    def statfs(self, _path: str) -> dict[str, int]:
        """Report the space of the real disk, or none while the disk is full."""
        real = os.statvfs(self._backing)
        free = 0 if "full" in self._hits else real.f_bavail
        return {
            "f_bsize": PAGE_BYTES,
            "f_frsize": real.f_frsize,
            "f_blocks": real.f_blocks,
            "f_bfree": free,
            "f_bavail": free,
            "f_files": real.f_files,
            "f_ffree": real.f_ffree,
            "f_namemax": real.f_namemax,
        }

    @_locked
    def readdir(self, path: str, _handle: int) -> list[tuple[str, dict[str, int], int]]:
        """List a directory."""
        directory = self._volume.find(path)
        entries = {".": directory, "..": directory, **directory.entries}
        return [(name, {"st_mode": e.mode, "st_ino": e.number}, 0) for name, e in entries.items()]

    @_locked
    def readlink(self, path: str) -> str:
        """Return the target of a symbolic link."""
        return self._volume.find(path).target

    @_locked
    def chmod(self, path: str, mode: int) -> None:
        """Change the permissions."""
        inode = self._inode(path)
        inode.mode = stat.S_IFMT(inode.mode) | stat.S_IMODE(mode)

    @_locked
    def chown(self, path: str, owner: int, group: int) -> None:
        """Change the owner or the group. -1 leaves one unchanged."""
        inode = self._inode(path)
        inode.owner = inode.owner if owner == -1 else owner
        inode.group = inode.group if group == -1 else group

    @_locked
    def utimens(self, path: str, times: tuple[int, int] | None = None) -> None:
        """Change the time. UTIME_NOW and UTIME_OMIT arrive as times early in 1970."""
        is_given = times is not None and times[1] >= 2**30
        self._inode(path).changed_ns = times[1] if times and is_given else time.time_ns()

    @_locked
    def mknod(self, path: str, mode: int, _device: int) -> None:
        """Create a file, a socket or a named pipe."""
        self._create(path, mode)

    @_locked
    def mkdir(self, path: str, mode: int) -> None:
        """Create a directory."""
        self._create(path, stat.S_IFDIR | mode)

    @_locked
    def symlink(self, path: str, target: str) -> None:
        """Create a symbolic link."""
        self._create(path, stat.S_IFLNK | 0o777).target = target

    @_locked
    def link(self, path: str, existing: str) -> None:
        """Create a hard link."""
        self._volume.link(path, self._inode(existing))

    @_locked
    def unlink(self, path: str) -> None:
        """Remove a name."""
        if self._hidden.pop(_name(path), None) is None:
            self._volume.remove(path)

    rmdir = unlink

    @_locked
    def rename(self, old: str, new: str) -> None:
        """Move a name."""
        if _name(new).startswith(_HIDDEN):
            self._hidden[_name(new)] = self._volume.find(old)
            self._volume.remove(old)
        else:
            self._volume.rename(old, new)

    @_locked
    def create(self, path: str, mode: int, flags: int) -> int:
        """Create a file and open it."""
        self._create(path, stat.S_IFREG | stat.S_IMODE(mode))
        return self.open(path, flags)

    @_locked
    def open(self, path: str, flags: int) -> int:
        """Open a file."""
        number = next(self._handle_numbers)
        self._handles[number] = self._inode(path)
        if flags & os.O_TRUNC:
            self.truncate(path, 0, number)
        return number

    @_locked
    def release(self, _path: str, handle: int) -> None:
        """Close a file, without syncing it."""
        self._handles.pop(handle, None)

    @_locked
    def read(self, path: str, size: int, offset: int, handle: int) -> bytes:
        """Read from a file."""
        return _contents(self._inode(path, handle)).read(offset, size)

    @_locked
    def write(self, path: str, data: bytes, offset: int, handle: int) -> int:
        """Write to a file."""
        inode = self._inode(path, handle)
        self._fail_if("write-error", errno.EIO)
        self._allocate(inode, offset + len(data))
        self._volume.write(_contents(inode), offset, data)
        inode.changed_ns = time.time_ns()
        return len(data)

    @_locked
    def truncate(self, path: str, length: int, handle: int | None = None) -> None:
        """Change the length of a file."""
        inode = self._inode(path, handle)
        _contents(inode).truncate(length)
        inode.changed_ns = time.time_ns()

    @_locked
    def fallocate(self, path: str, mode: int, offset: int, size: int, handle: int) -> None:
        """Reserve space. Punching holes and the other modes are refused."""
        inode = self._inode(path, handle)
        if mode & ~_KEEP_SIZE:
            sys.stderr.write(f"fallocate with mode {mode:#x} is not supported: {path}\n")
            raise error(errno.EOPNOTSUPP)
        self._allocate(inode, offset + size)
        if mode:
            self._reserved[inode.number] = max(offset + size, self._reserved.get(inode.number, 0))
        elif offset + size > _contents(inode).length:
            self.truncate(path, offset + size, handle)

    def fsync(self, path: str, _is_data_only: int, handle: int) -> None:
        """Sync a file, or a directory, whose handle is 0."""
        with self.mutex:
            is_slow = self._is_hit("slow")
        if is_slow:
            self._healed.wait(self._delay_s)
        with self.mutex:
            inode = self._inode(path, handle)
            if "sync-error" in self._hits and inode.contents is not None:
                inode.contents.fail_sync()
            self._fail_if("sync-error", errno.EIO)
            self._volume.sync(inode)

    fsyncdir = fsync

    def _inode(self, path: str, handle: int | None = None) -> Inode:
        if not handle:
            return self._hidden.get(_name(path)) or self._volume.find(path)
        if handle not in self._handles:  # it was opened before a power cut
            raise error(errno.EIO)
        return self._handles[handle]

    def _create(self, path: str, mode: int) -> Inode:
        self._fail_if("full", errno.ENOSPC)
        owner, group, _ = self._caller()
        inode = self._volume.new(mode, owner, group)
        inode.changed_ns = time.time_ns()
        self._volume.link(path, inode)
        return inode

    def _allocate(self, inode: Inode, length: int) -> None:
        if "full" not in self._hits:
            return
        self._spare_writes -= 1
        allocated = max(_contents(inode).length, self._reserved.get(inode.number, 0))
        if length > allocated or self._spare_writes < 0:
            self._fail_if("full", errno.ENOSPC)

    def _fail_if(self, fault: DiskFault, number: int) -> None:
        if self._is_hit(fault):
            raise error(number)

    def _is_hit(self, fault: DiskFault) -> bool:
        """Return whether the fault is in place, and if so count the current operation."""
        if fault in self._hits:
            self._hits[fault] += 1
        return fault in self._hits

    @_locked
    def obey(self, command: str, *arguments: Any) -> object:  # noqa: ANN401 - JSON values
        """Execute a command of `gong.harness.cluster.disk.mount.Disk`, and return its result."""
        match command, arguments:
            case "sync", ():
                self._volume.sync_all()
            case "cut-power", (seed,):
                self._handles.clear()
                return self._volume.cut_power(Random(seed))
            case "inject", (fault, delay_s):
                self._hits.setdefault(fault, 0)
                if fault == "full":
                    self._spare_writes = _SPARE_WRITES
                if fault == "slow":
                    self._delay_s = delay_s
                    self._healed.clear()
            case "heal", (fault,):
                if fault == "slow":
                    self._healed.set()
                return self._hits.pop(fault, 0)
            case "flip-bit", (seed,):
                return self._volume.flip_bit(Random(seed))
            case "repair", ():
                self._volume.evict()
                self._volume.repair_bit()
            case _:
                raise ValueError(f"unknown command: {command} {arguments}")
        return None


def _name(path: str) -> str:
    return path.rpartition("/")[2]


def _contents(inode: Inode) -> Contents:
    if inode.contents is None:
        raise error(errno.EINVAL)
    return inode.contents
