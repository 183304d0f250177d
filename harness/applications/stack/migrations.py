"""Store or restore the result of the commands that prepare a stack's data.

`gong.harness.run.set_up` decides when a run gets the result of an earlier one.
"""

import os
import pickle  # noqa: TID251 - the cache authenticates it, and drops it when the code changes
import subprocess
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import BinaryIO, Final

from gong.harness.containers.views import UNCOUNTED, VIEWS, WRITTEN, unmount_all
from gong.harness.errors import StartError
from gong.harness.run.set_up.paths import ARCHIVE, WANTED
from gong.harness.virtual.supervisor import MOUNT_POINT, is_supervised

LOG: Final = Path("logs", "migrate.log")
_DATA, _ENDED = MOUNT_POINT / "data", WRITTEN / "migrated-at"
_PREPARED: Final = WRITTEN / "prepared"


class Migrated(StartError):
    """Ends the start of a stack of which only the migrated data is wanted."""


def wanted_stage() -> str | None:
    """Return the stage at which this run must create the archive, if that is its purpose."""
    return WANTED.read_text() if is_supervised() and WANTED.exists() else None


def keep_prepared(prepared: object) -> None:
    """Add the result of the test's `set_up` to the files. Raises StartError."""
    try:
        _PREPARED.write_bytes(pickle.dumps(prepared))
    except Exception as error:  # an object may refuse with any exception
        raise StartError(f"the result of set_up cannot be pickled: {error}") from error


def has_prepared() -> bool:
    """Return whether the restored files are those of a whole set-up."""
    return _PREPARED.exists()


def read_prepared() -> object:
    """Return what `keep_prepared` has received. Raises StartError."""
    try:
        return pickle.loads(_PREPARED.read_bytes())  # noqa: S301 - see the import
    except Exception as error:
        raise StartError(f"the result of set_up cannot be unpickled: {error}") from error


def temporary_files() -> set[Path]:
    """Return the entries of the run's own /tmp."""
    return {*Path("/tmp").iterdir()}  # noqa: S108


def store(temporary: Sequence[Path]) -> None:
    """Create the archive, once all nodes have stopped.

    The views follow as a second archive in the same file, which tar reads only with --ignore-zeros.
    """
    _ENDED.write_text(str(time.monotonic()))
    logs = sorted((MOUNT_POINT / LOG.parent).glob(LOG.name))
    unmount_all()
    VIEWS.mkdir(exist_ok=True)
    create = "--create", "--sort=name", "--file=-"
    with (unfinished := ARCHIVE.with_suffix(".new")).open("wb") as file:
        _tar(*create, f"--exclude={VIEWS}", _DATA, *logs, WRITTEN, *temporary, output=file)
        _tar(*create, VIEWS, output=file)
    unfinished.rename(ARCHIVE)


def restore() -> float:
    """Unpack and remove the archive. Return the time at which the migrations had ended."""
    extract = "--extract", "--warning=no-timestamp", "--preserve-permissions", f"--file={ARCHIVE}"
    _tar(*extract)
    # Outside its overlay, a changed file shows the real time.
    _tar(*extract, "--touch", "--ignore-zeros", VIEWS, env=os.environ | UNCOUNTED)
    ARCHIVE.unlink()
    return float(_ENDED.read_text())


def _tar(
    *arguments: object, output: BinaryIO | None = None, env: Mapping[str, str] | None = None
) -> None:
    options = (
        "--absolute-names",
        "--record-size=256K",  # each read and each write stops at the supervisor
        "--xattrs",
        "--xattrs-include=*.overlay.opaque",
    )
    command = ["tar", "--numeric-owner", *options, *map(str, arguments)]
    done = subprocess.run(  # noqa: S603
        command, stdout=output, stderr=subprocess.PIPE, env=env, text=True, check=False
    )
    if done.returncode:
        raise StartError(f"gong cannot reuse the migrated data: {done.stderr.strip()}")
