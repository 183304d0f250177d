"""Write, verify and read backup files, which hold every key of a cluster as lines of JSON.

    {"gong-backup":1,"cluster":"demo","protocol":"multipaxos","shards":1,"made":"2026-05-04T03:00:00Z"}
    {"shard":0,"slot":4210}
    ["colour","blue"]
    …
    {"keys":1,"sha256":"…"}                            of all bytes before this line

The file gets its final name only after it has been synced to disk and read back. The last line
distinguishes a complete file from a truncated one. docs/store/backup.md specifies the format.
"""

import json
import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from hashlib import sha256
from itertools import pairwise
from pathlib import Path
from tempfile import mkstemp
from typing import Any, BinaryIO, Final

import msgspec

from gong.input_errors import InputError

VERSION: Final = 1
OBJECT_VERSION: Final = 2
"""The pairs of such a file are not keys, but the records of `gong.node.object_backup`."""
_BEGINS: Final = b'{"gong-backup":'
_ENDS: Final = b'{"keys":'
_CHUNK_BYTES: Final = 1 << 20
_MISMATCH: Final = "is damaged: its checksum or its number of keys does not match"
_DECODING_ERRORS: Final = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)

Pair = tuple[str, str]
_PAIR: Final = msgspec.json.Decoder(Pair)


class Header(msgspec.Struct, frozen=True):
    """The first line."""

    version: int = msgspec.field(name="gong-backup")
    cluster: str
    protocol: str
    shards: int
    made: str


class Shard(msgspec.Struct, frozen=True):
    """The line before the keys of a shard. They are its state after `slot`."""

    shard: int
    slot: int


class End(msgspec.Struct, frozen=True):
    """The last line."""

    keys: int
    sha256: str


@dataclass(frozen=True, slots=True)
class Description:
    """What a verified backup contains."""

    header: Header
    end: End
    shards: tuple[tuple[Shard, int], ...]
    """Each shard with its number of keys."""
    size_bytes: int

    @property
    def is_of_object(self) -> bool:
        """Whether it holds a replicated object instead of keys."""
        return self.header.version == OBJECT_VERSION


class Writer:
    """A backup that is being written. `finish()` gives it its name, `abandon()` removes it."""

    def __init__(
        self, path: Path, *, overwrites: bool = False, option: str = "--overwrite"
    ) -> None:
        """Raises InputError if the file cannot be created, or exists and may not be replaced.

        `option` is how the user allows it to be replaced.
        """
        self._option = option
        self._name = path
        self._path = Path(os.path.realpath(path))
        """If `path` is a symbolic link, its target is replaced."""
        self._overwrites = overwrites
        self._check_is_new()
        try:
            descriptor, name = mkstemp(
                prefix=f"{self._path.name}.", suffix=".unfinished", dir=self._path.parent
            )
        except OSError as error:
            raise InputError(f"{path}: cannot be written: {error.strerror}") from error
        self._unfinished = Path(name)
        self._file = os.fdopen(descriptor, "wb")
        self._digest = sha256()
        self._encoder = msgspec.json.Encoder()
        self.keys = 0

    def begin(self, *, cluster: str, protocol: str, shards: int, version: int = VERSION) -> None:
        """Write the first line."""
        made = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        self._write([Header(version, cluster, protocol, shards, made)])

    def begin_shard(self, shard: int, slot: int) -> None:
        """Start the section that holds the state of `shard` after `slot`."""
        self._write([Shard(shard, slot)])

    def add(self, pairs: Iterable[Pair]) -> None:
        """Write keys and their values."""
        listed = list(pairs)
        self.keys += len(listed)
        self._write(listed)

    def finish(self) -> End:
        """Sync the file to disk, verify it, and rename it to its final name."""
        end = End(self.keys, self._digest.hexdigest())
        self._write([end])
        self._file.flush()
        os.fsync(self._file.fileno())
        self._file.close()
        check(self._unfinished)
        self._check_is_new()
        self._unfinished.replace(self._path)
        directory = os.open(self._path.parent, os.O_RDONLY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)
        return end

    def abandon(self) -> None:
        """Remove the temporary file, unless `finish` has already renamed it."""
        with suppress(OSError):
            self._file.close()
        self._unfinished.unlink(missing_ok=True)

    def _check_is_new(self) -> None:
        _check_is_file(self._name)
        if self._path.exists() and not self._overwrites:
            raise InputError(f"{self._name}: already exists; pass {self._option} to replace it")

    def _write(self, lines: Iterable[Any]) -> None:
        data = self._encoder.encode_lines(lines)
        self._digest.update(data)
        self._file.write(data)


def check(path: Path) -> Description:
    """Read and verify a whole backup. Raises InputError if it is truncated, damaged or invalid."""
    _check_is_file(path)
    keys, invalid = 0, ""
    shards: list[Shard] = []
    keys_before: list[int] = []
    with _opened(path) as file:
        header = _header(path, file.readline(_CHUNK_BYTES))
        body = file.tell()
        end = _verified_end(path, file)
        file.seek(body)
        for number, line in enumerate(file, start=2):
            if line.startswith(b"["):
                keys += 1
                invalid = invalid or _invalid_pair(number, line)
            elif (shard := _shard(line)) is not None:
                shards.append(shard)
                keys_before.append(keys)
        size_bytes = file.tell()
    if keys != end.keys:
        raise InputError(f"{path}: {_MISMATCH}")
    if invalid:  # The checksum matches, so another program wrote this line.
        raise InputError(f"{path}, {invalid}")
    counts = (after - before for before, after in pairwise([*keys_before, keys]))
    return Description(header, end, tuple(zip(shards, counts, strict=True)), size_bytes)


def _verified_end(path: Path, file: BinaryIO) -> End:
    """Return the last line if its checksum matches. Only chunks are read, as a line may be endless."""
    size = file.seek(0, os.SEEK_END)
    file.seek(max(0, size - _CHUNK_BYTES))
    last = file.readlines()[-1]
    if not last.startswith(_ENDS) or not last.endswith(b"\n"):
        raise InputError(f"{path}: is truncated: the last line, with the checksum, is missing")
    try:
        end = msgspec.json.decode(last, type=End)
    except _DECODING_ERRORS as error:
        raise InputError(f"{path}: is damaged in its last line: {error}") from error
    digest, covered = sha256(), size - len(last)
    file.seek(0)
    for offset in range(0, covered, _CHUNK_BYTES):
        digest.update(file.read(min(_CHUNK_BYTES, covered - offset)))
    if digest.hexdigest() != end.sha256:
        raise InputError(f"{path}: {_MISMATCH}")
    return end


def _shard(line: bytes) -> Shard | None:
    """Return the shard that `line` begins, or None if it is another kind of line."""
    try:
        return msgspec.json.decode(line, type=Shard)
    except _DECODING_ERRORS:
        return None


def _invalid_pair(number: int, line: bytes) -> str:
    """Explain why `line` is not a key with a value, or return the empty string."""
    try:
        _PAIR.decode(line)
    except _DECODING_ERRORS as error:
        return f"line {number}: expected a key and its value, both strings: {error}"
    return ""


def _check_is_file(path: Path) -> None:
    """Raises InputError for a pipe or a device: a backup is read more than once."""
    if path.exists() and not path.is_file():
        raise InputError(f"{path}: is not a regular file; a backup cannot be a pipe or a device")


def pairs(path: Path) -> Iterator[Pair]:
    """Yield the keys and values of a file that has passed `check`."""
    with _opened(path) as file:
        for line in file:
            if line.startswith(b"["):
                yield _PAIR.decode(line)


def _opened(path: Path) -> Any:  # noqa: ANN401 - a file of bytes
    try:
        return path.open("rb")
    except OSError as error:
        raise InputError(f"{path}: {error.strerror}") from error


def _header(path: Path, line: bytes) -> Header:
    if not line:
        raise InputError(f"{path}: is empty, so it is not a backup")
    if not line.startswith(_BEGINS):
        raise InputError(f"{path}: is not a gong backup: it begins with {line[:20]!r}")
    try:
        version = msgspec.json.decode(line)["gong-backup"]
        if version not in (VERSION, OBJECT_VERSION):
            raise InputError(
                f"{path}: is a backup in format version {json.dumps(version)}, but this gong "
                f"reads only versions {VERSION} and {OBJECT_VERSION}"
            )
        return msgspec.json.decode(line, type=Header)
    except _DECODING_ERRORS as error:
        raise InputError(f"{path}: is damaged in its first line: {error}") from error
