"""Keep the files of each unpacked layer, so that further images get them as hard links.

    entries.json     the entries of the layer's archive, in their order
    NUMBER           the regular file of the entry with that index

Even the first image has only links, so a container behaves alike whatever else is in the cache.
"""

import os
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import msgspec

from gong.harness.files.stored_json import read_json

_INDEX: Final = "entries.json"
_NUMBERS: Final = ("mode", "uid", "gid", "size", "mtime")

_Row = tuple[bytes, bytes, bytes, list[Any]]
"""The name, the target and the type of an entry, and its `_NUMBERS`."""


class KeptLayer:
    """The directory of one layer."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def file(self, number: int) -> str:
        """Return the path for the contents of an entry."""
        return f"{self.directory}/{number}"

    def write_entries(self, entries: list[tarfile.TarInfo]) -> None:
        """Store the index."""
        rows = [
            (
                os.fsencode(e.name),
                os.fsencode(e.linkname),
                e.type,
                [getattr(e, n) for n in _NUMBERS],
            )
            for e in entries
        ]
        (self.directory / _INDEX).write_bytes(msgspec.json.encode(rows))

    def entries(self) -> Iterator[tarfile.TarInfo]:
        """Yield what `write_entries` has received. Raises InputError."""
        expected = "an unpacked layer, so run `gong images --clear`"
        rows = read_json(self.directory / _INDEX, list[_Row], expected=expected)
        for name, target, kind, numbers in rows:
            entry = tarfile.TarInfo(os.fsdecode(name))
            entry.linkname, entry.type = os.fsdecode(target), kind
            for field, number in zip(_NUMBERS, numbers, strict=True):
                setattr(entry, field, number)
            yield entry
