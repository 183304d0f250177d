"""Open a user's file as plain UTF-8, however it was saved or sent. All formats use this module.

Compressed files are decompressed, and other encodings of Unicode are converted. Byte-order marks and
trailing zeros from a crash are removed, and the bare carriage returns of old Macs become newlines.
An ordinary file is passed on unchanged, after a look at its first and last bytes.
"""

import codecs
import os
import re
import stat
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from io import TextIOBase
from pathlib import Path
from typing import IO, BinaryIO, Final

from gong.history.errors import HistoryError, Torn
from gong.history.files.compression import SUFFIXES, damage_errors, decompressed

Source = str | os.PathLike[str] | BinaryIO
"""A file name, or an open binary file such as `sys.stdin.buffer`."""

CBOR_SUFFIX: Final = ".cbor"

CBOR_MAGIC: Final = b"\xd9\xd9\xf7"
"""Tag 55799, which only marks the data as CBOR. gong's CBOR files begin with it."""

_HEAD_BYTES: Final = 1 << 16
_CHUNK_BYTES: Final = 1 << 20

_NOT_TEXT: Final = (
    "this is not a text file ({}). Save a spreadsheet as CSV, extract an archive, give CBOR a name "
    "that ends in .cbor, or write one JSON object per line"
)


@contextmanager
def opened(source: Source, warnings: list[str], *, is_text: bool = True) -> Iterator[BinaryIO]:
    """Yield the text of `source` as a seekable file, positioned at its beginning.

    Only files that this function opened are closed. Anything that was dropped is reported in
    `warnings`. If `is_text` is false or the file begins with the CBOR tag, it is only decompressed.

    Raises:
        HistoryError: the file does not exist, cannot be read, or is not text.
    """
    name = name_of(source)
    with ExitStack() as closing:
        try:
            yield _plain(_open(source, closing), closing, warnings, is_text=is_text)
        except OSError as why:
            raise HistoryError(f"cannot be read: {why.strerror or why}", None, name) from why
        except MemoryError:
            raise HistoryError("cannot be read: it does not fit into memory", None, name) from None
        except HistoryError as why:
            if why.source is None:
                raise HistoryError(why.message, why.line, name) from why
            raise


def name_of(source: Source) -> str:
    """Return the name to use for `source` in messages."""
    if isinstance(source, str | os.PathLike):
        return os.fspath(source)
    name = getattr(source, "name", None)
    return name if isinstance(name, str) else "the history"


def is_cbor(name: str) -> bool:
    """Return whether the file name ends in `.cbor`, ignoring a compression suffix."""
    path = Path(name)
    return (path.with_suffix("") if path.suffix in SUFFIXES else path).suffix == CBOR_SUFFIX


def not_utf8(data: bytes, offset: int) -> str:
    """Return a message that describes the invalid byte at `offset` and how to fix the file."""
    column = offset - data.rfind(b"\n", 0, offset)
    return (
        f"not UTF-8: the line has byte {data[offset]:#04x} at position {column}. Save the file as "
        "UTF-8; to convert it from a Windows code page, run: iconv -f WINDOWS-1252 -t UTF-8"
    )


def without_marks(lines: bytes) -> bytes:
    """Remove the byte-order marks that concatenated files have at the start of lines."""
    return re.sub(rb"(?m)^(?:\xef\xbb\xbf)+", b"", lines) if codecs.BOM_UTF8 in lines else lines


def _open(source: Source, closing: ExitStack) -> BinaryIO:
    if not isinstance(source, str | os.PathLike):
        given: object = source
        if not hasattr(given, "read") or isinstance(given, TextIOBase):
            raise HistoryError(
                f"expected a file name or a file opened in binary mode, not {source!r:.80}"
            )
        return source
    mode = Path(source).stat().st_mode
    if stat.S_ISSOCK(mode) or stat.S_ISBLK(mode):
        kind = "a socket" if stat.S_ISSOCK(mode) else "a block device"
        raise HistoryError(f"is {kind}, expected a file")
    return closing.enter_context(Path(source).open("rb"))


def _plain(file: BinaryIO, closing: ExitStack, warnings: list[str], *, is_text: bool) -> BinaryIO:
    """Normalise the file, copying it once for each conversion. Most files need none."""

    def copied(chunks: Iterable[bytes]) -> BinaryIO:
        from gong.history.files import copies  # noqa: PLC0415 - rarely needed

        return copies.copied(chunks, closing)

    if not file.seekable():
        file = copied(_chunks(file))
    if (content := decompressed(file)) is not file:
        file = copied(_unpacked(content))
    head = head_of(file)
    if not is_text or head.startswith(CBOR_MAGIC):
        return file
    head = head.rstrip(b"\0")
    if b"\0" in head or not head[:1].isascii():  # other files are UTF-8
        from json import detect_encoding  # noqa: PLC0415 - rarely needed

        if not (encoding := detect_encoding(head)).startswith("utf-8"):
            file = copied(_decoded(_chunks(file), encoding))
    if re.match(rb"[^\r\n]*\r++[^\r\n]", head_of(file)) is not None:
        file = copied(chunk.replace(b"\r", b"\n") for chunk in _chunks(file))
    if codecs.BOM_UTF8 in head_of(file):
        file = copied(without_marks(chunk + file.readline(_CHUNK_BYTES)) for chunk in _chunks(file))
    size, zeros = _content_and_zeros(file)
    if zeros:
        warnings.append(dropped_zeros(zeros))
        file = copied(_chunks(file, size))
    before, zero, _ = head_of(file).partition(b"\0")
    if zero:
        raise HistoryError(_NOT_TEXT.format("it has a zero byte"), before.count(b"\n") + 1)
    return file


def head_of(file: BinaryIO) -> bytes:
    """Return enough of a file to reach its first record, even after a long comment. The position stays."""
    start = file.tell()
    head = file.read(_HEAD_BYTES)
    file.seek(start)
    return head


def _chunks(file: BinaryIO, size: int | None = None) -> Iterator[bytes]:
    """Yield the rest of a file, or its next `size` bytes, in chunks."""
    while chunk := file.read(_CHUNK_BYTES if size is None else min(size, _CHUNK_BYTES)):
        yield chunk
        if size is not None:
            size -= len(chunk)


def _unpacked(content: IO[bytes]) -> Iterator[bytes]:
    try:
        with content:
            while chunk := content.read(_CHUNK_BYTES):
                yield chunk
    except damage_errors(OSError) as why:
        if isinstance(why, OSError) and why.errno is not None:
            raise  # a real I/O error; the errors of gzip and bz2 have no errno
        raise HistoryError(f"the compressed data is damaged or truncated: {why}") from why


def _decoded(chunks: Iterable[bytes], encoding: str) -> Iterator[bytes]:
    try:
        yield from (text.encode() for text in codecs.iterdecode(chunks, encoding))
    except UnicodeError as why:
        cause = f"as {encoding.upper()}, it is damaged or truncated"
        raise HistoryError(_NOT_TEXT.format(cause)) from why


def _content_and_zeros(file: BinaryIO) -> tuple[int, int]:
    """Return the size of the rest of a file without its trailing zeros, and their number."""
    start = file.tell()
    end = whole = file.seek(0, os.SEEK_END)
    while end > start:
        begin = file.seek(max(start, end - _HEAD_BYTES))
        block = file.read(end - begin)
        if block != bytes(len(block)):  # comparing is much faster than stripping
            end = begin + len(block.rstrip(b"\0"))
            break
        end = begin
    file.seek(start)
    return end - start, whole - end


def dropped_zeros(count: int) -> str:
    """Return the note about zeros at the end of a file."""
    return Torn(
        f"the last {count} bytes are zeros, which a crash leaves when data did not reach the "
        "disk; they were dropped"
    )
