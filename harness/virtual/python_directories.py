"""List the directories from which a run's Python programs may import, and compare such listings.

Python keeps the names of all entries of such a directory in memory. Any new entry therefore moves
the objects that are allocated later, which changes their addresses in logs and their order in sets.
"""

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from operator import attrgetter
from pathlib import Path
from typing import Final

from xxhash import xxh3_64_hexdigest

type Listings = dict[str, dict[str, str]]
"""The entries of each directory. A module has the hash of its contents, and any other entry ""."""

_CACHE: Final = "__pycache__"
_DIRECTORIES_MAX: Final = 200
_ENTRIES_MAX: Final = 2000
"""These limits bound the work for each run. Beyond them, a change only goes unexplained."""


def listings_of(candidates: Iterable[Path]) -> Listings:
    """List the candidates that hold Python files, and their packages and caches of bytecode."""
    listings: Listings = {}
    waiting = sorted(set(candidates))
    while waiting and len(listings) < _DIRECTORIES_MAX:
        directory = waiting.pop(0)
        with suppress(OSError):  # most candidates are not directories
            entries = sorted(os.scandir(directory), key=attrgetter("name"))
            names = [each.name for each in entries]
            has_modules = directory.name == _CACHE or any(name.endswith(".py") for name in names)
            if has_modules and len(names) <= _ENTRIES_MAX and _text(directory) not in listings:
                listings[_text(directory)] = {_text(n): _module_hash(directory, n) for n in names}
                waiting += (directory / each.name for each in entries if _is_package(each))
    return listings


def changes(earlier: Listings, later: Listings) -> Iterator[tuple[str, str]]:
    """Yield each path that differs, with "appeared", "disappeared" or "changed"."""
    for directory in sorted(earlier.keys() & later.keys()):
        old, new = earlier[directory], later[directory]
        for name in sorted(old.keys() | new.keys()):
            if old.get(name) != new.get(name):
                how = "disappeared" if name not in new else "changed" if name in old else "appeared"
                yield str(Path(directory, name)), how


def _module_hash(directory: Path, name: str) -> str:
    if name.endswith((".py", ".pyc")):
        with suppress(OSError):  # the programs cannot read it either
            if (path := directory / name).is_file():
                return xxh3_64_hexdigest(path.read_bytes())
    return ""


def _is_package(entry: os.DirEntry[str]) -> bool:
    if entry.is_file(follow_symlinks=False):  # this needs no system call
        return False
    return entry.name == _CACHE or os.access(f"{entry.path}/__init__.py", os.R_OK)


def _text(name: str | Path) -> str:
    """Return a name that JSON can hold, because that of a file need not be UTF-8."""
    return os.fsencode(name).decode(errors="replace")
