"""Files and directories, apart from their bytes."""

import os
import stat
import time
from dataclasses import dataclass, field

from gong.harness.cluster.disk.contents import Contents


class CallError(OSError):
    """The server's system call fails. Any other `OSError` is a failure of the real disk."""

    def __init__(self, number: int) -> None:
        super().__init__(number, os.strerror(number))
        self.number = number


@dataclass(eq=False, slots=True)
class Inode:
    """A file, a directory, a symbolic link, a socket, a device or a named pipe."""

    number: int
    mode: int
    owner: int
    group: int
    accessed_ns: int = 0
    modified_ns: int = 0
    changed_ns: int = 0
    names: int = 0
    """The number of directory entries that refer to this inode."""
    subdirectories: int = 0
    device: int = 0
    reserved_bytes: int = 0
    """The end of the space that `fallocate` has reserved."""
    is_mapped: bool = False
    """Whether the file has ever been changed through a memory mapping."""
    contents: Contents | None = None
    """The bytes of a regular file."""
    target: str = ""
    """The target of a symbolic link."""
    entries: dict[str, Inode] = field(default_factory=dict)
    """The names in a directory."""
    parent: Inode | None = None
    name: str = ""
    """The name that this inode was last given, in `parent`."""

    @property
    def is_directory(self) -> bool:
        """Whether this is a directory."""
        return stat.S_ISDIR(self.mode)

    @property
    def file(self) -> Contents:
        """The bytes of an inode that is known to be a regular file."""
        assert self.contents is not None
        return self.contents

    @property
    def links(self) -> int:
        """The link count, which for a directory includes the `.` and `..` that refer to it."""
        return 2 + self.subdirectories if self.is_directory and self.names else self.names

    def path(self, *names: str) -> str:
        """Return the path from the root, followed by `names`, for use in messages."""
        inode = self
        while inode.parent is not None:
            inode, names = inode.parent, (inode.name, *names)
        return "/".join(names) or "."

    def touch(self) -> None:
        """Record that the contents have changed."""
        self.modified_ns = self.changed_ns = time.time_ns()

    def set_entry(self, name: str, new: Inode | None) -> None:
        """Make a name in this directory refer to `new`, or remove it."""
        self.touch()
        for inode, step in ((self.entries.pop(name, None), -1), (new, 1)):
            if inode is not None:
                inode.names += step
                inode.changed_ns = self.changed_ns
                if inode.is_directory:
                    self.subdirectories += step
        if new is not None:
            self.entries[name] = new
            new.parent, new.name = self, name
