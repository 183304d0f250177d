"""A log-structured merge store, which is correct unless a bug is switched on.

A write goes to a log. When the log is full, and after every recovery, the recent writes are flushed
to a table and a new log begins. The manifest names the live tables and the first log to replay.
"""

import json
import os
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

LOG_BYTES_MAX: Final = 2**15
"""At the scoreboard's rate, a log of this size fills every few seconds."""
TABLES_MAX: Final = 4
BUFFER_BYTES: Final = 4096
HEADER: Final = b"log, version 1\n"


class Store:
    """A durable dictionary. It must not be used after it has raised an error."""

    def __init__(self, directory: Path, bug: str) -> None:
        self.values: dict[str, Any] = {}
        self._directory, self._bug = directory, bug
        self._recent: dict[str, Any] = {}
        self._tables: list[str] = []
        self._number = 0
        """The number of the newest log."""
        self._recover()

    def put(self, key: str, value: object) -> None:
        """Set the key. The value is on disk when this method returns."""
        record = json.dumps({key: value}).encode()
        self._log.write(_checksum(record) + b" " + record + b"\n")
        self._log.flush()
        os.fsync(self._log.fileno())
        self.values[key] = self._recent[key] = value
        if self._log.tell() > LOG_BYTES_MAX:
            self.close()
            if self._bug == "early-checkpoint":
                self._write_manifest(first_log=self._number + 1)
            self._flush()

    def close(self) -> None:
        """Close the log."""
        self._log.close()

    def _recover(self) -> None:
        if (manifest := self._directory / "manifest").exists():
            self._tables, self._number = json.loads(manifest.read_bytes())
        for table in self._tables:
            self.values |= json.loads((self._directory / table).read_bytes())
        for number in sorted(int(log.stem) for log in self._directory.glob("*.log")):
            if number >= self._number:
                self._number = number
                self._replay(self._directory / f"{number}.log")
        self.values |= self._recent
        if self._bug == "replay-checkpoint":
            self._write_manifest(first_log=self._number + 1)
        self._flush()

    def _replay(self, log: Path) -> None:
        print(f"replaying {log.name}", flush=True)
        content = log.read_bytes()
        if self._bug == "headerless-log" and not content.startswith(HEADER):
            raise ValueError(f"{log.name} has no header")
        for record in intact_records(content[len(HEADER) :].splitlines()):
            if self._bug == "large-record" and len(record) > BUFFER_BYTES:
                break
            self._recent |= json.loads(record)

    def _flush(self) -> None:
        self._number += 1
        table, log = f"{self._number}.table", f"{self._number}.log"
        if len(self._tables) == TABLES_MAX:
            print(f"compacting {len(self._tables)} tables", flush=True)
            self._tables, self._recent = [], self.values
        print(f"flushing {len(self._recent)} keys to {table}", flush=True)
        self._write(table, json.dumps(self._recent).encode(), sync=self._bug != "unsynced-table")
        self._write(log, HEADER)
        self._sync_directory()
        self._tables, self._recent = [*self._tables, table], {}
        self._write_manifest(first_log=self._number)
        for path in sorted(self._directory.glob("[0-9]*")):
            if path.name not in {log, *self._tables}:
                path.unlink()
        self._log = (self._directory / log).open("ab")

    def _write_manifest(self, first_log: int) -> None:
        self._write("manifest.new", json.dumps([self._tables, first_log]).encode())
        (self._directory / "manifest.new").replace(self._directory / "manifest")
        self._sync_directory()

    def _write(self, name: str, content: bytes, *, sync: bool = True) -> None:
        with (self._directory / name).open("wb") as file:
            file.write(content)
            file.flush()
            if sync:
                os.fsync(file.fileno())

    def _sync_directory(self) -> None:
        descriptor = os.open(self._directory, os.O_RDONLY)
        os.fsync(descriptor)
        os.close(descriptor)


def intact_records(lines: list[bytes]) -> Iterator[bytes]:
    """Yield the records of a log, up to one that a crash has torn before it was acknowledged."""
    for line in lines:
        checksum, _, record = line.partition(b" ")
        if checksum != _checksum(record):
            return
        yield record


def _checksum(record: bytes) -> bytes:
    return b"%08x" % zlib.crc32(record)
