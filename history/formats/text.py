"""Read a whole file into memory, as bytes or as text, for formats that are not streamed."""

from typing import BinaryIO, Final

from gong.history.memory import MEGABYTE, physical_mb, reserve
lazy from gong.history.errors import HistoryError
lazy from gong.history.files.copies import size_up_to
lazy from gong.history.files.opening import not_utf8, without_marks

WHOLE_BYTES_MAX: Final = min(1 << 30, int(physical_mb()) * MEGABYTE // 16)
"""A guess: the parsed history takes several times as much memory as the file itself."""


def read_rest(file: BinaryIO, source: str | None) -> bytes:
    """Read the rest of a file, and raise `HistoryError` if it exceeds `WHOLE_BYTES_MAX`."""
    size: int | None = WHOLE_BYTES_MAX
    if file.seekable():
        size = size_up_to(file, WHOLE_BYTES_MAX)
        reserve(size or 0)
    # `read` allocates all that it is asked for, however little the file has.
    data = None if size is None else file.read(size + 1)
    if data is None or len(data) > WHOLE_BYTES_MAX:
        raise HistoryError(
            f"the file is larger than {WHOLE_BYTES_MAX >> 20} MiB, the limit for a format that is "
            "loaded into memory whole; write one JSON object per line",
            None,
            source,
        )
    return without_marks(data)


def decoded(data: bytes, source: str | None) -> str:
    """Decode UTF-8; an error names the line."""
    reserve(len(data))
    try:
        return data.decode()
    except UnicodeDecodeError as why:
        line = data.count(b"\n", 0, why.start) + 1
        raise HistoryError(not_utf8(data, why.start), line, source) from why
