"""The kernel's FUSE protocol, as fuse(4) and <linux/fuse.h> define it.

gong speaks it directly, because libfuse's path-based interface cannot represent hard links or an
atomic rename over an open file, and the bindings of its inode-based interface need a compiler.
"""

import errno
import os
import socket
import stat
import subprocess
from contextlib import suppress
from pathlib import Path
from struct import Struct, pack
from typing import Any, Final, NamedTuple

from gong.harness.cluster.disk import untraced
from gong.harness.cluster.disk.contents import PAGE_BYTES
from gong.harness.cluster.disk.inodes import Inode
from gong.harness.virtual.supervised import is_supervised

ROOT: Final = 1
NAME_BYTES_MAX: Final = 255
UNMOUNT: Final = ("fusermount3", "-u", "-z", "--")
"""This unmounts lazily, because servers may still be dying."""

_VERSION: Final = (7, 31)
_WRITE_BYTES_MAX: Final = 2**20
_ASYNC_READ: Final = 1 << 0
_FEATURES: Final = _ASYNC_READ | 1 << 5 | 1 << 22
"""ASYNC_READ, BIG_WRITES and MAX_PAGES. ASYNC_DIO must stay off: with it, the kernel sends no `fsync`
after an asynchronous write with `O_DIRECT` and `O_DSYNC`, so a power cut would lose durable data."""
_CACHE_S: Final = 3600
"""The kernel may cache everything, because it sees every change or is notified of it."""
_KEEP_CACHE: Final = 2
_WRITE_CACHE: Final = 1
_INVALIDATE_INODE, _INVALIDATE_ENTRY = 2, 3

_REQUEST: Final = Struct("=IIQQIII4x")
_RESPONSE: Final = Struct("=IiQ")
_OPERATIONS: Final = {
    opcode: (name, Struct(f"={layout}"), strings)
    # An operation has fixed fields, followed by a number of strings, or by raw data if that is None.
    for opcode, name, layout, strings in (
        (1, "lookup", "", 1),
        (2, "forget", "Q", 0),
        (3, "getattr", "", 0),
        (4, "setattr", "I12xQ8xqq8xII4xI4xII", 0),
        (5, "readlink", "", 0),
        (6, "symlink", "", 2),
        (8, "mknod", "II8x", 1),
        (9, "mkdir", "I4x", 1),
        (10, "remove", "", 1),
        (11, "remove", "", 1),
        (12, "rename", "Q", 2),
        (13, "link", "Q", 1),
        (14, "open", "", 0),
        (15, "read", "8xQI", 0),
        (16, "write", "8xQ4xI8xI4x", None),
        (17, "statfs", "", 0),
        (18, "release", "", 0),
        (20, "fsync", "", 0),
        (21, "setxattr", "8x", 1),
        (26, "init", "8xII", 0),
        (27, "opendir", "", 0),
        (28, "readdir", "QQI", 0),
        (29, "releasedir", "Q", 0),
        (30, "fsync", "", 0),
        (35, "create", "4xI8x", 1),
        (39, "ioctl", "12xI", 0),
        (42, "batch_forget", "8x", None),
        (43, "fallocate", "8xQQI", 0),
        (45, "rename2", "QI4x", 2),
        (51, "tmpfile", "4xI", 0),
    )
}


class Request(NamedTuple):
    """A request from the kernel."""

    operation: str
    unique: int
    node: int
    """The kernel's handle for the file, or for the directory in which a name is used."""
    user: int
    group: int
    arguments: tuple[Any, ...]
    thread: int = 0
    """The ID of the calling thread, or 0 if it is unknown."""

    @property
    def is_from_mapping(self) -> bool:
        """Whether the kernel is writing back a memory mapping. No caller waits for the result."""
        return self.operation == "write" and bool(self.arguments[1] & _WRITE_CACHE)


class MountError(Exception):
    """`fusermount3` has failed, and has printed the reason."""


class Connection:
    """A mounted file system. `fusermount3` unmounts it if this process dies."""

    def __init__(self, directory: Path) -> None:
        options = "fsname=gong,default_permissions,noatime,auto_unmount"
        if os.geteuid() == 0:  # root may run a server under another account
            options += ",allow_other"
        self._directory = directory
        self._lifeline, theirs = socket.socketpair()
        with theirs:
            self._helper = subprocess.Popen(  # noqa: S603
                ["fusermount3", "-o", options, "--", directory],  # noqa: S607
                env={**os.environ, "_FUSE_COMMFD": str(theirs.fileno())},
                pass_fds=[theirs.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
            )
        _, descriptors, _, _ = socket.recv_fds(self._lifeline, 1, 1)
        if not descriptors:
            raise MountError(f"fusermount3 exited with status {self._helper.wait()}")
        self._device = descriptors[0]
        self._buffer = memoryview(bytearray(_WRITE_BYTES_MAX + PAGE_BYTES))
        self._negotiate()

    def unmount(self) -> None:
        """Detach the file system. Processes that still use it can go on sending requests."""
        subprocess.run([*UNMOUNT, self._directory], check=True)  # noqa: S603
        self._helper.kill()
        self._helper.wait()

    def _negotiate(self) -> None:
        request = self.receive()
        assert request is not None
        assert request.operation == "init"
        readahead, offered = request.arguments
        # The kernel completes an asynchronous read page by page, while its caller already reads
        # ahead. The requests would then depend on real time.
        features = _FEATURES & ~_ASYNC_READ if is_supervised() else _FEATURES
        agreed = pack("=4I4x", *_VERSION, readahead, offered & features)
        limits = pack("=IIH34x", _WRITE_BYTES_MAX, 1, _WRITE_BYTES_MAX // PAGE_BYTES)
        self.respond(request, agreed + limits)

    def receive(self) -> Request | None:
        """Wait for the next request. Return None once the file system has been unmounted."""
        while True:
            try:
                os.readv(self._device, [self._buffer])
            except OSError as error:
                if error.errno in (errno.ENODEV, errno.ECONNABORTED):
                    return None
                raise
            size, opcode, unique, node, user, group, thread = _REQUEST.unpack_from(self._buffer)
            if opcode in _OPERATIONS:
                break
            # The kernel then stops asking, and uses its generic code for `lseek`, `poll` and so on.
            self._send(-errno.ENOSYS, unique, b"")
        operation, fields, strings = _OPERATIONS[opcode]
        arguments = fields.unpack_from(self._buffer, _REQUEST.size)
        if strings != 0:
            rest = bytes(self._buffer[_REQUEST.size + fields.size : size])
            arguments += (
                tuple(map(os.fsdecode, rest.split(b"\0")[:strings])) if strings else (rest,)
            )
        return Request(operation, unique, node, user, group, arguments, thread)

    def respond(self, request: Request, result: bytes = b"", *, error: int = 0) -> None:
        """Complete a request."""
        self._send(-error, request.unique, result)

    def invalidate_inode(self, node: int) -> None:
        """Drop cached data and attributes. Another thread must be serving requests meanwhile."""
        self._send(_INVALIDATE_INODE, 0, pack("=Q16x", node))

    def invalidate_entry(self, node: int, name: str) -> None:
        """Drop a cached name. Another thread must be serving requests meanwhile."""
        encoded = os.fsencode(name)
        self._send(_INVALIDATE_ENTRY, 0, pack("=QI4x", node, len(encoded)) + encoded + b"\0")

    def _send(self, status: int, unique: int, body: bytes) -> None:
        with suppress(FileNotFoundError):  # the kernel no longer has the request, name or inode
            header = _RESPONSE.pack(_RESPONSE.size + len(body), status, unique)
            if unique:
                untraced.writev(self._device, [header, body])
            else:  # a notification can wait for a thread whose request has no response yet
                os.writev(self._device, [header, body])


def attributes(inode: Inode) -> bytes:
    """Encode `fuse_attr_out`."""
    return pack("=Q8x", _CACHE_S) + _stat(inode)


def entry(node: int, inode: Inode) -> bytes:
    """Encode `fuse_entry_out`."""
    return pack("=Q8xQQ8x", node, _CACHE_S, _CACHE_S) + _stat(inode)


def opened(handle: int = 0) -> bytes:
    """Encode `fuse_open_out`."""
    return pack("=QI4x", handle, _KEEP_CACHE)


def written(size: int) -> bytes:
    """Encode `fuse_write_out`."""
    return pack("=I4x", size)


def directory_entry(name: str, inode: Inode, next_offset: int) -> bytes:
    """Encode `fuse_dirent`."""
    encoded = os.fsencode(name)
    header = pack("=QQII", inode.number, next_offset, len(encoded), stat.S_IFMT(inode.mode) >> 12)
    return header + encoded + bytes(-len(encoded) % 8)


def space(real: os.statvfs_result, *, free_blocks: int, files: int, free_files: int) -> bytes:
    """Encode `fuse_statfs_out`."""
    counts = real.f_blocks, free_blocks, free_blocks, files, free_files
    return pack("=5Q3I28x", *counts, PAGE_BYTES, NAME_BYTES_MAX, real.f_frsize)


def _stat(inode: Inode) -> bytes:
    if inode.contents is not None:
        size = inode.contents.length
    else:
        size = PAGE_BYTES if inode.is_directory else len(os.fsencode(inode.target))
    sectors = -(-max(size, inode.reserved_bytes) // PAGE_BYTES) * (PAGE_BYTES // 512)
    times = inode.accessed_ns, inode.modified_ns, inode.changed_ns
    return pack(
        "=3Q3q9I4x",
        *(inode.number, size, sectors),
        *[time // 10**9 for time in times],
        *[time % 10**9 for time in times],
        *(inode.mode, inode.links, inode.owner, inode.group, inode.device, PAGE_BYTES),
    )
