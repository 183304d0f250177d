"""The bytes of one file: a durable copy in a backing file, and a page cache in front of it."""

import os
import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

from gong.harness.cluster.disk import untraced
from gong.harness.cluster.disk.sectors import pieces

PAGE_BYTES: Final = 4096
"""The size of a page of the cache, and of a block of the file system."""


@dataclass(slots=True)
class Page:
    """A cached block that differs from the durable one between `start` and `end`."""

    data: bytearray
    start: int
    end: int
    sequence: int = 0
    """The number of journal records that preceded the last write to this page."""
    is_dirty: bool = True
    """Whether the next sync writes the page. A failed sync clears this flag."""
    sync_end: int = 0
    """The position up to which a sync that has begun will write the page, or 0."""


class Contents:
    """A file whose writes and length are not durable until they are written back.

    The backing file is deleted when nothing refers to this object any more.
    """

    def __init__(self, backing: str) -> None:
        os.close(os.open(backing, os.O_CREAT | os.O_EXCL, 0o600))
        weakref.finalize(self, os.unlink, backing).atexit = False
        self.backing = backing
        self.length = 0
        self.durable_length = 0
        self.resized_to: int | None = None
        """The argument of the last `truncate`, until that is durable."""
        self.pages: dict[int, Page] = {}
        """The pages that differ from the backing file, by their offset."""
        self._backed_length = 0
        """Reads use the backing file up to this offset. The rest has been truncated since."""

    @property
    def is_synced(self) -> bool:
        """Whether a power cut would leave the file as it is."""
        return not self.pages and self.resized_to is None and self.length == self.durable_length

    @property
    def is_dirty(self) -> bool:
        """Whether a sync would write data."""
        return any(page.is_dirty for page in self.pages.values())

    @property
    def is_syncing(self) -> bool:
        """Whether a sync that has begun will write data."""
        return any(page.sync_end for page in self.pages.values())

    def needs_disk(self, offset: int, size: int) -> bool:
        """Return whether reading this range takes more than the page cache."""
        blocks = _blocks(offset, min(offset + size, self._backed_length))
        return any(block not in self.pages for block in blocks)

    def read(self, offset: int, size: int) -> bytes:
        """Return what a program reads, including data that is not durable."""
        size = max(0, min(size, self.length - offset))
        data = self._read_backing(offset, size)
        for block in _blocks(offset, offset + size):
            if (page := self.pages.get(block)) is not None:
                first, last = max(block, offset), min(block + PAGE_BYTES, offset + size)
                data[first - offset : last - offset] = page.data[first - block : last - block]
        return bytes(data)

    def write(self, offset: int, data: bytes, sequence: int) -> None:
        """Write to the page cache."""
        for position, piece in pieces(offset, data, PAGE_BYTES):
            start = position % PAGE_BYTES
            block, end = position - start, start + len(piece)
            if (page := self.pages.get(block)) is None:
                is_whole = len(piece) == PAGE_BYTES
                old = bytearray(PAGE_BYTES) if is_whole else self._read_backing(block, PAGE_BYTES)
                page = self.pages[block] = Page(old, start, end)
            page.data[start:end] = piece
            page.start, page.end = min(page.start, start), max(page.end, end)
            page.sequence, page.is_dirty = sequence, True
            if start < page.sync_end:  # the version that the sync covers is gone
                page.sync_end = page.end
            self.length = max(self.length, block + end)

    def fill(self, data: bytes) -> None:
        """Give a new file its durable contents."""
        with self._opened() as descriptor:
            while self.length < len(data):
                self.length += untraced.pwrite(descriptor, data[self.length :], self.length)
        self.durable_length = self._backed_length = self.length

    def truncate(self, length: int) -> None:
        """Change the length. Bytes that this adds read as zeros."""
        if length < self.length:
            self.pages = {b: page for b, page in self.pages.items() if b + page.start < length}
            within = length % PAGE_BYTES
            if (page := self.pages.get(length - within)) is not None:
                page.data[within:] = bytes(PAGE_BYTES - within)
                page.end, page.sync_end = min(page.end, within), min(page.sync_end, within)
            self._backed_length = min(self._backed_length, length)
        self.length = self.resized_to = length

    def commit_resize(self) -> None:
        """Make `truncate` durable, without any of the data."""
        if self.resized_to is not None:
            os.truncate(self.backing, self._backed_length)
            self._extend(self.resized_to)
            self.resized_to = None

    def write_back(self, ends: dict[int, int]) -> None:
        """Make pages durable. `ends` maps the offset of each to the position at which to stop."""
        assert self.resized_to is None
        with self._opened() as descriptor:
            for block, end in ends.items():
                page = self.pages[block]
                while page.start < end:
                    data = page.data[page.start : end]
                    page.start += untraced.pwrite(descriptor, data, block + page.start)
                self.durable_length = self._backed_length = max(self.durable_length, block + end)
                page.sync_end = 0
                if end == page.end:
                    del self.pages[block]

    def sync(self) -> None:
        """Make the dirty pages and the length durable."""
        self.begin_sync(range(self.length))
        self.finish_sync()

    def begin_sync(self, offsets: range) -> None:
        """Choose the present data of the dirty pages in a range for `finish_sync`."""
        blocks = _blocks(offsets.start, offsets.stop)
        for block in min(blocks, self.pages, key=len):
            if block in blocks and (page := self.pages.get(block)) is not None and page.is_dirty:
                if block + PAGE_BYTES > self.durable_length:  # the file grows by whole blocks
                    page.end = min(PAGE_BYTES, self.length - block)
                page.sync_end = page.end

    def finish_sync(self) -> None:
        """Make the chosen data durable, with the length that it needs."""
        self.commit_resize()
        if ends := {block: page.sync_end for block, page in self.pages.items() if page.sync_end}:
            self.write_back(ends)
        if self.length != self.durable_length and not self.is_dirty:
            self._extend(self.length)

    def fail_sync(self) -> None:
        """Mark the chosen pages as clean without writing them, as Linux does after an I/O error.

        They can still be read until `evict`, but a later sync does not write them.
        """
        for page in self.pages.values():
            if page.sync_end:
                page.is_dirty, page.sync_end = False, 0

    def evict(self) -> None:
        """Drop the pages that a failed sync left in the cache, and a length that only they gave."""
        self.pages = {block: page for block, page in self.pages.items() if page.is_dirty}
        least = self.durable_length if self.resized_to is None else self.resized_to
        self.length = max([least, *(block + page.end for block, page in self.pages.items())])

    def unsynced_ranges(self) -> list[range]:
        """Return the offsets of the bytes that are not durable."""
        ranges: list[range] = []
        for block, page in sorted(self.pages.items()):
            start = block + page.start
            if ranges and ranges[-1].stop == start:
                start = ranges.pop().start
            ranges.append(range(start, block + page.end))
        return ranges

    def lose_unsynced(self) -> None:
        """Go back to the durable copy."""
        self.pages.clear()
        self.resized_to = None
        self.length = self._backed_length = self.durable_length

    def durable(self, offset: int, size: int) -> bytes:
        """Return bytes of the durable copy."""
        with self._opened() as descriptor:
            return untraced.pread(descriptor, size, offset)

    def overwrite_durable(self, offset: int, data: bytes) -> None:
        """Change bytes of the durable copy, as a failing disk does."""
        with self._opened() as descriptor:
            untraced.pwrite(descriptor, data, offset)

    def _extend(self, length: int) -> None:
        os.truncate(self.backing, length)
        self.durable_length = self._backed_length = length

    def _read_backing(self, offset: int, size: int) -> bytearray:
        backed = min(size, self._backed_length - offset)
        return bytearray((self.durable(offset, backed) if backed > 0 else b"").ljust(size, b"\0"))

    @contextmanager
    def _opened(self) -> Iterator[int]:
        """Open the backing file for one use, since a server may have more files than descriptors."""
        descriptor = untraced.open_existing(self.backing)
        try:
            yield descriptor
        finally:
            os.close(descriptor)


def _blocks(start: int, end: int) -> range:
    return range(start - start % PAGE_BYTES, end, PAGE_BYTES)
