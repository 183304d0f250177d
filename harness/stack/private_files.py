"""Change what the processes of a run in virtual time see of the file system.

Only a process in the supervisor's mount namespace may use this, so the machine sees no change.
"""

import ctypes
import os
import shutil
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

from gong.harness.containers.container import Copy
from gong.harness.containers.views import STORAGE as STORAGE, WRITTEN, View, mounted  # noqa: PLC0414
from gong.harness.errors import StartError

_BIND, _RECURSIVE, _DETACH = 0x1000, 0x4000, 2


class PrivateFiles(ExitStack):
    """Mounts that last until the block is left. The methods raise StartError."""

    def __init__(self) -> None:
        super().__init__()
        self._libc = ctypes.CDLL(None, use_errno=True)
        WRITTEN.mkdir(parents=True, exist_ok=True)
        self.callback(shutil.rmtree, STORAGE, ignore_errors=True)

    def create(self, name: str, contents: bytes) -> Path:
        """Return a new file that every user may read."""
        (path := STORAGE / name).write_bytes(contents)
        path.chmod(0o644)
        STORAGE.chmod(0o755)
        return path

    def cover(self, path: Path, replacement: Path) -> None:
        """Show another file or directory in the place of an existing one."""
        flags = ctypes.c_ulong(_BIND | _RECURSIVE)
        if self._libc.mount(bytes(replacement), bytes(path), None, flags, None):
            why = os.strerror(ctypes.get_errno())
            raise StartError(f"gong cannot give the run its own view of {path}: {why}")
        self.callback(self._libc.umount2, bytes(path), _DETACH)

    def protect(self, paths: Iterable[Path], further: Sequence[View] = ()) -> None:
        """Keep all changes at these paths in memory. A path need not exist yet.

        The further views are mounted first, and so show the files of the machine.
        """
        nearest = {next(filter(Path.is_dir, (path, *path.parents))) for path in paths}
        outermost = sorted(path for path in nearest if nearest.isdisjoint(path.parents))
        views = {}
        for number, directory in enumerate(outermost):
            if directory in STORAGE.parents:
                raise StartError(f"gong cannot keep a run from writing to a volume in {directory}")
            views[directory] = View(f"shared-{number}", [Copy("/", directory)])
        if views or further:
            self.enter_context(mounted([*views.values(), *further]))
        for directory, view in views.items():
            self.cover(directory, view.root)

    def make_executable(self, paths: Iterable[Path]) -> None:
        """Show executable copies of these files, which may belong to another user."""
        for number, path in enumerate(filter(Path.is_file, dict.fromkeys(paths))):
            (copy := self.create(f"script-{number}", path.read_bytes())).chmod(0o755)
            self.cover(path, copy)


def refused_writes(logs: Path) -> Iterator[str]:
    """Explain EOVERFLOW, which an overlay returns if the run's namespace lacks a file's group."""
    for log in sorted(logs.glob("*.log")) if os.geteuid() else ():
        with log.open("rb") as lines:
            if any(b"too large for defined data type" in line for line in lines):
                yield (
                    f'{log.name} has the error "Value too large": without root, a run can change '
                    "only the files and directories of your own user and primary group; run "
                    "`chown -R $USER: DIRECTORY` on the project, or test a copy of it"
                )
                return
