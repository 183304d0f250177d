"""Read the compressed streams of a foreign archive, within a limit on their size."""

import bz2
import gzip
import lzma
import os
import sys
import tarfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import IO, Final, cast

from gong.harness.errors import InputError

if sys.version_info >= (3, 14):
    from compression import zstd
else:
    from backports import zstd

LIMIT_VARIABLE: Final = "GONG_IMAGE_LIMIT_GB"
LIMIT_GB: Final = 10
BLOCK_BYTES: Final = 1 << 20
_FORMATS: Final[dict[bytes, Callable[[IO[bytes]], object]]] = {
    b"\x1f\x8b": gzip.open,
    b"\x28\xb5\x2f\xfd": zstd.open,
    b"\xfd7zXZ\0": lzma.open,
    b"BZh91AY": bz2.open,
}
_DAMAGE: Final = (EOFError, tarfile.TarError, gzip.BadGzipFile, zlib.error, lzma.LZMAError)


def require_within_limit(size_bytes: int) -> None:
    """Raise InputError if an image of this size is too large to unpack."""
    if size_bytes > (limit := limit_bytes()):
        raise InputError(
            f"the image is larger than the limit of {limit / 1e9:g} GB; set {LIMIT_VARIABLE} to "
            "raise the limit"
        )


def limit_bytes() -> float:
    """Return the largest size of an image's uncompressed layers. Raises InputError."""
    text = os.environ.get(LIMIT_VARIABLE) or str(LIMIT_GB)
    if not text.replace(".", "", 1).isdecimal():
        raise InputError(f"{LIMIT_VARIABLE} is {text!r:.40}; expected a number of gigabytes")
    return float(text) * 1e9


def decompressed(file: IO[bytes]) -> IO[bytes]:
    """Return the contents of a file, which is the file itself unless it is compressed."""
    start = file.read(max(map(len, _FORMATS)))
    file.seek(0)
    for magic, open_format in _FORMATS.items():
        if start.startswith(magic):
            return cast("IO[bytes]", open_format(file))
    return file


@contextmanager
def reading(where: object) -> Iterator[None]:
    """Turn the errors that a bad archive causes into an InputError that names it."""
    try:
        yield
    except (*_DAMAGE, zstd.ZstdError) as error:
        raise InputError(
            f"{where} is truncated or damaged ({error}); save or copy it again"
        ) from error
    except OSError as error:
        raise InputError(f"{where}: {error.strerror or error}") from error
    except (InputError, ValueError, OverflowError, RecursionError) as error:
        raise InputError(f"{where}: {error}") from error


class BoundedHeader(tarfile.TarInfo):
    """Refuses a huge extended header, which `tarfile` would read into memory."""

    def _proc_member(self, archive: tarfile.TarFile) -> tarfile.TarInfo:
        """`tarfile` offers this method to subclasses, and calls it for each header."""
        if self.size < 0 or (self.size > BLOCK_BYTES and not self.isreg()):
            raise tarfile.ReadError(f"a header claims a size of {self.size:,} bytes")
        return super()._proc_member(archive)  # type: ignore[misc, no-any-return]
