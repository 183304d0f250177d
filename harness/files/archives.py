"""Tar files whose bytes depend only on names, contents, permissions and owners.

Unlike `tarfile`'s own methods, these functions make few system calls, which are costly in virtual time.
"""

import errno
import mmap
import os
import stat
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO, Final, NamedTuple, cast

_TYPES: Final = {
    stat.S_IFDIR: tarfile.DIRTYPE,
    stat.S_IFREG: tarfile.REGTYPE,
    stat.S_IFLNK: tarfile.SYMTYPE,
}
_MODES: Final = {kind: mode for mode, kind in _TYPES.items()}
_BLOCK_BYTES: Final = 1 << 20
ROOT: Final = "."


class Member(NamedTuple):
    """A file, a directory or a symbolic link in an archive."""

    path: str
    mode: int
    """The type and the permissions."""
    owner: int
    group: int
    data: bytes
    target: str


def pack(directory: Path, archive: Path) -> None:
    """Store a directory, whose own path is `ROOT`. Hard links become copies. Raises OSError."""
    with (
        archive.open("wb", _BLOCK_BYTES) as output,
        tarfile.TarFile(fileobj=output, mode="w", copybufsize=_BLOCK_BYTES) as tar,
    ):
        # A plain directory is left out, so that the one for the copy keeps its own mode.
        status = directory.lstat()
        is_plain = (stat.S_IMODE(status.st_mode), status.st_uid) == (0o755, os.geteuid())
        waiting = sorted(directory.iterdir()) if is_plain else [directory]
        for path in waiting:  # the list grows by the entries of each directory
            status, header = path.lstat(), tarfile.TarInfo(str(path.relative_to(directory)))
            if (kind := _TYPES.get(stat.S_IFMT(status.st_mode))) is None:
                raise OSError(errno.EINVAL, "expected a file, a directory or a link", header.name)
            header.type, header.mode = kind, stat.S_IMODE(status.st_mode)
            header.uid, header.gid = status.st_uid, status.st_gid
            if header.isfile():
                header.size = status.st_size
                with path.open("rb") as file:
                    tar.addfile(header, file)
                continue
            if header.issym():
                header.linkname = str(path.readlink())
            else:
                waiting += sorted(path.iterdir())
            tar.addfile(header)


def members_of(archive: Path) -> Iterator[Member]:
    """Yield what `pack` has stored, each directory before its entries."""
    with archive.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as whole:
        for each in tarfile.TarFile(fileobj=cast("BinaryIO", whole)):
            mode = _MODES[each.type] | each.mode
            data = whole[each.offset_data : each.offset_data + each.size]
            yield Member(each.name, mode, each.uid, each.gid, data, each.linkname)


def unpack(archive: Path, directory: Path) -> None:
    """Create what `pack` has stored in an empty directory. Raises OSError."""
    modes: dict[Path, int] = {}
    is_root = os.geteuid() == 0
    for member in members_of(archive):
        path = directory / member.path
        if stat.S_ISLNK(member.mode):
            path.symlink_to(member.target)
        elif stat.S_ISDIR(member.mode):
            path.mkdir(0o700, exist_ok=member.path == ROOT)
            modes[path] = member.mode
        else:
            _create_private_file(path, member.data)
            if stat.S_IMODE(member.mode) != stat.S_IRUSR | stat.S_IWUSR:
                modes[path] = member.mode
        if is_root and (member.owner or member.group):
            os.lchown(path, member.owner, member.group)
    for path, mode in reversed(modes.items()):  # a directory may be read-only
        path.chmod(stat.S_IMODE(mode))


def _create_private_file(path: Path, data: bytes) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        while data:
            data = data[os.write(descriptor, data) :]
    finally:
        os.close(descriptor)
