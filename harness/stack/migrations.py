"""Run the commands that prepare a stack's data, and store or restore their result.

`gong.harness.run.supervised.migrated_data` decides when a run gets the result of an earlier migration.
"""

import os
import subprocess
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import BinaryIO, Final

from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.cluster.network.interception import interception_prefix
from gong.harness.cluster.servers import environment_in, under_keeper
from gong.harness.containers.instance import Instance
from gong.harness.containers.views import UNCOUNTED, VIEWS, WRITTEN, unmount_all
from gong.harness.errors import StartError
from gong.harness.virtual.supervisor import MOUNT_POINT

ARCHIVE: Final = MOUNT_POINT / "migrated.tar"
"""A run in virtual time that finds this file does not migrate."""
WANTED: Final = MOUNT_POINT / "migrate-only"
"""One that finds this file only migrates, and creates the archive."""
LOG: Final = Path("logs", "migrate.log")
_DATA, _ENDED = MOUNT_POINT / "data", WRITTEN / "migrated-at"


class Migrated(StartError):
    """Ends the start of a stack of which only the migrated data is wanted."""


def run_once(
    what: str,
    words: Sequence[str],
    variables: Mapping[str, str],
    log: Path,
    *,
    container: Instance | None,
    timeout_s: float,
) -> bool:
    """Run a command under a keeper, and return whether it ended in time. Raises StartError."""
    logged = log.stat().st_size if log.exists() else 0
    environment = environment_in(container) | dict(variables)
    command, environment = under_keeper(words, environment, log, container=container)
    with subprocess.Popen(  # noqa: S603 - the user's own command
        [*interception_prefix(log), *command],
        stdin=subprocess.PIPE,
        env=environment,
        start_new_session=True,
    ) as process:
        try:
            process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            return False
    if process.returncode:
        raise StartError(f"{what} exited with status {process.returncode}: {excerpt(log, logged)}")
    return True


def store(temporary_files: Sequence[Path]) -> None:
    """Create the archive, once the dependencies have stopped.

    The views follow as a second archive in the same file, which tar reads only with --ignore-zeros.
    """
    _ENDED.write_text(str(time.monotonic()))
    logs = sorted((MOUNT_POINT / LOG.parent).glob(LOG.name))
    unmount_all()
    VIEWS.mkdir(exist_ok=True)
    create = "--create", "--sort=name", "--file=-"
    with ARCHIVE.open("wb") as file:
        _tar(*create, f"--exclude={VIEWS}", _DATA, *logs, WRITTEN, *temporary_files, output=file)
        _tar(*create, VIEWS, output=file)


def restore() -> float:
    """Unpack and remove the archive. Return the time at which the migrations had ended."""
    extract = "--extract", "--touch", "--preserve-permissions", f"--file={ARCHIVE}"
    _tar(*extract)
    _tar(*extract, "--ignore-zeros", VIEWS, env=os.environ | UNCOUNTED)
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
