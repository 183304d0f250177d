"""Change what the processes of a run in virtual time see of the file system.

Only a process in the supervisor's mount namespace may use this, so the machine sees no change.
"""

import ctypes
import errno
import fcntl
import os
import shutil
import stat
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from gong.harness.containers.container import Copy
from gong.harness.containers.views import (
    MACHINE,
    STORAGE as STORAGE,  # noqa: PLC0414
    WRITTEN,
    View,
    mounted,
)
from gong.harness.errors import StartError
from gong.harness.virtual.supervisor import MOUNT_POINT

_READ_ONLY, _REMOUNT, _BIND, _RECURSIVE, _DETACH = 0x1, 0x20, 0x1000, 0x4000, 2
_LOCKED_FLAGS: Final = os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC
_ROOT, _TMP = Path("/"), Path("/tmp")  # noqa: S108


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
        """Keep all changes to the files of this machine in memory, wherever they are.

        The rule does not depend on `paths`, which need not exist yet. Each only gets an overlay of
        its own, because without root an overlay cannot change anything below a directory of another
        user. The further views are mounted first, and so show the files of the machine.
        """
        nearest = {next(filter(Path.is_dir, (path, *path.parents))) for path in paths}
        nearest -= {_ROOT, _TMP}
        outermost = sorted(path for path in nearest if nearest.isdisjoint(path.parents))
        views = {}
        for number, directory in enumerate(outermost):
            if directory in STORAGE.parents:
                raise StartError(f"gong cannot keep a run from writing to a volume in {directory}")
            views[directory] = View(f"shared-{number}", [Copy("/", directory)])
        self.enter_context(mounted([MACHINE, *views.values(), *further]))
        # The working directory and open files stay on the mounts on which they were opened.
        working, opened = Path.cwd(), dict(_open_files())
        self.callback(os.chdir, self._open(working))
        for top in sorted(MACHINE.root.iterdir()):
            self.cover(_ROOT / top.name, top)
        for directory, view in views.items():
            self.cover(directory, view.root)
        os.chdir(working)
        for descriptor, path in opened.items():
            _open_again(descriptor, path)
        if os.access(_ROOT, os.W_OK):  # no mount can cover the root directory itself
            self._remount_root(_READ_ONLY)
            self.callback(self._remount_root, 0)

    def _open(self, directory: Path) -> int:
        self.callback(os.close, descriptor := os.open(directory, os.O_PATH))
        return descriptor

    def _remount_root(self, flag: int) -> None:
        flags = _BIND | _REMOUNT | flag | os.statvfs(_ROOT).f_flag & _LOCKED_FLAGS
        if self._libc.mount(None, bytes(_ROOT), None, ctypes.c_ulong(flags), None) < 0:  # noqa: SIM102
            # Linux refuses while a deleted file is open for writing, as under pytest with a TMPDIR
            # of its own. That leaves only the entries directly in the root directory unprotected.
            if (error := ctypes.get_errno()) != errno.EBUSY:
                raise StartError(f"gong cannot protect the root directory: {os.strerror(error)}")

    def make_executable(self, paths: Iterable[Path]) -> None:
        """Show executable copies of these files, which may belong to another user."""
        for number, path in enumerate(filter(Path.is_file, dict.fromkeys(paths))):
            (copy := self.create(f"script-{number}", path.read_bytes())).chmod(0o755)
            self.cover(path, copy)


def _open_files() -> Iterator[tuple[int, Path]]:
    """Yield the descriptors through which this process can change files outside the run directory."""
    run = MOUNT_POINT.stat()
    for link in sorted(Path("/proc/self/fd").iterdir()):
        with suppress(OSError):  # it may be a socket or a deleted file, or may have been closed
            descriptor, path = int(link.name), link.readlink()
            if descriptor <= 2 or path.parts[0] != "/" or path.parts[1:2] in [("dev",), ("proc",)]:
                continue
            status = os.fstat(descriptor)
            is_written = fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE != os.O_RDONLY
            if (
                (stat.S_ISDIR(status.st_mode) or (stat.S_ISREG(status.st_mode) and is_written))
                and os.path.samestat(status, path.stat())
                and not any(os.path.samestat(run, each.stat()) for each in path.parents)
            ):
                yield descriptor, path


def _open_again(descriptor: int, path: Path) -> None:
    """Let a descriptor refer to the file that is now at its path. Raises StartError."""
    try:
        if not os.path.samestat(os.fstat(descriptor), path.stat()):
            flags = fcntl.fcntl(descriptor, fcntl.F_GETFL)
            new = os.open(path, flags)
            if flags & os.O_ACCMODE != os.O_RDONLY:
                os.lseek(new, os.lseek(descriptor, 0, os.SEEK_CUR), os.SEEK_SET)
            os.dup2(new, descriptor, inheritable=os.get_inheritable(descriptor))
            os.close(new)
    except OSError as error:
        raise StartError(
            f"gong cannot give the run its own view of {path}, which is open: {error.strerror}"
        ) from error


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
