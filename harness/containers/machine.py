"""Work out the layers of a container that has the files of this machine."""

import os
import shutil
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gong.harness.containers.container import Bind, Container, Copy, Machine

_OWN: Final = (Path("/tmp"), Path("/run"))  # noqa: S108
"""These start empty, as under Docker. Their entries on this machine change all the time."""
_ALWAYS_WRITABLE: Final = ("/tmp", "/var/tmp", "/run", "/etc")  # noqa: S108


def without_links(path: str) -> str:
    """Return the path that a directory such as /var/run or /bin stands for on this machine."""
    return os.path.realpath(path)


def layers_of(container: Container, machine: Machine, additions: Path) -> list[Copy]:
    """Return the layers of the container's view. The first is `additions`, which this creates.

    Without root, an overlay cannot change a directory of another user. Each directory that gets a
    new entry is therefore also in `additions`, where it belongs to gong's user.
    """
    copies = [*_entries_of_own_directories(machine.needed), *machine.copies]
    layers = [Copy(without_links(at), source) for at, source in copies if source.is_dir()]
    directories = [*_ALWAYS_WRITABLE, container.directory, *machine.directories]
    directories += (target for target, _ in layers)
    directories += (str(Path(mount.target).parent) for mount in container.mounts)
    for directory in directories:
        _create_directory(without_links(directory), additions)
    for target, source in _files(machine):
        parent = _create_directory(without_links(str(Path(target).parent)), additions)
        (copy := parent / Path(target).name).unlink(missing_ok=True)
        shutil.copy2(source, copy)
        if source in machine.executables:
            copy.chmod(0o755)
    return [Copy("/", additions), *reversed(layers), Copy("/", Path("/"))]


def uncovering(container: Container, machine: Machine, root: Path) -> Iterator[Bind]:
    """Yield the mounts that show needed directories again where the container's own hide them."""
    for path in machine.needed:
        for mount in container.mounts:
            is_itself = isinstance(mount, Bind) and str(mount.source) == mount.target
            if Path(mount.target) in path.parents and not is_itself:
                yield Bind(str(path), root / path.relative_to("/"))
                break


def _entries_of_own_directories(needed: Sequence[Path]) -> Iterator[Copy]:
    tops = (own / p.relative_to(own).parts[0] for p in needed for own in _OWN if own in p.parents)
    return (Copy(str(top), top) for top in dict.fromkeys(tops))


def _files(machine: Machine) -> Iterator[Copy]:
    """Yield the single files that are copied, unless a later copy of a directory replaces them."""
    copies = [*_entries_of_own_directories(machine.needed), *machine.copies]
    for number, (target, source) in enumerate(copies):
        files = [Copy(target, source)]
        if source.is_dir():
            inside = (each for each in machine.executables if source in each.parents)
            files = [Copy(str(target / each.relative_to(source)), each) for each in inside]
        for file in files:
            path, later = Path(file.target), copies[number + 1 :]
            others = (s / path.relative_to(at) for at, s in later if path.is_relative_to(at))
            if file.source.is_file() and not any(map(os.path.lexists, others)):
                yield file


def _create_directory(path: str, additions: Path) -> Path:
    """Create a directory and its parents, with the permissions that they have on this machine."""
    directory = additions
    for each in (*reversed(Path(path).parents), Path(path)):
        if not (directory := additions / each.relative_to("/")).exists():
            directory.mkdir(parents=True)
            with suppress(OSError):  # the machine may lack it
                directory.chmod(each.stat().st_mode & 0o1777 | 0o700)
    return directory
