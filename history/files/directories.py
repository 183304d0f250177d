"""Find the history in the directory of a run of gong or Jepsen."""

from pathlib import Path
from typing import Final

from gong.history.files.compression import SUFFIXES

HISTORY_NAMES: Final = ("history.jsonl", "history.cbor", "history.edn", "history.txt")
"""In the order of preference. Jepsen's `history.txt` has the events of `history.edn` without times."""

_ENDINGS: Final = ("", *SUFFIXES)
_POINTER: Final = b"version https://git-lfs"
"""The beginning of the file that Git LFS leaves in place of a large one."""


def history_in(directory: Path) -> Path | None:
    """Return the history file of a run directory, or None if it has none."""
    paths = (directory / f"{name}{ending}" for name in HISTORY_NAMES for ending in _ENDINGS)
    found = [path for path in paths if path.is_file()]
    return next((path for path in found[:-1] if _has_content(path)), found[-1] if found else None)


def _has_content(path: Path) -> bool:
    try:
        with path.open("rb") as file:
            return file.read(len(_POINTER)) not in (b"", _POINTER)
    except OSError:
        return True  # loading it reports the error
