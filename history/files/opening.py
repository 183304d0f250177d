"""Open a user's file as plain UTF-8, however it was saved or sent. All formats use this module.

Compressed files are decompressed, and other encodings of Unicode are converted. Byte-order marks and
trailing zeros from a crash are removed, and the bare carriage returns of old Macs become newlines.
An ordinary file is passed on unchanged, after a look at its first and last bytes.
"""

import codecs
import os
import re
import stat
from collections.abc import Generator, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from io import TextIOBase
from itertools import chain
from pathlib import Path
from typing import IO, BinaryIO, Final
lazy from json import detect_encoding

lazy from gong.history.errors import HistoryError, Torn
lazy from gong.history.files import copies
lazy from gong.history.files.compression import SUFFIXES, damage_errors, decompressor_for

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
    `warnings` once the file has been read to its end. If `is_text` is false or the file begins with the
    CBOR tag, it is only decompressed.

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


class _Content:
    """The rest of a file, after the conversions so far. Only its head has been read."""

    def __init__(self, file: BinaryIO) -> None:
        self.chunks: Iterable[bytes] = _chunks(file)
        self.needs_copy = False
        if file.seekable():
            self.head = head_of(file)
        else:
            self.convert(copies.bounded(self.chunks))

    def convert(self, chunks: Iterable[bytes]) -> None:
        """Replace the content with chunks that are made from the present ones."""
        rest, beginning = iter(chunks), b""
        while len(beginning) < _HEAD_BYTES and (chunk := next(rest, None)) is not None:
            beginning += chunk
        self.head, self.chunks = beginning[:_HEAD_BYTES], chain([beginning], rest)
        self.needs_copy = True


def _plain(file: BinaryIO, closing: ExitStack, warnings: list[str], *, is_text: bool) -> BinaryIO:
    """Normalise the file. Most files need no conversion, and therefore no copy."""
    start = file.tell() if file.seekable() else None

    def again() -> Generator[bytes]:
        position = file.tell()
        file.seek(start or 0)
        try:
            yield from _converted(file, [], is_text=is_text).chunks
        finally:
            file.seek(position)

    if not (content := _converted(file, warnings, is_text=is_text)).needs_copy:
        return file
    return closing.enter_context(copies.copied(content.chunks, None if start is None else again))


def _converted(file: BinaryIO, warnings: list[str], *, is_text: bool) -> _Content:
    content = _Content(file)
    if (unpack := decompressor_for(content.head)) is not None:
        content.convert(copies.bounded(_unpacked(unpack(copies.streamed(content.chunks)))))
    if is_text and not content.head.startswith(CBOR_MAGIC):
        _convert_to_utf8_lines(content)
        if content.needs_copy or _ends_with_zero(file):
            content.convert(_without_trailing_zeros(content.chunks, warnings))
        before, zero, _ = content.head.partition(b"\0")
        if zero:
            raise HistoryError(_NOT_TEXT.format("it has a zero byte"), before.count(b"\n") + 1)
    return content


def _convert_to_utf8_lines(content: _Content) -> None:
    head = content.head.rstrip(b"\0")
    is_plain = b"\0" not in head and head[:1].isascii()
    if not is_plain and not (encoding := detect_encoding(head)).startswith("utf-8"):
        content.convert(_decoded(content.chunks, encoding))
    if re.match(rb"[^\r\n]*\r++[^\r\n]", content.head) is not None:
        content.convert(chunk.replace(b"\r", b"\n") for chunk in content.chunks)
    if codecs.BOM_UTF8 in content.head:
        text = copies.streamed(content.chunks)
        content.convert(without_marks(each + text.readline(_CHUNK_BYTES)) for each in _chunks(text))


def head_of(file: BinaryIO) -> bytes:
    """Return enough of a file to reach its first record, even after a long comment. The position stays."""
    start = file.tell()
    head = file.read(_HEAD_BYTES)
    file.seek(start)
    return head


def _chunks(file: BinaryIO) -> Iterator[bytes]:
    """Yield the rest of a file in chunks."""
    while chunk := file.read(_CHUNK_BYTES):
        yield chunk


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


def _ends_with_zero(file: BinaryIO) -> bool:
    start, end = file.tell(), file.seek(0, os.SEEK_END)
    file.seek(max(start, end - 1))
    last = file.read(1) if end > start else b""
    file.seek(start)
    return last == b"\0"


def _without_trailing_zeros(chunks: Iterable[bytes], warnings: list[str]) -> Iterator[bytes]:
    """Hold zeros back until something follows them."""
    zeros = 0
    for chunk in chunks:
        if chunk != bytes(len(chunk)):  # comparing is much faster than stripping
            for left in range(zeros, 0, -_CHUNK_BYTES):
                yield bytes(min(left, _CHUNK_BYTES))
            yield (kept := chunk.rstrip(b"\0"))
            zeros = -len(kept)
        zeros += len(chunk)
    if zeros:
        warnings.append(dropped_zeros(zeros))


def dropped_zeros(count: int) -> str:
    """Return the note about zeros at the end of a file."""
    return Torn(
        f"the last {count} bytes are zeros, which a crash leaves when data did not reach the "
        "disk; they were dropped"
    )
