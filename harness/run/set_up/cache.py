"""Keep the files of set-ups and the initial data of nodes in the user's cache.

These files hold passwords, and the data of a database cannot be masked. Only the user can read the
directory. Each entry is also encrypted with a key that derives from its identity, which includes the
secrets and the environment of the test, so that a copy of the cache does not reveal them.

An entry appears by a rename. One that is damaged counts as missing.
"""

import fcntl
import hashlib
import os
import tempfile
import time
from collections.abc import Iterator
from compression import zstd
from contextlib import ExitStack, contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import BinaryIO, Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from gong.user_directories import cache_directory

BYTES_MAX: Final = 2 * 10**9
AGE_MAX_NS: Final = 7 * 24 * 3600 * 10**9
"""New runs use an entry only on the day of its creation, but replays may come later."""
_SCRATCH: Final = "/var/tmp"  # noqa: S108 - only as the parent of a private directory
_BLOCK_BYTES: Final = 4 << 20
_PREFIX_BYTES, _NUMBER_BYTES = 8, 4
"""The nonce of a block is the random prefix of its file, followed by the block's number."""


class Entry:
    """A description and an archive. The file has a prefix and blocks, of which the last is empty."""

    def __init__(self, identity: bytes) -> None:
        # A slow hash makes it costly to guess a short password from the name of the file.
        derived = hashlib.scrypt(identity, salt=b"gong set-up 2", n=2**14, r=8, p=1, dklen=48)
        self._cipher = AESGCM(derived[:32])
        self._path = directory() / derived[32:].hex()

    def load(self, archive: int) -> bytes | None:
        """Replace the contents of `archive`, and return the description if the entry exists."""
        try:
            with self._path.open("rb") as file, _emptied(archive) as target:
                if os.fstat(file.fileno()).st_uid != os.geteuid():
                    return None
                blocks = self._read_blocks(file)
                description = next(blocks)
                target.writelines(blocks)
        except OSError, InvalidTag:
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
                file.write(prefix := os.urandom(_PREFIX_BYTES))
                for number, block in enumerate(_blocks_of(description, archive)):
                    packed = zstd.compress(block, level=1)
                    sealed = self._cipher.encrypt(_nonce(prefix, number), packed, None)
                    file.write(len(sealed).to_bytes(_NUMBER_BYTES) + sealed)
            Path(name).replace(self._path)
        finally:
            Path(name).unlink(missing_ok=True)
        trim(BYTES_MAX)

    def _read_blocks(self, file: BinaryIO) -> Iterator[bytes]:
        prefix = file.read(_PREFIX_BYTES).ljust(_PREFIX_BYTES)
        size = os.fstat(file.fileno()).st_size
        for number in count():
            sealed = file.read(min(size, int.from_bytes(file.read(_NUMBER_BYTES))))
            packed = self._cipher.decrypt(_nonce(prefix, number), sealed, None)
            if not (block := zstd.decompress(packed)):
                return
            yield block


def directory() -> Path:
    """Return the cache, which lies next to that of the images."""
    return cache_directory("set-ups")


@contextmanager
def scratch_directory() -> Iterator[Path]:
    """Yield a private directory in which to produce an entry."""
    # Every run sees the entries of /tmp, so another place is better.
    parent = _SCRATCH if os.access(_SCRATCH, os.W_OK) else None
    with tempfile.TemporaryDirectory(prefix="gong-set-up-", dir=parent) as name:
        yield Path(name)


@contextmanager
def taking_turns() -> Iterator[None]:
    """Wait until no other process is in such a block, if the cache can be locked."""
    with ExitStack() as lock:
        with suppress(OSError):  # the lock only saves work
            directory().mkdir(mode=0o700, parents=True, exist_ok=True)
            lock.callback(os.close, descriptor := os.open(directory(), os.O_RDONLY))
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield


@contextmanager
def noting_errors(what: str, notes: list[str]) -> Iterator[None]:
    """Turn a failure to store an entry into a note for the user."""
    try:
        yield
    except OSError as error:
        notes.append(f"gong cannot keep the {what} in {directory()}: {error.strerror}.")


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


def _nonce(prefix: bytes, number: int) -> bytes:
    return prefix + number.to_bytes(_NUMBER_BYTES)


def _emptied(descriptor: int) -> BinaryIO:
    return Path(f"/proc/self/fd/{descriptor}").open("wb")


def _blocks_of(description: bytes, archive: int) -> Iterator[bytes]:
    yield description
    for offset in range(0, os.fstat(archive).st_size, _BLOCK_BYTES):
        yield os.pread(archive, _BLOCK_BYTES, offset)
    yield b""
