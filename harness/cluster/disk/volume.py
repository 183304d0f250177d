"""A tree of files that can lose power. Its crash model decides which changes survive."""

import errno
import os
import stat
from collections import Counter, deque
from collections.abc import Iterator, Sequence
from itertools import count
from pathlib import Path
from random import Random
from typing import Final, NamedTuple
from weakref import WeakKeyDictionary, WeakValueDictionary

from gong.harness.cluster.disk.contents import PAGE_BYTES, Contents
from gong.harness.cluster.disk.crash_models import MODELS, Record
from gong.harness.cluster.disk.inodes import CallError, Inode
lazy from gong.harness.files.archives import ROOT, members_of

CACHE_PAGES_MAX: Final = 256 * 2**20 // PAGE_BYTES
"""Beyond this amount of unsynced data, everything is synced, as a kernel would write it back."""
_FILE_BYTES_MAX: Final = 2**44 - PAGE_BYTES
"""The limit of ext4."""
_CHUNK_BYTES: Final = 2**20
_RECENT_WRITES: Final = 100
"""`flip_bit` chooses among this many writes, because recent data is the most likely to be read."""
_LISTED_RANGES: Final = 4


class Loss(NamedTuple):
    """What a power cut discarded."""

    files: int
    """The number of files that lost data."""
    names: int
    """The number of changes to directories that were lost."""
    is_torn: bool
    details: Sequence[str] = ()
    """A phrase for each loss, such as "bytes 0-99 of log"."""


class _Write(NamedTuple):
    contents: Contents
    offset: int
    size: int


class Volume:
    """The files of one node. The caller checks types and permissions, as the kernel does."""

    def __init__(self, backing: Path, model: str = "ext4") -> None:
        """`backing` is an empty directory, in which the durable bytes of the files are stored."""
        self.backing = backing
        self.entry_count = 0
        self.relied_on: dict[str, str] = {}
        """For each kind of unsynced replacement, the first such file to be read after a power cut."""
        self._model = MODELS[model]()
        self._at_risk: WeakKeyDictionary[Contents, str] = WeakKeyDictionary()
        """The model's `replacements` at the last power cut."""
        self._numbers = count(1)
        self._files: WeakValueDictionary[int, Contents] = WeakValueDictionary()
        """Every file, including those that have no name but are open or could come back."""
        self._new_pages = 0
        self._writes: deque[_Write] = deque(maxlen=_RECENT_WRITES)
        self._flipped: tuple[Contents, int, bytes, bytes] | None = None
        self.root = self.new(stat.S_IFDIR | 0o755, os.getuid(), os.getgid())
        self.root.names = 1

    def new(self, mode: int, owner: int, group: int) -> Inode:
        """Return an inode that has no name yet."""
        inode = Inode(next(self._numbers), mode, owner, group)
        inode.touch()
        inode.accessed_ns = inode.modified_ns
        if stat.S_ISREG(mode):
            inode.contents = self._files[inode.number] = Contents(f"{self.backing}/{inode.number}")
        return inode

    def link(self, directory: Inode, name: str, inode: Inode) -> None:
        """Give an inode a name."""
        if name in directory.entries:
            raise CallError(errno.EEXIST)
        self._change(f"the directory entry {directory.path(name)}", (directory, name, inode))

    def find(self, directory: Inode, name: str) -> Inode:
        """Return the inode that a name refers to."""
        if name not in directory.entries:
            raise CallError(errno.ENOENT)
        return directory.entries[name]

    def remove(self, directory: Inode, name: str) -> None:
        """Remove a name. A directory must be empty."""
        if self.find(directory, name).entries:
            raise CallError(errno.ENOTEMPTY)
        self._change(f"the removal of {directory.path(name)}", (directory, name, None))

    def rename(self, source: Inode, old: str, target: Inode, new: str) -> None:
        """Move a name, replacing what had the new name."""
        inode, replaced = self.find(source, old), target.entries.get(new)
        if replaced is inode:
            return
        if replaced is not None and replaced.entries:
            raise CallError(errno.ENOTEMPTY)
        if replaced is not None and inode.contents is not None:
            self._model.on_rename_over(inode.contents)
        description = f"the rename of {source.path(old)} to {target.path(new)}"
        self._change(description, (source, old, None), (target, new, inode))

    def exchange(self, source: Inode, old: str, target: Inode, new: str) -> None:
        """Swap two names."""
        self._change(
            f"the exchange of {source.path(old)} and {target.path(new)}",
            (source, old, self.find(target, new)),
            (target, new, self.find(source, old)),
        )

    def read(self, inode: Inode, offset: int, size: int) -> bytes:
        """Read from a file."""
        if (how := self._at_risk.get(inode.file)) is not None:
            self.relied_on.setdefault(how, inode.path())
        return inode.file.read(offset, size)

    def write(self, inode: Inode, offset: int, data: bytes) -> None:
        """Write to a file."""
        if offset + len(data) > _FILE_BYTES_MAX:
            raise CallError(errno.EFBIG)
        file = inode.file
        self._model.on_write(file)
        before = len(file.pages)
        file.write(offset, data, self._model.sequence)
        self._writes.append(_Write(file, offset, len(data)))
        self._new_pages += len(file.pages) - before
        if self._new_pages > CACHE_PAGES_MAX // 16:
            self._new_pages = 0
            if sum(len(file.pages) for file in self._files.values()) > CACHE_PAGES_MAX:
                self.sync_all()
                self.evict()

    def zero(self, inode: Inode, offset: int, size: int) -> None:
        """Make a range read as zeros, without changing the length of the file."""
        end = min(offset + size, inode.file.length)
        for start in range(offset, end, _CHUNK_BYTES):
            zeros = bytes(min(_CHUNK_BYTES, end - start))
            if inode.file.read(start, len(zeros)) != zeros:
                self.write(inode, start, zeros)
        self._model.on_replace(inode.file)

    def truncate(self, inode: Inode, length: int) -> None:
        """Change the length of a file."""
        if length > _FILE_BYTES_MAX:
            raise CallError(errno.EFBIG)
        self._model.on_resize(inode.file, length)
        inode.file.truncate(length)
        if length == 0:
            self._at_risk.pop(inode.file, None)

    def close(self, inode: Inode) -> None:
        """Note that a file has been closed."""
        self._model.on_close(inode.file)

    def sync(self, inode: Inode) -> None:
        """Sync a file or a directory."""
        if inode.contents is not None:
            inode.contents.begin_sync(range(inode.contents.length))
        self.finish_sync(inode)

    def finish_sync(self, inode: Inode) -> None:
        """Sync the metadata, and the data that `Contents.begin_sync` has chosen."""
        self._model.on_sync(inode)
        if inode.contents is not None:
            inode.contents.finish_sync()

    def sync_all(self) -> None:
        """Make everything durable."""
        self._model.commit()
        self._model.replacements.clear()
        for file in self._unsynced_files():
            file.sync()

    def evict(self) -> None:
        """Drop the data whose sync has failed from the page cache."""
        for file in self._unsynced_files():
            file.evict()

    def cut_power(self, random: Random | None, *, tears: bool = False) -> Loss:
        """Discard a random part of what is not durable, or all of it if `random` is None.

        With `tears`, only the last block of each file is lost, as if its sync had almost finished.
        """
        model = self._model
        self._at_risk = model.replacements.copy()
        # The garbage collector decides when other files go, so they must not use random numbers.
        removed = [old for record in model.journal for _, _, old in record.undo if old]
        inodes = dict.fromkeys([*(inode for _, inode in self.walk()), *removed])
        files = [i.contents for i in inodes if i.contents and not i.contents.is_synced]
        if tears:
            is_torn = model.keep_all_but_last_blocks(files)
        else:
            is_torn = random is not None and model.keep_some(files, random)
        names = [record.description for record in model.journal if record.undo]
        for record in reversed(model.journal):
            self._set_entries(record.undo)
        paths = {i.contents: path[1:] for path, i in self.walk() if i.contents}
        data = [_lost_data(file, path) for file, path in paths.items() if not file.is_synced]
        for file in self._unsynced_files():
            file.lose_unsynced()
        self._count_names()
        self._model = type(model)()
        self._writes.clear()
        return Loss(len(data), len(names), is_torn, data + names)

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

    def load(self, archive: Path) -> None:
        """Fill an empty volume with durable files, without a request of the kernel for each."""
        inodes = {"": self.root}
        for member in members_of(archive):
            if member.path == ROOT:
                root = self.root
                root.mode, root.owner, root.group = member.mode, member.owner, member.group
                continue
            inode = inodes[member.path] = self.new(member.mode, member.owner, member.group)
            inode.target = member.target
            if member.data:
                inode.file.fill(member.data)
            parent, _, name = member.path.rpartition("/")
            self.link(inodes[parent], name, inode)
        self.sync_all()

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

    def _change(self, description: str, *entries: tuple[Inode, str, Inode | None]) -> None:
        """Change directory entries in one atomic step."""
        undo = [(directory, name, directory.entries.get(name)) for directory, name, _ in entries]
        self._model.log(Record(description, undo))
        self._set_entries(entries)

    def _set_entries(self, entries: Sequence[tuple[Inode, str, Inode | None]]) -> None:
        for directory, name, inode in entries:
            if name in directory.entries:
                self.entry_count -= 1
            if inode is not None:
                self.entry_count += 1
            directory.set_entry(name, inode)

    def _count_names(self) -> None:
        """Count the entries again, because a lost directory takes its synced entries with it."""
        inodes = [inode for _, inode in self.walk()]
        self.entry_count = len(inodes) - 1
        for inode, names in Counter(inodes).items():
            inode.names = names

    def _unsynced_files(self) -> list[Contents]:
        return [file for file in self._files.values() if not file.is_synced]


def _lost_data(file: Contents, path: str) -> str:
    """Describe the changes to a file that are not durable."""
    ranges = [f"{lost.start}-{lost.stop - 1}" for lost in file.unsynced_ranges()]
    if len(ranges) > _LISTED_RANGES:
        ranges[_LISTED_RANGES - 1 : -1] = ["..."]
    parts = [] if file.resized_to is None else [f"the new length ({file.resized_to})"]
    if ranges:
        parts.append(f"bytes {', '.join(ranges)}")
    return f"{' and '.join(parts)} of {path}"
