"""A tree of files that knows which of its parts would survive a power cut.

The rules are those of POSIX, with nothing that only some file systems add:

* The bytes and the length of a file are durable once the file is synced.
* A name that is created, renamed or removed is durable once its directory is synced. Syncing a file
  does not sync its name, and syncing a directory does not sync its files.
* A rename is atomic. While a rename between two directories is not durable, syncing any directory
  therefore syncs them all, as the journal of a real file system would.
* Owners, permissions and times are durable at once.

A power cut discards everything else, except that the first sectors of the last write may survive.
"""

import errno
import os
import stat
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from random import Random
from typing import Final, NamedTuple

from gong.harness.cluster.disk.contents import Contents
from gong.harness.cluster.disk.sectors import pieces

_CACHE_BYTES_MAX: Final = 256 * 2**20
"""Beyond this amount of unsynced data, all files are synced, as a kernel would write them back."""
_RECENT_WRITES: Final = 100
"""`flip_bit` chooses among this many writes, because recent data is the most likely to be read."""


@dataclass(eq=False, slots=True)
class Inode:
    """A file, a directory, a symbolic link, a socket or a named pipe."""

    number: int
    mode: int
    owner: int
    group: int
    changed_ns: int = 0
    links: int = 0
    contents: Contents | None = None
    """The bytes of a regular file."""
    target: str = ""
    """The target of a symbolic link."""
    entries: "dict[str, Inode]" = field(default_factory=dict)
    """The names in a directory."""
    durable_entries: "dict[str, Inode]" = field(default_factory=dict)


class Loss(NamedTuple):
    """What a power cut discarded."""

    files: int
    """The number of files that had unsynced data."""
    names: int
    """The number of unsynced changes to directories."""
    is_torn: bool


class _Write(NamedTuple):
    contents: Contents
    offset: int
    size: int


def error(number: int) -> OSError:
    """Return the exception for an error number."""
    return OSError(number, os.strerror(number))


class Volume:
    """The files of one node. Paths start with a slash and are already resolved, as FUSE's are."""

    def __init__(self, backing: Path) -> None:
        """`backing` is an empty directory, in which the durable bytes of the files are stored."""
        self._backing = backing
        self._numbers = count(1)
        self.root = self.new(stat.S_IFDIR | 0o755, os.getuid(), os.getgid())
        self._has_unsynced_move = False
        self._writes: deque[_Write] = deque(maxlen=_RECENT_WRITES)
        self._written_bytes = 0
        self._flipped: tuple[Contents, int, bytes, bytes] | None = None

    def new(self, mode: int, owner: int, group: int) -> Inode:
        """Return an inode that has no name yet."""
        inode = Inode(next(self._numbers), mode, owner, group)
        if stat.S_ISREG(mode):
            inode.contents = Contents(self._backing / str(inode.number))
        return inode

    def find(self, path: str) -> Inode:
        """Return the inode at `path`."""
        inode = self.root
        for name in filter(None, path.split("/")):
            if name not in inode.entries:
                raise error(errno.ENOENT)
            inode = inode.entries[name]
        return inode

    def link(self, path: str, inode: Inode) -> None:
        """Give an inode a name."""
        directory, name = self._place(path)
        if name in directory.entries:
            raise error(errno.EEXIST)
        directory.entries[name] = inode
        inode.links += 1

    def remove(self, path: str) -> None:
        """Remove a name. A directory must be empty."""
        inode = self.find(path)
        if inode.entries:
            raise error(errno.ENOTEMPTY)
        directory, name = self._place(path)
        del directory.entries[name]
        inode.links -= 1

    def rename(self, old: str, new: str) -> None:
        """Move a name, replacing what had the new name."""
        inode = self.find(old)
        (source, old_name), (target, new_name) = self._place(old), self._place(new)
        if new_name in target.entries:
            if target.entries[new_name] is inode:
                return
            self.remove(new)
        target.entries[new_name] = source.entries.pop(old_name)
        self._has_unsynced_move |= source is not target

    def write(self, contents: Contents, offset: int, data: bytes) -> None:
        """Write to a file."""
        contents.write(offset, data)
        self._writes.append(_Write(contents, offset, len(data)))
        self._written_bytes += len(data)
        if self._written_bytes > _CACHE_BYTES_MAX // 16:
            self._written_bytes = 0
            files = [*self._files(), contents]  # this one may have no name
            if sum(file.unsynced_bytes for file in files) > _CACHE_BYTES_MAX:
                for file in files:
                    file.sync()

    def sync(self, inode: Inode) -> None:
        """Sync a file or a directory."""
        if inode.contents is not None:
            inode.contents.sync()
        elif self._has_unsynced_move:
            self._sync_directories()
        inode.durable_entries = dict(inode.entries)

    def sync_all(self) -> None:
        """Make everything durable."""
        self._sync_directories()
        for contents in self._files():
            if not contents.is_synced:
                contents.sync()

    def evict(self) -> None:
        """Drop the data whose sync has failed from the page cache."""
        for contents in self._files():
            contents.evict()

    def cut_power(self, random: Random) -> Loss:
        """Discard everything that is not durable. No file may be used through an old inode."""
        torn = self._torn_write(random)
        files = sum(not contents.is_synced for contents in self._files())
        names = 0
        for _, inode in self.walk():  # a directory is restored before the walk enters it
            before, inode.entries = inode.entries, dict(inode.durable_entries)
            names += sum(before.get(n) is not inode.entries.get(n) for n in before | inode.entries)
            inode.links = 0
        for _, inode in self.walk():
            inode.links += 1
        for contents in self._files():
            contents.lose_unsynced()
        if torn is not None:
            contents, offset, data = torn
            contents.lose_unsynced()
            contents.write(offset, data)
            contents.sync()
        self._has_unsynced_move = False
        self._writes.clear()
        return Loss(files, names, torn is not None)

    def flip_bit(self, random: Random) -> tuple[str, int] | None:
        """Flip a bit of recently written data, and return its file and offset if there was any."""
        self.sync_all()
        paths = {inode.contents: path for path, inode in self.walk() if inode.contents}
        writes = [w for w in self._writes if w.contents in paths and w.offset < w.contents.length]
        whole = [_Write(contents, 0, contents.length) for contents in paths if contents.length]
        if not whole:
            return None
        contents, start, size = random.choice(writes or whole)
        data = contents.durable(start, min(size, 2**20))
        # Zeros are often padding that nobody reads.
        offset = start + random.choice([i for i, byte in enumerate(data) if byte] or [0])
        right = contents.durable(offset, 1)
        wrong = bytes([right[0] ^ (1 << random.randrange(8))])
        contents.overwrite_durable(offset, wrong)
        self._flipped = contents, offset, right, wrong
        return paths[contents].lstrip("/"), offset

    def repair_bit(self) -> None:
        """Undo `flip_bit`, unless the byte has been overwritten since."""
        if self._flipped is not None:
            (contents, offset, right, wrong), self._flipped = self._flipped, None
            contents.sync()
            if contents.durable(offset, 1) == wrong:
                contents.overwrite_durable(offset, right)

    def walk(self) -> Iterator[tuple[str, Inode]]:
        """Yield every path with its inode, each directory before its entries."""
        waiting = [("", self.root)]
        while waiting:
            path, inode = waiting.pop()
            yield path, inode
            waiting += [(f"{path}/{name}", entry) for name, entry in inode.entries.items()]

    def export(self, directory: Path) -> None:
        """Move the files into an ordinary directory. The volume cannot be used afterwards."""
        self.sync_all()
        for path, inode in self.walk():
            place = directory / path.lstrip("/")
            if inode.contents is not None:
                place.hardlink_to(inode.contents.backing)
            elif stat.S_ISDIR(inode.mode):
                place.mkdir(exist_ok=not path)
            else:
                if inode.target:
                    place.symlink_to(inode.target)
                continue
            if os.geteuid() == 0:
                os.chown(place, inode.owner, inode.group)
            place.chmod(inode.mode & 0o777 | (0o600 if inode.contents else 0o700))

    def _place(self, path: str) -> tuple[Inode, str]:
        parent, _, name = path.rpartition("/")
        return self.find(parent), name

    def _files(self) -> list[Contents]:
        return list(dict.fromkeys(i.contents for _, i in self.walk() if i.contents is not None))

    def _sync_directories(self) -> None:
        for _, inode in self.walk():
            inode.durable_entries = dict(inode.entries)
        self._has_unsynced_move = False

    def _torn_write(self, random: Random) -> tuple[Contents, int, bytes] | None:
        """Choose the sectors of the last write that reach the disk, which are never all of them.

        A write beyond the durable end of its file is not torn, because the common file systems do
        not leave a gap in a file that was only appended to.
        """
        if not self._writes:
            return None
        contents, offset, size = self._writes[-1]
        if contents.is_synced or offset > contents.durable_length:
            return None
        sectors = [sector for _, sector in pieces(offset, contents.read(offset, size))]
        kept = random.randrange(len(sectors) or 1)
        return (contents, offset, b"".join(sectors[:kept])) if kept else None
