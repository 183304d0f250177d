"""Change what the processes of a run in virtual time see of the file system.

Only a process in the supervisor's mount namespace may use this, so the machine sees no change.
"""

import ctypes
import os
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from gong.harness.errors import StartError
from gong.harness.virtual.supervisor import MOUNT_POINT

STORAGE: Final = MOUNT_POINT.with_name("gong-files")
WRITTEN: Final = STORAGE / "written"
"""Holds the volumes, and all changes to protected directories."""
_BIND, _RECURSIVE, _DETACH = 0x1000, 0x4000, 2
_SECRETS: Final = Path("/run/secrets")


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
        self._mount(replacement, path, "", _BIND | _RECURSIVE)

    def protect(self, paths: Iterable[Path]) -> None:
        """Keep all changes at these paths in memory. A path need not exist yet."""
        nearest = {next(filter(Path.is_dir, (path, *path.parents))) for path in paths}
        outermost = sorted(path for path in nearest if nearest.isdisjoint(path.parents))
        for number, directory in enumerate(outermost):
            if directory in STORAGE.parents:
                raise StartError(f"gong cannot keep a run from writing to a volume in {directory}")
            upper, work = WRITTEN / f"layer-{number}", STORAGE / f"work-{number}"
            upper.mkdir(exist_ok=True)
            work.mkdir()
            if os.geteuid():
                self._overlay_without_root(directory, upper, work)
                continue
            lower = os.open(directory, os.O_PATH)  # its name may contain the options' separators
            self.callback(os.close, lower)
            layers = f"lowerdir=/proc/self/fd/{lower},upperdir={upper},workdir={work}"
            self._mount("overlay", directory, "overlay", 0, layers)

    def make_executable(self, paths: Iterable[Path]) -> None:
        """Show executable copies of these files, which may belong to another user."""
        for number, path in enumerate(filter(Path.is_file, dict.fromkeys(paths))):
            (copy := self.create(f"script-{number}", path.read_bytes())).chmod(0o755)
            self.cover(path, copy)

    def add_secrets(self, secrets: Mapping[str, bytes]) -> None:
        """Provide the files of `/run/secrets`, where programs often expect them."""
        (run := STORAGE / "run").mkdir()
        self._mount("tmpfs", run, "tmpfs", 0, "mode=755")
        (run / _SECRETS.name).mkdir()
        for name, contents in secrets.items():
            (run / _SECRETS.name / name).write_bytes(contents)
        for entry in sorted({*_SECRETS.parent.iterdir()} - {_SECRETS}):
            if entry.is_symlink():
                (run / entry.name).symlink_to(entry.readlink())
            elif entry.is_dir():
                (run / entry.name).mkdir()
                self.cover(run / entry.name, entry)
        self.cover(_SECRETS.parent, run)

    def _overlay_without_root(self, directory: Path, upper: Path, work: Path) -> None:
        program = Path(__file__).with_name("overlay_program.py")
        command = (sys.executable, "-ISB", program, directory, upper, work)
        done = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603
        if done.returncode:
            why = done.stderr.strip()
            raise StartError(f"gong cannot give the run its own view of {directory}: {why}")
        self.callback(self._libc.umount2, bytes(directory), _DETACH)

    def _mount(
        self, source: Path | str, target: Path, kind: str, flags: int, options: str = ""
    ) -> None:
        names = map(os.fsencode, (source, target, kind))
        if self._libc.mount(*names, ctypes.c_ulong(flags), options.encode()):
            why = os.strerror(ctypes.get_errno())
            raise StartError(f"gong cannot give the run its own view of {target}: {why}")
        self.callback(self._libc.umount2, bytes(target), _DETACH)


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
