"""Give each node a copy of the files that its adapter's `init_data_command` creates.

The files pass through an archive in the run directory. `gong.harness.run.set_up.installing` usually
puts it there before the run. Otherwise the first node that needs it executes the command.
"""

import os
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from xxhash import xxh3_64_hexdigest

from gong.harness.cluster.calling import ask
from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.servers import inherited_environment, run_once
from gong.harness.errors import StartError
from gong.harness.files import archives
from gong.harness.user_code import with_place

type Command = tuple[str, ...]

_PREFIX: Final = "initial-data-"
_VARIABLES: Final = (
    *("HOME", "JAVA_HOME", "LANG", "LC_ALL", "LD_LIBRARY_PATH", "OPENSSL_ia32cap"),
    *("PATH", "PYTHONPATH", "TZ", "USER"),
)
"""The command gets no other variables, so that its result does not depend on them."""


def init_command_of(system: System, node: int) -> Command:
    """Return the command that creates a node's first files, if it has one. Raises StartError."""
    # The nodes of a stack have different commands. Users' adapters own all names without the prefix.
    of_node = getattr(type(system), "_gong_init_data_command", None)
    try:
        words = of_node(system, node) if of_node else system.init_data_command()
        return tuple(shlex.split(words) if isinstance(words, str) else map(str, words))
    except Exception as error:
        said = with_place(error, system.init_data_command)
        raise StartError(f"the adapter's init_data_command() gave no command: {said}") from error


def archive_of(command: Sequence[str], run: Path) -> Path:
    """Return where a run keeps the result of a command."""
    return run / f"{_PREFIX}{xxh3_64_hexdigest(ascii(tuple(command)).encode())}.tar"


def remove_archives(run: Path) -> None:
    """Remove the archives of a run that has ended."""
    for archive in sorted(run.glob(f"{_PREFIX}*.tar")):
        archive.unlink()


def words_of(command: Sequence[str], directory: Path) -> list[str]:
    """Return the words that execute a command in a new directory."""
    # Unlike `exec`, `command` shows the supervisor each place in which it looks for the program.
    script = (
        'umask 022 && mkdir "$1" && cd "$1" || exit; shift; command -v "$1" >/dev/null; exec "$@"'
    )
    return ["/bin/sh", "-c", script, "sh", str(directory), *command]


def variables_of(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables of a command, given those of the run."""
    inherited = inherited_environment(environment)
    kept = {name: inherited[name] for name in _VARIABLES if name in inherited}
    return kept | {"PYTHONDONTWRITEBYTECODE": "1"}


async def install(system: System, node: Node, unused_disk: Disk | None = None) -> None:
    """Fill the empty directory of a node, which may be on a disk. Raises StartError."""
    if not (command := init_command_of(system, node.number)):
        return
    if unused_disk is None:
        await ask(copy_result, command, node, system.start_timeout_s)
    else:
        await unused_disk.load(await ask(_result_of, command, node, system.start_timeout_s))


def copy_result(command: Sequence[str], node: Node, timeout_s: float) -> None:
    """Give a node the files of a command, which a run executes at most once. Raises StartError."""
    try:
        archives.unpack(_result_of(command, node, timeout_s), node.data)
    except OSError as error:
        raise StartError(f"cannot copy the initial data to {node.name}: {error}") from error


def _result_of(command: Sequence[str], node: Node, timeout_s: float) -> Path:
    run = node.data.parents[1]
    if not (archive := archive_of(command, run)).exists():
        try:
            with TemporaryDirectory(prefix=_PREFIX, dir=run) as scratch:
                Path(scratch).chmod(0o755)  # the command may become another user
                _execute(command, Path(scratch, "data"), timeout_s)
                archives.pack(Path(scratch, "data"), unfinished := Path(scratch, "archive"))
                unfinished.rename(archive)
        except OSError as error:
            raise StartError(f"cannot store the files of init_data_command: {error}") from error
    return archive


def _execute(command: Sequence[str], directory: Path, timeout_s: float) -> None:
    log = directory.with_name("output")
    what = "the adapter's init_data_command"
    words, variables = words_of(command, directory), variables_of(os.environ)
    if not run_once(what, words, variables, log, timeout_s=timeout_s):
        raise StartError(f"{what} took more than {timeout_s:.0f} s, its `start_timeout_s`")
