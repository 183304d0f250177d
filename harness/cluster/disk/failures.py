"""Decide which requests fail while a disk is full or faulty."""

import errno
from dataclasses import dataclass, field
from typing import Final, Literal

from gong.harness.cluster.disk.contents import PAGE_BYTES
from gong.harness.cluster.disk.fuse import Request
from gong.harness.cluster.disk.inodes import CallError, Inode

DiskFault = Literal["full", "write-error", "sync-error", "read-error", "slow"]

CREATIONS: Final = frozenset({"create", "link", "mkdir", "mknod", "symlink", "tmpfile"})
_CALLS_MAX: Final = 5
_SPARE_WRITES: Final = 20
"""A fault lets at most this many writes pass while it waits for one that it can cut short, or that
needs more space. Then the others fail too, as on a copy-on-write file system. Otherwise a server that
preallocates its log would never notice a full disk."""


@dataclass(slots=True)
class Failure:
    """A fault that is in place. `Disk.inject` explains the settings."""

    fault: DiskFault
    delay_s: float = 0.0
    times: int | None = None
    after: int = 0
    is_short: bool = False
    hits: int = 0
    """The number of operations that the fault has affected."""
    calls: list[str] = field(default_factory=list)
    """Descriptions of the first operations that failed or were cut short."""
    _spare_writes: int = _SPARE_WRITES
    _bad_place: tuple[int, int] | None = None
    """The inode and the offset of the first read that a transient fault has failed."""

    @property
    def is_active(self) -> bool:
        """Whether the fault can affect more operations."""
        return self.times is None or self.hits < self.times

    def apply(self, request: Request, inode: Inode) -> Request:
        """Return the request to execute, which may be a shorter write, or raise its error."""
        hits = self.hits
        try:
            return self._apply(request, inode)
        finally:
            if hits < self.hits <= _CALLS_MAX:
                self.calls.append(_describe(request, inode))

    def _apply(self, request: Request, inode: Inode) -> Request:
        match self.fault, request.operation:
            # A store to a mapping has already succeeded, so only its sync can report an error.
            case (("full" | "write-error"), "write") if not request.is_from_mapping:
                return self._write(request, inode)
            case "write-error", "fsync" if inode.is_mapped and inode.file.is_syncing:
                self._fail()
            case "full", "fallocate" if _needs_space(inode, sum(request.arguments[:2])):
                self._fail()
            case "full", operation if operation in CREATIONS:
                self._fail()
            case "read-error", "read" if inode.file.needs_disk(*request.arguments):
                self._read(inode, *request.arguments)
            case "sync-error", "fsync":
                self._fail()
            case _:
                pass
        return request

    def strikes(self) -> bool:
        """Count an operation that the fault could affect, and return whether it does."""
        self.after -= 1
        is_hit = self.after < 0 and self.is_active
        if is_hit:
            self.hits += 1
        return is_hit

    def _fail(self) -> None:
        if self.strikes():
            raise CallError(errno.ENOSPC if self.fault == "full" else errno.EIO)

    def _read(self, inode: Inode, offset: int, size: int) -> None:
        # Linux ignores a failed read ahead, and tries its first block again when the server needs it.
        # A transient fault must stay at that block, or other reads ahead would use it up unnoticed.
        number, bad = self._bad_place or (inode.number, offset)
        if number == inode.number and offset <= bad < offset + size:
            if self.times is not None and self.after <= 0:
                self._bad_place = number, bad
            self._fail()

    def _write(self, request: Request, inode: Inode) -> Request:
        offset, *flags, data = request.arguments
        end = offset + len(data)
        # Linux copies a write block by block, so it can stop only at the start of a block.
        kept = (end - 1) // PAGE_BYTES * PAGE_BYTES - offset
        cuts = self.is_short and not self.hits
        fits = self.fault == "full" and not _needs_space(inode, end)
        if self._spare_writes and (fits or (cuts and kept < 0)):
            self._spare_writes -= 1
        elif not cuts or kept <= 0:
            self._fail()
        elif self.strikes():
            return request._replace(arguments=(offset, *flags, data[:kept]))
        return request


def _describe(request: Request, inode: Inode) -> str:
    match request.operation, request.arguments:
        case (("read" | "write"), (offset, *_)):
            return f"{request.operation} {inode.path()} at byte {offset}"
        case ("create" | "mkdir" | "mknod" | "link", (*_, name)) | ("symlink", (name, _)):
            return f"{request.operation} {inode.path(name)}"
        case _:
            return f"{request.operation} {inode.path()}"


def _needs_space(inode: Inode, end: int) -> bool:
    return end > max(inode.file.length, inode.reserved_bytes)
