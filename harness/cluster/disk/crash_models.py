"""The rules for what a sync makes durable, and what else may survive a power cut.

A model may keep more than its file system promises, because a kernel can write anything back early.
It must never produce a state that the file system cannot. The sources are cited in
docs/internals/disks-and-clocks.md.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from itertools import takewhile
from random import Random
from typing import ClassVar, Final, NamedTuple
from weakref import WeakKeyDictionary

from gong.harness.cluster.disk.contents import Contents
from gong.harness.cluster.disk.inodes import Inode
from gong.harness.cluster.disk.sectors import SECTOR_BYTES

_RECORDS_MAX: Final = 4096
"""A journal of this length is committed, which bounds its memory."""
_TEAR_PROBABILITY: Final = 0.25


class Record(NamedTuple):
    """An atomic change to metadata that is not yet durable."""

    description: str = ""
    undo: Sequence[tuple[Inode, str, Inode | None]] = ()
    """The directory and the name of each changed entry, and what the entry referred to before."""
    commit: Callable[[], None] | None = None
    """What must be done to a backing file when the change becomes durable."""

    @property
    def directories(self) -> set[Inode]:
        """The directories that changed."""
        return {directory for directory, _, _ in self.undo}


class CrashModel(ABC):
    """The journal of one volume. The volume reports each change to it before making the change."""

    tears_appends: ClassVar[bool]

    def __init__(self) -> None:
        self.journal: list[Record] = []
        self.sequence = 0
        """The number of records that have ever been logged."""
        self.replacements: WeakKeyDictionary[Contents, str] = WeakKeyDictionary()
        """The files that replaced others without a sync, by "rename" or "truncation", and whose data
        the model keeps although only some kernels and mount options do."""

    def log(self, record: Record) -> None:
        """Append a record to the journal."""
        if len(self.journal) >= _RECORDS_MAX:
            self.commit()
        self.journal.append(record)
        self.sequence += 1

    def commit(self, count: int | None = None) -> None:
        """Make the first `count` records durable, or all of them."""
        for record in self.journal[:count]:
            if record.commit is not None:
                record.commit()
        del self.journal[:count]

    def on_write(self, file: Contents) -> None:  # noqa: B027 - optional
        """Prepare for a write."""

    def on_resize(self, file: Contents, length: int) -> None:  # noqa: B027
        """Prepare for a change of length."""

    def on_replace(self, file: Contents) -> None:  # noqa: B027
        """Note that the file's unsynced data takes the place of data that is being deleted."""

    def on_rename_over(self, file: Contents) -> None:  # noqa: B027
        """Note that the file is being renamed over another."""

    def on_close(self, file: Contents) -> None:  # noqa: B027
        """Note that the file has been closed."""

    @abstractmethod
    def on_sync(self, inode: Inode) -> None:
        """Commit the records that a sync of this inode makes durable."""

    @abstractmethod
    def keep_some(self, files: Sequence[Contents], random: Random) -> bool:
        """Make a random part of the unsynced changes durable. Return whether a block was torn."""

    def keep_all_but_last_blocks(self, files: Sequence[Contents]) -> bool:
        """Make all but each file's last unsynced block durable. Return whether a write was torn."""
        self.commit()
        is_torn = False
        for file in (each for each in files if each.resized_to is None):
            pages = sorted(file.pages.items())[:-1]
            # The length of a file cannot pass a block whose sync has failed.
            kept = takewhile(lambda each: each[1].is_dirty, pages)
            if ends := {block: page.end for block, page in kept}:
                file.write_back(ends)
                is_torn = True
        return is_torn

    def _keep_blocks(self, file: Contents, sequence: int, random: Random) -> bool:
        """Write back any of the overwritten blocks, and the first few of the appended ones.

        Only blocks whose last write came after at most `sequence` records are considered.
        """
        if file.resized_to is not None:
            return False
        pages = file.pages
        ready = {b for b, page in pages.items() if page.is_dirty and page.sequence <= sequence}
        appended = sorted(b for b, page in pages.items() if b + page.end > file.durable_length)
        share = random.random()
        overwritten = [b for b in sorted(ready.difference(appended)) if random.random() < share]
        gap = next((i for i, block in enumerate(appended) if block not in ready), len(appended))
        del appended[random.randint(0, gap) :]
        ends = {block: pages[block].end for block in overwritten + appended}
        tearable = overwritten + (appended[-1:] if self.tears_appends else [])
        if tearable and random.random() < _TEAR_PROBABILITY:
            page = pages[block := random.choice(tearable)]
            sectors = range(page.start - page.start % SECTOR_BYTES, page.end, SECTOR_BYTES)
            ends[block] = random.choice(sectors[1:] or [page.end])
        file.write_back(ends)
        return any(block in pages for block in ends)


class Ext4(CrashModel):
    """ext4 with its default options: `data=ordered`, `delalloc` and `auto_da_alloc`.

    `auto_da_alloc` orders the data of a replacement only with `dioread_lock`, which was the default
    until Linux 5.6. The model follows that order, and lists such files in `replacements`.

    Changes to names and lengths become durable in order, and every sync commits all of them.
    A file has only one cached version, so the journal is also committed before a change would
    overwrite a version that one of its records needs.
    """

    tears_appends = False

    def __init__(self) -> None:
        super().__init__()
        self._emptied: WeakKeyDictionary[Contents, bool] = WeakKeyDictionary()
        """The open files that were truncated to nothing, and whether new data has been synced since."""
        self._flushing: set[Contents] = set()

    def commit(self, count: int | None = None) -> None:
        """Make the first `count` records durable, or all of them."""
        super().commit(count)
        self._flushing.clear()

    def on_write(self, file: Contents) -> None:
        """Commit the journal if it needs the file's present data."""
        if file in self._flushing:
            self.commit()

    def on_resize(self, file: Contents, length: int) -> None:
        """Log the new length."""
        if file in self._flushing or file.resized_to is not None:
            self.commit()
        self.log(Record(commit=file.commit_resize))
        if length == 0:
            self._emptied[file] = False
            self.replacements.pop(file, None)

    def on_replace(self, file: Contents) -> None:
        """Order the file's data before all later records."""
        self._order(file, file.sync)

    def on_rename_over(self, file: Contents) -> None:
        """Order the file's data before the rename."""
        if file.is_dirty:
            self.replacements[file] = "rename"
        self.on_replace(file)

    def on_close(self, file: Contents) -> None:
        """Treat a file that was truncated to nothing and then rewritten as a replacement."""
        if (was_synced := self._emptied.pop(file, None)) is None:
            return

        def flush() -> None:
            # Closing proves nothing: a log that was once emptied is closed when its server dies.
            if file.is_dirty and not was_synced:
                self.replacements[file] = "truncation"
            file.sync()

        self._order(file, flush)

    def _order(self, file: Contents, flush: Callable[[], None]) -> None:
        if file.pages:
            self.log(Record(commit=flush))
            self._flushing.add(file)

    def on_sync(self, inode: Inode) -> None:
        """Commit the whole journal."""
        self.commit()
        if (file := inode.contents) is None:
            return
        if file in self._emptied and file.length:
            self._emptied[file] = True
        if self.replacements.get(file) == "truncation":
            del self.replacements[file]

    def keep_some(self, files: Sequence[Contents], random: Random) -> bool:
        """Keep a prefix of the journal, and some data that was written before the rest of it."""
        self.commit(random.choice([None, random.randint(0, len(self.journal))]))
        committed = self.sequence - len(self.journal)
        return sum(self._keep_blocks(file, committed, random) for file in files) > 0


class Posix(CrashModel):
    """Each file and each directory becomes durable independently of the others.

    A rename is atomic, so while one between two directories is pending, all directories are ordered.
    """

    tears_appends = True

    def on_sync(self, inode: Inode) -> None:
        """Commit the changes to this directory."""
        if not inode.is_directory:
            return
        if self._has_move():
            self.commit()
        self.journal = [record for record in self.journal if inode not in record.directories]

    def keep_some(self, files: Sequence[Contents], random: Random) -> bool:
        """Keep a prefix of the changes to each directory, and some data of each file."""
        has_move, size = self._has_move(), len(self.journal)
        keys = [None if has_move else record.directories.pop() for record in self.journal]
        ends = {key: random.randint(0, size) for key in keys}
        self.journal = [record for i, record in enumerate(self.journal) if i >= ends[keys[i]]]
        for file in files:
            if random.getrandbits(1):
                file.commit_resize()
        return sum(self._keep_blocks(file, self.sequence, random) for file in files) > 0

    def _has_move(self) -> bool:
        return any(len(record.directories) > 1 for record in self.journal)


MODELS: Final[dict[str, type[CrashModel]]] = {"ext4": Ext4, "posix": Posix}
