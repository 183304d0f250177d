"""The bytes of one file: a durable copy in a backing file, and a page cache in front of it."""

import os
import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from gong.harness.cluster.disk.sectors import pieces

PAGE_BYTES: Final = 4096


class Contents:
    """A file whose writes and length become durable only in `sync`.

    The backing file is deleted when nothing refers to this object any more.
    """

    def __init__(self, backing: Path) -> None:
        backing.touch(exist_ok=False)
        weakref.finalize(self, backing.unlink, missing_ok=True)
        self.backing = backing
        self.length = 0
        self.durable_length = 0
        self._backed_length = 0
        """Reads use the backing file up to this offset. The rest has been truncated since."""
        self._pages: dict[int, bytearray] = {}
        """The pages that differ from the backing file, by their offset."""
        self._dirty: set[int] = set()
        """The offsets of the pages that the next sync writes."""

    @property
    def unsynced_bytes(self) -> int:
        """The memory that the page cache takes."""
        return len(self._pages) * PAGE_BYTES

    @property
    def is_synced(self) -> bool:
        """Whether a power cut would leave the file as it is."""
        return not self._pages and self.length == self._backed_length == self.durable_length

    def read(self, offset: int, size: int) -> bytes:
        """Return what a program reads, including data that is not durable."""
        size = max(0, min(size, self.length - offset))
        data = self._read_backing(offset, size)
        for start in range(offset - offset % PAGE_BYTES, offset + size, PAGE_BYTES):
            if (page := self._pages.get(start)) is not None:
                first, last = max(start, offset), min(start + PAGE_BYTES, offset + size)
                data[first - offset : last - offset] = page[first - start : last - start]
        return bytes(data)

    def write(self, offset: int, data: bytes) -> None:
        """Write to the page cache."""
        for position, piece in pieces(offset, data, PAGE_BYTES):
            within = position % PAGE_BYTES
            start = position - within
            if len(piece) == PAGE_BYTES:
                self._pages[start] = bytearray(piece)
            else:
                if start not in self._pages:
                    self._pages[start] = self._read_backing(start, PAGE_BYTES)
                self._pages[start][within : within + len(piece)] = piece
            self._dirty.add(start)
            self.length = max(self.length, position + len(piece))

    def truncate(self, length: int) -> None:
        """Change the length. Bytes that this adds read as zeros."""
        if length < self.length:
            self._pages = {start: page for start, page in self._pages.items() if start < length}
            self._dirty &= self._pages.keys()
            within = length % PAGE_BYTES
            if (page := self._pages.get(length - within)) is not None:
                page[within:] = bytes(PAGE_BYTES - within)
            self._backed_length = min(self._backed_length, length)
        self.length = length

    def sync(self) -> None:
        """Make the dirty pages and the length durable."""
        with self._opened() as descriptor:
            if self._backed_length < self.durable_length:
                os.ftruncate(descriptor, self._backed_length)
            for start in sorted(self._dirty):
                os.pwrite(descriptor, self._pages[start][: self.length - start], start)
            if self.length != self._backed_length:
                os.ftruncate(descriptor, self.length)
        for start in self._dirty:
            del self._pages[start]
        self._dirty.clear()
        self.durable_length = self._backed_length = self.length

    def fail_sync(self) -> None:
        """Mark the dirty pages as clean without writing them, as Linux does after an I/O error.

        They can still be read until `evict`, but a later sync does not write them.
        """
        self._dirty.clear()

    def evict(self) -> None:
        """Drop the pages that a failed sync left in the cache."""
        self._pages = {start: self._pages[start] for start in self._dirty}

    def lose_unsynced(self) -> None:
        """Go back to the durable copy."""
        self._pages.clear()
        self._dirty.clear()
        self.length = self._backed_length = self.durable_length

    def durable(self, offset: int, size: int) -> bytes:
        """Return bytes of the durable copy."""
        with self._opened() as descriptor:
            return os.pread(descriptor, size, offset)

    def overwrite_durable(self, offset: int, data: bytes) -> None:
        """Change bytes of the durable copy, as a failing disk does."""
        with self._opened() as descriptor:
            os.pwrite(descriptor, data, offset)

    def _read_backing(self, offset: int, size: int) -> bytearray:
        backed = min(size, self._backed_length - offset)
        return bytearray((self.durable(offset, backed) if backed > 0 else b"").ljust(size, b"\0"))

    @contextmanager
    def _opened(self) -> Iterator[int]:
        """Open the backing file for one use, since a server may have more files than descriptors."""
        descriptor = os.open(self.backing, os.O_RDWR)
        try:
            yield descriptor
        finally:
            os.close(descriptor)
