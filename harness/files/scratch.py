"""The directory in which a search performs its runs. It is removed even if the search is killed.

Each process that uses it holds a shared lock on it, so one that nothing has locked is abandoned.
"""

import fcntl
import os
import re
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

_PREFIX: Final = ".search-"
_NAME: Final = re.compile(rf"{re.escape(_PREFIX)}\w{{8}}")


@contextmanager
def scratch_directory(out: Path) -> Iterator[Path]:
    """Create a directory in `out` for the block, and remove the abandoned ones. Raises OSError."""
    out.mkdir(parents=True, exist_ok=True)
    for other in out.glob(f"{_PREFIX}*"):
        if other.is_dir() and any(other.glob("*")):  # an empty one may be about to be locked
            remove_if_abandoned(other)
    with tempfile.TemporaryDirectory(prefix=_PREFIX, dir=out) as name, in_use(Path(name)):
        if os.geteuid() == 0:  # a server may run under another account, which must pass through
            Path(name).chmod(0o711)
        yield out / Path(name).name


@contextmanager
def in_use(folder: Path) -> Iterator[None]:
    """Keep other processes from removing a directory during the block."""
    with _locking(folder, fcntl.LOCK_SH):
        yield


@contextmanager
def used_alone(folder: Path) -> Iterator[bool]:
    """Lock a directory for the block. Yield False if another process has locked it."""
    with _locking(folder.resolve(), fcntl.LOCK_EX | fcntl.LOCK_NB) as refusal:
        yield not isinstance(refusal, BlockingIOError)


def remove_if_abandoned(folder: Path) -> None:
    """Remove a directory of `scratch_directory` that no process uses. Leave any other alone."""
    if _NAME.fullmatch(folder.name):
        with _locking(folder, fcntl.LOCK_EX | fcntl.LOCK_NB) as refusal:
            if refusal is None:
                shutil.rmtree(folder, ignore_errors=True)


@contextmanager
def _locking(folder: Path, how: int) -> Iterator[OSError | None]:
    """Yield the error if the lock was not granted. Some file systems grant none."""
    refusal = None
    with ExitStack() as closing:
        try:
            descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            closing.callback(os.close, descriptor)
            fcntl.flock(descriptor, how)
        except OSError as error:
            refusal = error
        yield refusal


def is_of_a_search(folder: Path) -> bool:
    """Return whether a folder holds the runs of a search that is in progress."""
    return folder.name.startswith(_PREFIX)
