"""The files of the servers: an append-only journal of JSON records, and atomic replacement."""

# Importing pathlib would slow down every restart.
# ruff: noqa: PTH104, PTH123

import json
import os
import struct
import zlib
from collections.abc import Iterable
from typing import Any

BUG = os.environ.get("BUG", "")
_HEADER = struct.Struct("<II")
"""The length and the checksum of a record's body."""


def _encode(record: object) -> bytes:
    body = json.dumps(record, separators=(",", ":")).encode()
    return _HEADER.pack(len(body), zlib.crc32(body)) + body


def sync_directory() -> None:
    """Make the names in the current directory durable."""
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def replace_file(name: str, contents: bytes) -> None:
    """Replace a file durably, so that a crash leaves either the old or the new contents."""
    with open(f"{name}.new", "wb") as file:
        file.write(contents)
        file.flush()
        os.fsync(file.fileno())
    os.rename(f"{name}.new", name)
    sync_directory()


class Journal:
    """Records are durable once `sync` has returned. An error of the disk ends the process."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._file = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
        self._pending = b""

    def recover(self) -> list[Any]:
        """Return the stored records, and remove a torn one at the end."""
        with open(self._name, "rb") as file:
            contents = file.read()
        records, end = [], 0
        while end + _HEADER.size <= len(contents):
            length, checksum = _HEADER.unpack_from(contents, end)
            start = end + _HEADER.size
            body = contents[start : start + length]
            if len(body) < length and BUG == "fatal-torn-record":
                raise EOFError(f"{self._name} ends within the record at byte {end}")
            if not body or zlib.crc32(body) != checksum:
                break
            records.append(json.loads(body))
            end = start + length
        if end < len(contents):
            print(f"ignoring {len(contents) - end} bytes at the end of {self._name}")
            if BUG != "append-after-tear":
                os.ftruncate(self._file, end)
        # The previous process may have been killed before it synced what has just been read.
        os.fsync(self._file)
        sync_directory()
        return records

    def append(self, *record: object) -> None:
        """Add a record to those that the next `sync` writes."""
        self._pending += _encode(record)

    def sync(self) -> None:
        """Write and sync the pending records."""
        pending, self._pending = self._pending, b""
        if not pending:
            return
        try:
            while pending:
                pending = pending[os.write(self._file, pending) :]
            os.fsync(self._file)
        except OSError as error:
            if BUG != "ignored-disk-error":
                raise
            print(f"could not write {self._name}: {error}")

    def rewrite(self, records: Iterable[object]) -> None:
        """Replace all records, including the pending ones."""
        replace_file(self._name, b"".join(map(_encode, records)))
        os.close(self._file)
        self._file = os.open(self._name, os.O_WRONLY | os.O_APPEND)
        self._pending = b""
