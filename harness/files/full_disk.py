"""Recognize that the disk has filled up, which is a fault neither of gong nor of the tested system."""

import errno
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryFile
from typing import Final

import trio

from gong.harness.errors import InputError

FULL: Final = "the disk is full"
"""The beginning of the message, by which a parent recognizes this error in a child."""
_ERRORS: Final = (errno.ENOSPC, errno.EDQUOT)
_PROBE_BYTES: Final = 1 << 16
_NEARLY_FULL_BYTES: Final = 64 << 20
"""A database that cannot allocate a segment of its log removes it, and so leaves some space free."""
_WATCH_EVERY_S: Final = 2.0
_TAIL_BYTES: Final = 1 << 16


def full_disk_error(error: BaseException, place: Path | None = None) -> InputError | None:
    """Return the error for the user, if a write to a full disk has caused `error`."""
    errors = [error]
    for each in errors:
        if isinstance(each, OSError) and each.errno in _ERRORS:
            return _error(place or each.filename, os.strerror(each.errno))
        causes = each.exceptions if isinstance(each, BaseExceptionGroup) else [each.__cause__]
        # An error that was taken out of a group may have that group as its cause.
        errors += [cause for cause in causes if cause is not None and cause not in errors]
    return None


@contextmanager
def reporting_full_disk(place: Path) -> Iterator[None]:
    """Raise InputError if the block fails because the disk is full. It writes to `place`."""
    try:
        yield
    except Exception as error:
        if full := full_disk_error(error, None if getattr(error, "filename", None) else place):
            raise full from None
        require_space(place)  # a file that was cut short can cause any error
        raise


def require_space(directory: Path) -> None:
    """Raise InputError if the disk is full. Unlike a look at the free space, a write sees quotas."""
    try:
        with TemporaryFile(dir=directory, buffering=0) as file:
            for _ in range(2):  # the write that fills the disk succeeds in part
                file.write(bytes(_PROBE_BYTES))
    except OSError as error:
        if full := full_disk_error(error, directory):
            raise full from None


async def watch_space(directory: Path) -> None:
    """Raise InputError once the disk is full. Otherwise a run would wait for its servers to recover."""
    while True:
        await trio.sleep(_WATCH_EVERY_S)
        if shutil.disk_usage(directory).free < _PROBE_BYTES:
            require_space(directory)


def require_space_for_servers(logs: Path) -> None:
    """Raise InputError if the disk is nearly full, and a server has complained about that."""
    if not logs.is_dir() or shutil.disk_usage(logs).free > _NEARLY_FULL_BYTES:
        return
    complaint = os.strerror(errno.ENOSPC)
    for log in sorted(logs.glob("*.log")):
        with log.open("rb") as file:
            file.seek(max(0, log.stat().st_size - _TAIL_BYTES))
            if complaint.encode().lower() in file.read().lower():
                raise _error(logs.parent, f'{log.name} says "{complaint}"')


def _error(place: object, evidence: str) -> InputError:
    where = f" at {place}" if place else ""
    return InputError(f"{FULL}{where} ({evidence}); free some space, or write to another disk")
