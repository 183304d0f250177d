"""Feed a file to a native reader, which either produces columns or gives up.

The native readers handle the common cases of several formats, and never accept what the Python
readers reject. On anything else they give up, and the Python reader starts again from the
beginning. Only the Python reader therefore words errors, and a file means the same whichever reader
takes it.

If gong was built without a compiler, the Python readers read everything.
"""

from collections.abc import Callable
from importlib.util import find_spec
from typing import TYPE_CHECKING, BinaryIO, Final, TypeVar

import msgspec

from gong.history.columns import Columns
from gong.history.errors import HistoryError
from gong.history.files.lines import LINE_BYTES_MAX, decoded_lines
from gong.history.operation import Operation

IS_NATIVE: Final = find_spec("gong.history._native") is not None
"""Whether this build has native readers. If they exist but fail to load, that is an error."""

if TYPE_CHECKING or IS_NATIVE:
    from gong.history._native import columns_of as _columns_of

if TYPE_CHECKING:
    from gong.history._native import Reader

T = TypeVar("T")

_CHUNK_BYTES: Final = 1 << 20
"""The read size: large enough to amortise calls, and small enough to stay in the L2 cache."""


def columns_of(
    operations: list[Operation], is_over: Callable[[], bool] = lambda: False
) -> Columns | None:
    """Convert operations to columns, or return `None` if that is not possible.

    The result is `None` if there is no native module, if a value cannot be represented, or if the
    ranks need renumbering (`with_distinct_ranks`). It is also `None` as soon as `is_over`, which is
    called every few milliseconds, returns true.
    """
    if not IS_NATIVE:
        return None
    native = _columns_of(operations, msgspec.json.encode, is_over)
    return None if native is None else Columns(native)


def start_of(file: BinaryIO) -> int | None:
    """Return the offset to rewind to if the native reader gives up, or `None` not to try it."""
    return file.tell() if IS_NATIVE and file.seekable() else None


def feed_all(reader: "Reader", file: BinaryIO) -> bool:
    """Feed the rest of `file` to `reader`; return False if the reader gave up."""
    line_bytes = 0
    while chunk := file.read(_CHUNK_BYTES):
        newline = chunk.rfind(b"\n")
        line_bytes = len(chunk) + (line_bytes if newline < 0 else -newline)
        if line_bytes > LINE_BYTES_MAX or not reader.feed(chunk):
            return False
    return True


def read_into(
    reader: "Reader",
    file: BinaryIO,
    decoder: msgspec.json.Decoder[T],
    *,
    first: bytes = b"",
    warnings: list[str],
) -> Columns | None:
    """Feed `first` and then the rest of `file` to `reader`; return `None` if the reader gave up.

    The Python reader's `decoder` examines any text after the last newline. That text is kept if it
    is complete, and dropped with a warning if it is torn.
    """
    if not reader.feed(first) or not feed_all(reader, file):
        return None
    if rest := reader.rest():
        lines = [(reader.line_number + 1, rest)]
        try:
            is_whole = bool(list(decoded_lines(lines, decoder, source=None, warnings=warnings)))
        except HistoryError:
            return None
        if not is_whole:
            reader.drop_rest()
        elif not reader.feed(b"\n"):
            return None
    return Columns(reader.take_columns()) if reader.finish() else None
