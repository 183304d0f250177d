"""Keep the files of applications that have been set up in the user's cache.

These files hold passwords, and the data of a database cannot be masked. Only the user can read the
directory. Each entry is also encrypted with a key that derives from its identity, which includes the
secrets and the environment of the test, so that a copy of the cache does not reveal them.

An entry appears by a rename. One that is damaged counts as missing.
"""

import hashlib
import hmac
import os
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import BinaryIO, Final

from gong.harness.containers.images import cache as image_cache

if sys.version_info >= (3, 14):
    from compression import zstd
else:
    from backports import zstd

BYTES_MAX: Final = 2 * 10**9
AGE_MAX_NS: Final = 7 * 24 * 3600 * 10**9
"""New runs use an entry only on the day of its creation, but replays may come later."""
_BLOCK_BYTES: Final = 4 << 20
_NONCE_BYTES, _LENGTH_BYTES, _TAG_BYTES = 16, 4, 32


class DamagedError(Exception):
    """An entry is not what was stored."""


class Entry:
    """A description and an archive. The file has a nonce and blocks, of which the last is empty."""

    def __init__(self, identity: bytes) -> None:
        # A slow hash makes it costly to guess a short password from the name of the file.
        derived = hashlib.scrypt(identity, salt=b"gong set-up 1", n=2**14, r=8, p=1, dklen=80)
        self._cipher_key, self._tag_key = derived[:32], derived[32:64]
        self._path = directory() / derived[64:].hex()

    def load(self, archive: int) -> bytes | None:
        """Replace the contents of `archive`, and return the description if the entry exists."""
        try:
            with self._path.open("rb") as file, _emptied(archive) as target:
                if os.fstat(file.fileno()).st_uid != os.geteuid():
                    return None
                blocks = self._read_blocks(file)
                description = next(blocks)
                target.writelines(blocks)
        except (OSError, DamagedError):
            return None
        with suppress(OSError):  # the cache may be read-only
            os.utime(self._path)
        return description

    def store(self, description: bytes, archive: int) -> None:
        """Replace the entry, and remove the least recently used ones. Raises OSError."""
        directory().mkdir(mode=0o700, parents=True, exist_ok=True)
        descriptor, name = tempfile.mkstemp(dir=directory())
        try:
            with os.fdopen(descriptor, "wb") as file:
                file.write(nonce := os.urandom(_NONCE_BYTES))
                for number, block in enumerate(_blocks_of(description, archive)):
                    place = nonce + number.to_bytes(_LENGTH_BYTES)
                    sealed = self._with_key_stream(place, zstd.compress(block, level=1))
                    file.write(len(sealed).to_bytes(_LENGTH_BYTES))
                    file.write(sealed + self._tag(place, sealed))
            Path(name).replace(self._path)
        finally:
            Path(name).unlink(missing_ok=True)
        trim(BYTES_MAX)

    def _read_blocks(self, file: BinaryIO) -> Iterator[bytes]:
        nonce, size = file.read(_NONCE_BYTES), os.fstat(file.fileno()).st_size
        for number in count():
            place = nonce + number.to_bytes(_LENGTH_BYTES)
            sealed = file.read(min(size, int.from_bytes(file.read(_LENGTH_BYTES))))
            if not hmac.compare_digest(file.read(_TAG_BYTES), self._tag(place, sealed)):
                raise DamagedError
            if not (block := zstd.decompress(self._with_key_stream(place, sealed))):
                return
            yield block

    def _with_key_stream(self, place: bytes, data: bytes) -> bytes:
        """Encrypt or decrypt. The standard library has no cipher, but keyed SHAKE is a stream."""
        stream = hashlib.shake_256(self._cipher_key + place).digest(len(data))
        return (int.from_bytes(data) ^ int.from_bytes(stream)).to_bytes(len(data))

    def _tag(self, place: bytes, sealed: bytes) -> bytes:
        return hmac.digest(self._tag_key, place + sealed, "sha256")


def directory() -> Path:
    """Return the cache, which lies next to that of the images."""
    return image_cache.directory().with_name(f"set-ups-{os.geteuid()}")


def statuses() -> dict[Path, os.stat_result]:
    """Return the files of the cache, with the most recently used one first."""
    found = {}
    for path in directory().glob("*"):
        with suppress(FileNotFoundError):  # another process has removed it
            found[path] = path.stat()
    return dict(sorted(found.items(), key=lambda each: -each[1].st_mtime_ns))


def trim(bytes_max: int) -> None:
    """Remove the entries that are too old, or that do not fit. Raises OSError."""
    free = bytes_max
    for path, status in statuses().items():
        if status.st_size < free and time.time_ns() - status.st_mtime_ns < AGE_MAX_NS:
            free -= status.st_size
        else:
            path.unlink(missing_ok=True)


def _emptied(descriptor: int) -> BinaryIO:
    return Path(f"/proc/self/fd/{descriptor}").open("wb")


def _blocks_of(description: bytes, archive: int) -> Iterator[bytes]:
    yield description
    for offset in range(0, os.fstat(archive).st_size, _BLOCK_BYTES):
        yield os.pread(archive, _BLOCK_BYTES, offset)
    yield b""
