"""Read the compressed streams of a foreign archive, within a limit on their size."""

import gzip
import os
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from gong.harness.errors import InputError
from gong.history.files.compression import damage_errors

LIMIT_VARIABLE: Final = "GONG_IMAGE_LIMIT_GB"
LIMIT_GB: Final = 10
BLOCK_BYTES: Final = 1 << 20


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


@contextmanager
def reading(where: object) -> Iterator[None]:
    """Turn the errors that a bad archive causes into an InputError that names it."""
    try:
        yield
    except damage_errors(tarfile.TarError, gzip.BadGzipFile) as error:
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
