"""How a write is divided on a disk. The simulator's disk and the FUSE disk tear writes alike."""

from collections.abc import Iterator
from typing import Final

SECTOR_BYTES: Final = 512
"""The unit that a disk guarantees to write atomically."""


def pieces(offset: int, data: bytes, unit: int = SECTOR_BYTES) -> Iterator[tuple[int, bytes]]:
    """Split a write at every multiple of `unit`, and yield each piece with its offset."""
    start, end = offset, offset + len(data)
    while start < end:
        boundary = min(end, (start // unit + 1) * unit)
        yield start, data[start - offset : boundary - offset]
        start = boundary
