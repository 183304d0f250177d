"""Open a user's file as plain UTF-8, however it was saved or sent. All formats use this module.

Compressed files are decompressed, and UTF-16 and UTF-32 are converted. A byte-order mark, a
trailing Ctrl-Z from an old editor and trailing zeros from a crash are removed. The bare carriage
returns of old Macs become newlines. Other binary files are rejected with a message that names their
kind. An ordinary file is passed on unchanged, after a look at its first and last bytes.
"""

import codecs
import os
import re
import stat
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from io import TextIOBase
from pathlib import Path
from typing import BinaryIO, Final

from gong.history.errors import Dropped, HistoryError

Source = str | os.PathLike[str] | BinaryIO
"""A file name, or an open binary file such as `sys.stdin.buffer`."""

CBOR_SUFFIX: Final = ".cbor"

CBOR_MAGIC: Final = b"\xd9\xd9\xf7"
"""Tag 55799, which only marks the data as CBOR. gong's CBOR files begin with it."""

_HEAD_BYTES: Final = 1 << 16
_CHUNK_BYTES: Final = 1 << 20

_COMPRESSED_MAGIC: Final = (b"\x1f\x8b\x08", b"BZh", b"\xfd7zXZ\0")
"""The magic bytes of gzip, bzip2 and xz."""

_ENCODINGS: Final = (  # UTF-32 comes first, because its mark begins with that of UTF-16
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)

_UNMARKED: Final[dict[tuple[bool, ...], str]] = {
    (True, False, False, False): "utf-32-le",
    (False, False, False, True): "utf-32-be",
    (True, False, True, False): "utf-16-le",
    (False, True, False, True): "utf-16-be",
}
"""Encodings, by which of the first four bytes are non-zero.

This works because every history begins with two ASCII characters.
"""

_SHEET: Final = "save the sheet as CSV (UTF-8)"
_UNPACK: Final = "extract it, and pass the history file that it contains"
_JSON: Final = "write one JSON object per line"
_AWDIT: Final = "convert it to Plume's format with `awdit convert`"
_KINDS: Final = (
    (rb"PK\x03\x04.{0,2000}(?:\[Content_Types\]|_rels/|xl/)", f"an Excel workbook: {_SHEET}"),
    (rb"PK\x03\x04.{0,60}opendocument\.spreadsheet", f"an OpenDocument spreadsheet: {_SHEET}"),
    (rb"PK\x03\x04", f"a zip archive: {_UNPACK}"),
    (rb"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", f"an old Excel or Word file: {_SHEET}"),
    (rb"\x28\xb5\x2f\xfd", "zstd data: decompress it with zstd -d"),
    (rb"\x04\x22\x4d\x18", "lz4 data: decompress it with lz4 -d"),
    (rb"7z\xbc\xaf\x27\x1c|Rar!\x1a\x07", f"an archive: {_UNPACK}"),
    (rb".{257}ustar", f"a tar archive: {_UNPACK}"),
    (rb"\x1f\x8b|BZh\d|\xfd7zXZ", "data that is compressed more than once: decompress it first"),
    (rb"%PDF-", "a PDF"),
    (rb"\x89PNG|\xff\xd8\xff|GIF8[79]a", "an image"),
    (
        rb"\xd4\xc3\xb2\xa1|\xa1\xb2\xc3\xd4|\x4d\x3c\xb2\xa1|\x0a\x0d\x0d\x0a",
        "a packet capture",
    ),
    (rb"SQLite format 3\0", "an SQLite database"),
    (rb"PAR1", "a Parquet file"),
    (
        rb"JEPSEN",
        "a Jepsen test in its binary format: pass history.edn from the same folder instead",
    ),
    (rb"\x7fELF", "an executable"),
    (rb"S\0.{7}[RWC]\0", f"a log of Cobra: {_AWDIT}"),
    (rb"\x80[\x02-\x05]", f"a Python pickle: {_JSON}"),
    (rb"\xac\xed\0\x05", f"serialized Java objects: {_JSON}"),
    (rb"Obj\x01", f"an Avro file: {_JSON}"),
    (rb"ARROW1\0", f"an Arrow file: {_JSON}"),
    (
        rb"[\xa1-\xb7][\x61-\x77][\x20-\x7e]",
        "CBOR: give it a name that ends in .cbor, or pass --format cbor",
    ),
    (
        rb"\0{4,}+(?:[^\0-\x08\x0e-\x1f]{16}|[^\0-\x08\x0e-\x1f]*\Z)",
        (
            "a file that begins with zero bytes, as a log does if it was truncated while it was "
            "being written"
        ),
    ),
)
"""The signatures of binary files, each with its description for the error message."""

_SAMPLE: Final = 256
"""The number of bytes or characters at the start of a file that show whether it is text."""

_TEXT_MIN: Final = 8
"""A file that has a control character among this many first characters never was a history."""

_CONTROL: Final = re.compile(r"[\0-\x08\x0e-\x19\x1c-\x1f]")
"""Control characters that text does not have. Logs may contain escape sequences and a Ctrl-Z."""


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
    head = _head(file)
    if head.startswith(_COMPRESSED_MAGIC):
        from gong.history.files.copies import unpacked  # noqa: PLC0415

        file = copied(unpacked(file, head))
        head = _head(file)
    if not is_text or head.startswith(CBOR_MAGIC):
        return file
    for pattern, kind in () if head.startswith((b"{", b"[")) else _KINDS:
        if re.match(pattern, head, re.DOTALL) is not None and _encoding(head) is None:
            raise HistoryError(f"this is not a text file but {kind}")
    if (encoding := _encoding(head)) is not None:
        file = copied(_decoded(_chunks(file), encoding))
        head = _head(file)
    elif _is_binary(head):
        raise HistoryError(
            "this is not a text file but binary data in a format that gong does not read; "
            f"{_JSON}, or if it comes from Cobra or dbcop, {_AWDIT}"
        )
    if head.startswith(codecs.BOM_UTF8):
        file.seek(len(codecs.BOM_UTF8), os.SEEK_CUR)
    if re.match(rb"[^\r\n]*\r++[^\r\n]", head) is not None:
        file = copied(chunk.replace(b"\r", b"\n") for chunk in _chunks(file))
    if codecs.BOM_UTF8 in _head(file):
        file = copied(without_marks(chunk + file.readline(_CHUNK_BYTES)) for chunk in _chunks(file))
    size = _size_of_content(file, warnings)
    if size is not None:
        file = copied(_chunks(file, size))
    if (zero := _head(file).find(b"\0")) >= 0:
        line = head.count(b"\n", 0, zero) + 1
        raise HistoryError("this is not a text file: it contains a zero byte", line)
    return file


def _head(file: BinaryIO) -> bytes:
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


def _encoding(head: bytes) -> str | None:
    """Return the encoding if the file is certainly UTF-16 or UTF-32, and otherwise `None`."""
    first = head[:4]
    encoding = next((name for mark, name in _ENCODINGS if head.startswith(mark)), None)
    if encoding is None and first.replace(b"\0", b"").isascii():
        encoding = _UNMARKED.get(tuple(map(bool, first)))
    if encoding is None:
        return None
    # Binary integers have zero bytes in the same places, but do not decode to mostly ASCII text.
    text = head[:_SAMPLE].decode(encoding, errors="replace").strip("\0\ufeff")
    is_text = not _CONTROL.search(text) and 2 * sum(map(str.isascii, text)) >= len(text)
    return encoding if is_text else None


def _is_binary(head: bytes) -> bool:
    """Return whether a file is binary from its start, and not text with a hole or a stray byte."""
    text = head.rstrip(b"\0")[:_SAMPLE].decode(errors="replace")
    first = _CONTROL.search(text)
    if first is None:
        return False
    is_odd = "\ufffd" in text or first.start() < _TEXT_MIN or len({*_CONTROL.findall(text)}) > 2
    return is_odd and re.match(r'\ufeff?[\s\[(]*\{\s*[":]', text) is None


def _decoded(chunks: Iterable[bytes], encoding: str) -> Iterator[bytes]:
    decode = codecs.getincrementaldecoder(encoding)().decode
    try:
        for chunk in chunks:
            yield decode(chunk).encode()
        yield decode(b"", final=True).encode()
    except UnicodeDecodeError as why:
        raise HistoryError(
            f"the {encoding.upper()} text is damaged or truncated: {why.reason}"
        ) from why


def _size_of_content(file: BinaryIO, warnings: list[str]) -> int | None:
    """Return the size without trailing zeros and Ctrl-Z, or `None` if the file has neither."""
    start = file.tell()
    end = whole = file.seek(0, os.SEEK_END)
    zeros = 0
    while end > start:
        begin = max(start, end - _HEAD_BYTES)
        file.seek(begin)
        block = file.read(end - begin)
        if block == bytes(len(block)):  # comparing is much faster than stripping
            zeros += len(block)
            end = begin
            continue
        content = block.rstrip(b"\0\x1a")
        zeros += block.count(b"\0", len(content))
        end = begin + len(content)
        if content:
            break
    file.seek(start)
    if zeros:
        warnings.append(dropped_zeros(zeros))
    return None if end == whole else end - start


def dropped_zeros(count: int) -> str:
    """Return the note about zeros at the end of a file."""
    return Dropped(
        f"the last {count} bytes are zeros, which a crash leaves when data did not reach the "
        "disk; they were dropped"
    )
