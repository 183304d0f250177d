"""Turn the commands and the variables of a stack into those of a process."""

import os
import shlex
import shutil
import sys
from collections.abc import Mapping, Sequence
from os import pathsep
from pathlib import Path

from gong.harness.adapters import search_path
from gong.harness.applications.stack.references import ValueOf, as_text, filled
from gong.harness.containers.container import Container


def _in_shell(command: str | Sequence[str], directory: Path, value_of: ValueOf) -> list[str]:
    """Return the arguments that run a command in a directory, with its placeholders filled in."""
    if isinstance(command, str):

        def quoted(name: str, field: str | None) -> str | None:
            value = value_of(name, field)
            return None if value is None else shlex.quote(value)

        script = filled(command, quoted)
    else:
        script = "exec " + shlex.join(filled(as_text(word), value_of) for word in command)
    return ["sh", "-c", f"cd {shlex.quote(str(directory))} || exit; {script}"]


def path_of_services() -> str:
    """Return PATH with the directory of gong's Python.

    A user who calls `.venv/bin/gong` means that environment, so it comes first, as if it had been
    activated. It comes last if PATH has an environment already, or leads to gong, as with pipx.
    """
    own, entries = Path(sys.executable).parent, search_path().split(pathsep)
    gong = shutil.which("gong")
    is_linked = gong is not None and Path(gong).resolve().parent == own.resolve()
    is_first = _is_venv(own) and not is_linked and not any(map(_is_venv, map(Path, entries)))
    return pathsep.join([str(own), *entries] if is_first else [*entries, str(own)])


def _is_venv(programs: Path) -> bool:
    return os.access(programs.parent / "pyvenv.cfg", os.F_OK)


def _on_machine(variables: Mapping[str, object], value_of: ValueOf) -> dict[str, str]:
    """Return the variables with their placeholders filled in, and the defaults."""
    defaults = {
        "PATH": path_of_services(),
        "PYTHONUNBUFFERED": "1",  # a kill would lose the last lines of the log
    }
    return defaults | _filled(variables, value_of)


def _filled(variables: Mapping[str, object], value_of: ValueOf) -> dict[str, str]:
    """Return the variables with their placeholders filled in."""
    return {name: filled(as_text(value), value_of) for name, value in variables.items()}


def words_in(
    command: str | Sequence[str], directory: Path, value_of: ValueOf, container: Container | None
) -> list[str]:
    """Return the arguments of a command. A container has its own directory, and may have no shell."""
    if container is not None and container.image and not isinstance(command, str):
        return [filled(as_text(word), value_of) for word in command]
    return _in_shell(command, Path(container.directory) if container else directory, value_of)


def variables_in(
    variables: Mapping[str, object], value_of: ValueOf, container: Container | None
) -> dict[str, str]:
    """Return the variables of a command. The defaults of this machine do not apply to an image."""
    if container is not None and container.image:
        return _filled(variables, value_of)
    return _on_machine(variables, value_of)
