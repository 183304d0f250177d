"""Make temporary copies of input that cannot be read in place: compressed, piped or re-encoded."""

from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from tempfile import SpooledTemporaryFile, gettempdir
from typing import BinaryIO, Final, cast

from gong.history.errors import HistoryError
from gong.history.memory import MEGABYTE, usable_mb

COPY_BYTES_MAX: Final = 1 << 34
"""A guess, larger than any history. A small archive can expand hugely, and a pipe need not end."""

_MEMORY_BYTES_MAX: Final = 1 << 26
"""The size above which a copy moves from memory to disk."""

_LINE_MB_MAX: Final = 1 << 10
"""No reader accepts a longer line."""


def copied(chunks: Iterable[bytes], closing: ExitStack) -> BinaryIO:
    """Copy all chunks to a seekable temporary file, which `closing` will close.

    Raises:
        HistoryError: the copy cannot be written, exceeds `COPY_BYTES_MAX`, or has an endless line.
    """
    copy = SpooledTemporaryFile(_MEMORY_BYTES_MAX)  # noqa: SIM115 - `closing` closes it
    closing.enter_context(copy)
    for chunk in _with_finite_lines(chunks):
        try:
            copy.write(chunk)
        except OSError as why:
            where = f"{why.strerror} in {gettempdir()}"
            raise HistoryError(
                f"cannot make the temporary copy that is needed to read this file: {where}"
            ) from why
        if copy.tell() > COPY_BYTES_MAX:
            raise HistoryError(
                f"the pipe or compressed file holds more than the limit of {COPY_BYTES_MAX >> 30} "
                "GiB"
            )
    copy.seek(0)
    return cast("BinaryIO", copy)


def _with_finite_lines(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Pass the chunks on, but stop at a line that no reader could hold, before it fills the disk."""
    # A whole JSON array may be one line, of which its reader needs several copies.
    limit_mb = min(_LINE_MB_MAX, int(usable_mb()) // 4)
    line_bytes = 0
    for chunk in chunks:
        if b"\n" in chunk or b"\r" in chunk:
            line_bytes = 0
        else:
            line_bytes += len(chunk)
        if line_bytes > limit_mb * MEGABYTE:
            raise HistoryError(f"a line is longer than {limit_mb} MiB")
        yield chunk
