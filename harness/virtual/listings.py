"""The listings of directories that a run stores, so that its replay does not see later files.

`native/files/listings.cpp` writes and uses them.
"""

import os
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

OF_THE_RUN: Final = "listings"
OF_THE_SET_UP: Final = "set-up-listings"
OF_THE_SNAPSHOT: Final = "snapshot-listings"
"""The names of their files, in a run's folder for virtual time."""

_DIRECTORY, _HIDDEN = b"D", b"H"


class Surroundings(NamedTuple):
    """What decides the entries that a run sees in the directories of the machine."""

    test: Path | None = None
    earlier: Path | None = None
    """The folder of the run whose listings it must see again."""

    def earlier_file(self, name: str) -> Path | None:
        """Return a file of that run, unless an older gong has stored the run."""
        if self.earlier is None or not (self.earlier / name).exists():
            return None
        return self.earlier / name


def _words(listings: bytes) -> Iterator[tuple[Path, bytes]]:
    """Yield each word with the directory that it describes."""
    directory = Path()
    for word in listings.split(b"\0")[:-1]:
        if word.startswith(_DIRECTORY):
            directory = Path(os.fsdecode(word.partition(b":")[2]))
        yield directory, word


def only_of(listings: bytes, directories: Collection[Path]) -> bytes:
    """Return the listings of some directories."""
    return b"".join(word + b"\0" for place, word in _words(listings) if place in directories)


def hidden_entries(folder: Path) -> list[str]:
    """Return the new entries that a replay has left out of its listings."""
    found = set[Path]()
    for name in (OF_THE_RUN, OF_THE_SNAPSHOT):
        with suppress(FileNotFoundError):  # the supervisor did not start
            words = _words((folder / name).read_bytes())
            found |= {place / os.fsdecode(w[1:]) for place, w in words if w.startswith(_HIDDEN)}
    return sorted(os.fsencode(path).decode(errors="replace") for path in found)
