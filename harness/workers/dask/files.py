"""Carry the user's files to a worker, and run directories back, as ZIP archives.

A worker unpacks each file under a scratch directory at its absolute path, and works in the copy of
the user's working directory. Relative paths therefore mean the same on both sides.
"""

import io
import os
import shlex
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final
from zipfile import ZIP_DEFLATED, ZipFile

from gong.harness.errors import InputError

SENT_BYTES_MAX: Final = 512 * 2**20


def portable(name: str) -> tuple[str, list[Path]]:
    """Return the name of a system, model or protocol with relative paths, and the files it needs.

    `FILE.py:NAME` needs the Python modules and packages beside the file. `MODULE:NAME` needs those
    in the working directory if the module is there, and must otherwise be installed on the workers.
    """
    kind, _, command = name.partition(":")
    if kind in {"maelstrom", "maelstrom-test"} and command:
        words = shlex.split(command)
        files = {word: Path(word) for word in words if "/" in word or "." in word}
        files = {w: path for w, path in files.items() if path.is_file() and _is_below_cwd(path)}
        words = [f"./{os.path.relpath(word)}" if word in files else word for word in words]
        return f"{kind}:{shlex.join(words)}", list(files.values())
    place, colon, rest = (name, "", "") if name.endswith(".py") else name.rpartition(":")
    if place.endswith(".py"):
        return f"{os.path.relpath(place)}{colon}{rest}", list(_modules_in(Path(place).parent))
    top = Path(place.partition(".")[0])
    if place and (top.is_dir() or Path(f"{top}.py").is_file()):
        return name, [*_modules_in(Path()), *top.rglob("*.py")]
    return name, []


def pack_for_workers(paths: Iterable[Path]) -> bytes:
    """Return an archive of these files and directories. Raises InputError."""
    files = sorted({Path(os.path.abspath(file)) for path in paths for file in _files_in(path)})  # noqa: PTH100 - links stay
    try:
        if sum(file.stat().st_size for file in files) > SENT_BYTES_MAX:
            raise InputError(
                f"--send: the files for the workers exceed {SENT_BYTES_MAX >> 20} MB; install the "
                "large ones on the workers"
            )
        return pack(files, Path("/"))
    except OSError as error:
        raise InputError(f"cannot send {error.filename}: {error.strerror}") from error


def pack(files: Iterable[Path], root: Path) -> bytes:
    """Return an archive of these files, named relative to `root`."""
    buffer = io.BytesIO()
    with ZipFile(buffer, "w", ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as archive:
        for file in files:
            archive.write(file, file.relative_to(root))
    return buffer.getvalue()


def unpack(data: bytes, root: Path) -> None:
    """Extract an archive, with the files' permissions. Nothing is written outside `root`."""
    with ZipFile(io.BytesIO(data)) as archive:
        for entry in archive.infolist():
            Path(archive.extract(entry, root)).chmod(entry.external_attr >> 16 & 0o777 | 0o600)


def _is_below_cwd(path: Path) -> bool:
    return not os.path.relpath(path).startswith("..") or not path.is_absolute()


def _modules_in(directory: Path) -> Iterator[Path]:
    yield from directory.glob("*.py")
    for package in directory.glob("*/__init__.py"):
        yield from package.parent.rglob("*.py")


def _files_in(path: Path) -> list[Path]:
    return [file for file in path.rglob("*") if file.is_file()] if path.is_dir() else [path]
