"""Make temporary copies of input that cannot be read in place: compressed, piped or re-encoded.

A copy grows only as far as it is read, so a file that its first lines rule out is never stored whole.
If the input is a regular file, `unstored` goes through all of it without making the copy grow.
"""

import os
from collections.abc import Buffer, Callable, Generator, Iterable, Iterator
from contextlib import closing, contextmanager
from io import BufferedReader, RawIOBase
from typing import BinaryIO, Final, override
lazy from tempfile import SpooledTemporaryFile, gettempdir

lazy from gong.history.errors import HistoryError
lazy from gong.history.memory import MEGABYTE, usable_mb

COPY_BYTES_MAX: Final = 1 << 34
"""A guess, larger than any history. A small archive can expand hugely, and a pipe need not end."""

_MEMORY_BYTES_MAX: Final = 1 << 26
"""The size above which a copy moves from memory to disk."""

_LINE_MB_MAX: Final = 1 << 10
"""No reader accepts a longer line."""


type _Again = Callable[[], Generator[bytes]]


def streamed(chunks: Iterable[bytes]) -> BinaryIO:
    """Return the chunks as a file that can be read once."""
    return BufferedReader(_Stream(chunks))


def copied(chunks: Iterable[bytes], again: _Again | None = None) -> BinaryIO:
    """Return the chunks as a seekable file, which the caller closes. `again` produces them anew.

    Its methods raise the HistoryError of the chunks, or one if the copy cannot be written.
    """
    return BufferedReader(_Copy(chunks, again))


def is_copy(file: BinaryIO) -> bool:
    """Return whether `copied` has made a file, so that reading it stores it."""
    return isinstance(getattr(file, "raw", None), _Copy)


@contextmanager
def unstored(copy: BinaryIO) -> Iterator[BinaryIO | None]:
    """Yield the whole content of a copy as a stream, or None for a pipe. Do not read the copy meanwhile."""
    raw = getattr(copy, "raw", None)
    if not isinstance(raw, _Copy) or raw.again is None:
        yield None
        return
    with closing(raw.again()) as chunks:
        yield streamed(chunks)


def size_up_to(file: BinaryIO, limit: int) -> int | None:
    """Return the size of the rest of a seekable file, or None if it exceeds `limit`. The position stays."""
    start = file.tell()
    if is_copy(file):  # seeking its end would store all of it
        file.seek(start + limit)
    size = limit + 1 if is_copy(file) and file.read(1) else file.seek(0, os.SEEK_END) - start
    file.seek(start)
    return size if size <= limit else None


def bounded(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Pass the chunks on, but raise HistoryError at `COPY_BYTES_MAX` or at an endless line."""
    # A whole JSON array may be one line, of which its reader needs several copies.
    limit_mb = min(_LINE_MB_MAX, int(usable_mb()) // 4)
    size = line_bytes = 0
    for chunk in chunks:
        size += len(chunk)
        line_bytes = 0 if b"\n" in chunk or b"\r" in chunk else line_bytes + len(chunk)
        if line_bytes > limit_mb * MEGABYTE:
            raise HistoryError(f"a line is longer than {limit_mb} MiB")
        if size > COPY_BYTES_MAX:
            raise HistoryError(
                f"the pipe or compressed file holds more than the limit of {COPY_BYTES_MAX >> 30} "
                "GiB"
            )
        yield chunk


class _Stream(RawIOBase):
    def __init__(self, chunks: Iterable[bytes]) -> None:
        self._chunks, self._rest = filter(None, chunks), memoryview(b"")

    @override
    def readable(self) -> bool:
        return True

    @override
    def readinto(self, buffer: Buffer) -> int:
        view, rest = memoryview(buffer), self._rest or memoryview(next(self._chunks, b""))
        size = min(len(view), len(rest))
        view[:size], self._rest = rest[:size], rest[size:]
        return size


class _Copy(RawIOBase):
    def __init__(self, chunks: Iterable[bytes], again: _Again | None) -> None:
        self._chunks, self.again = filter(None, chunks), again
        self._stored = SpooledTemporaryFile(_MEMORY_BYTES_MAX)  # noqa: SIM115 - `close` closes it
        self._size = self._position = 0
        self._error: Exception | None = None

    @override
    def readable(self) -> bool:
        return True

    @override
    def seekable(self) -> bool:
        return True

    @override
    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        while whence == os.SEEK_END and self._grow():
            pass
        origins = {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self._size}
        self._position = origins[whence] + offset
        return self._position

    @override
    def readinto(self, buffer: Buffer) -> int:
        while self._position >= self._size and self._grow():
            pass
        self._stored.seek(self._position)
        size = self._stored.readinto(buffer)
        self._position += size
        return size

    @override
    def close(self) -> None:
        super().close()
        self._stored.close()

    def _grow(self) -> bool:
        """Store the next chunk, if there is one."""
        if self._error is not None:  # a reader that starts again must not take this for the end
            raise self._error
        try:
            chunk = next(self._chunks, b"")
            self._store(chunk)
        except Exception as error:
            self._error = error
            raise
        return bool(chunk)

    def _store(self, chunk: bytes) -> None:
        try:
            self._stored.seek(self._size)
            self._size += self._stored.write(chunk)
            self._stored.flush()
        except OSError as why:
            where = f"{why.strerror} in {gettempdir()}"
            raise HistoryError(
                f"cannot make the temporary copy that is needed to read this file: {where}"
            ) from why
