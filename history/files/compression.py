"""Decompress a stream, by its content and whatever its name is."""

from collections.abc import Callable
from importlib import import_module
from typing import IO, Final, cast
lazy import lzma
lazy import zlib
lazy from compression import zstd

_MODULES: Final = {
    b"\x1f\x8b": "gzip",
    b"BZh": "bz2",
    b"\xfd7zXZ\0": "lzma",
    b"\x28\xb5\x2f\xfd": "compression.zstd",
    # A skippable frame, with which pzstd begins its files (RFC 8878, 3.1.2)
    **{bytes([first]) + b"\x2a\x4d\x18": "compression.zstd" for first in range(0x50, 0x60)},
}
"""The module for each signature. Only a compressed file pays for the import."""

SUFFIXES: Final = (".gz", ".bz2", ".xz", ".zst")


def decompressed(file: IO[bytes]) -> IO[bytes]:
    """Return the contents of a seekable file, which is the file itself unless it is compressed."""
    start = file.tell()
    head = file.read(max(map(len, _MODULES)))
    file.seek(start)
    unpack = decompressor_for(head)
    return file if unpack is None else unpack(file)


def decompressor_for(head: bytes) -> Callable[[IO[bytes]], IO[bytes]] | None:
    """Return the function that opens a stream with this beginning, if that is compressed."""
    for signature, module in _MODULES.items():
        if head.startswith(signature):
            return cast("Callable[[IO[bytes]], IO[bytes]]", import_module(module).open)
    return None


def damage_errors(*more: type[Exception]) -> tuple[type[Exception], ...]:
    """Return `more` and what damaged data raises, apart from an `OSError` without a number."""
    return EOFError, zlib.error, lzma.LZMAError, zstd.ZstdError, *more
