"""Apply the layers of an image to one directory, as the OCI image specification describes.

Invariant: nothing is written outside that directory. Each entry's parent is resolved inside it, and
the entry itself is always created anew, so no call follows a link of the image. The image's extended
attributes are dropped, because they can grant capabilities or instruct the overlay file system.
"""

# Paths are strings here, because an image has up to millions of them and pathlib is slow.
# ruff: noqa: PTH101, PTH102, PTH106, PTH108, PTH123, PTH208, PTH211

import errno
import hashlib
import os
import shutil
import stat
import tarfile
from collections.abc import Callable
from typing import IO, Final, cast

from gong.harness.containers.images.kept_layers import KeptLayer
from gong.harness.containers.images.rooted import resolve_in
from gong.harness.containers.images.streams import (
    BLOCK_BYTES,
    BoundedHeader,
    require_within_limit,
)
from gong.harness.errors import InputError
from gong.history.files.compression import decompressed

ENTRIES_MAX: Final = 2_000_000
OWNER_ATTRIBUTE: Final = "user.gong.owner"
"""Holds `UID:GID` if this user cannot change owners. The supervisor then shows that owner."""
_DEPTH_MAX: Final = 200
"""`shutil.rmtree` is recursive, and must be able to remove what has been unpacked."""
_COPIED: Final = ("/etc/", "/var/spool/")
"""Programs such as cron refuse a file in these directories if it has a second link."""
_WHITEOUT: Final = ".wh."
_OPAQUE: Final = ".wh..wh..opq"


class _HashedStream:
    """Hashes a stream while `tarfile` reads it. It can only seek forwards."""

    def __init__(self, stream: IO[bytes], on_read: Callable[[int], None]) -> None:
        self._stream, self._on_read = stream, on_read
        self._hash = hashlib.sha256()
        self._position = 0

    def read(self, size: int) -> bytes:
        data = self._stream.read(size)
        self._hash.update(data)
        self._position += len(data)
        self._on_read(len(data))
        return data

    def tell(self) -> int:
        return self._position

    def seekable(self) -> bool:
        return True

    def seek(self, position: int) -> None:
        if position < self._position:
            raise tarfile.ReadError("its entries overlap")
        while self._position < position and self.read(min(position - self._position, BLOCK_BYTES)):
            pass

    def digest(self) -> str:
        """Read the rest, and return the digest of the whole stream."""
        while self.read(BLOCK_BYTES):
            pass
        return f"sha256:{self._hash.hexdigest()}"


class Tree:
    """A new directory to which layers are applied, from the lowest to the highest."""

    def __init__(self, root: str) -> None:
        os.mkdir(root, 0o700)
        self._root = root
        self.has_owners = _can_change_owner(root)
        self.size_bytes = 0
        """The sum of the sizes of all files, including those that a later layer removes."""
        self._read_bytes = self._entries = 0
        self._directories = {root: _implied_directory()}
        """Their modes and times are set last, because adding an entry needs one and changes the other."""
        self._parents: dict[str, str] = {}
        """The resolved paths of directories, until something is removed."""
        self._written: set[str] = set()
        """What the current layer has written, with its parents. The layer's whiteouts spare these."""
        self._devices: set[str] = set()

    def apply(self, layer: KeptLayer) -> None:
        """Add a layer that `unpack` has filled, for this tree or for another."""
        self._written.clear()
        self._parents.clear()
        for number, entry in enumerate(layer.entries()):
            self._add(entry, layer.file(number))

    def unpack(
        self, layer: IO[bytes], digest: str, kept: KeptLayer, on_progress: Callable[[], None]
    ) -> None:
        """Read a layer, which may be compressed, into `kept`, and compare it with its digest."""

        def count(size: int) -> None:
            self._read_bytes += size
            if self._read_bytes // BLOCK_BYTES != (self._read_bytes - size) // BLOCK_BYTES:
                require_within_limit(self._read_bytes)
                on_progress()

        kept.directory.mkdir(0o700)
        entries: list[tarfile.TarInfo] = []
        size_bytes = self.size_bytes
        is_empty = not layer.read(1)
        layer.seek(0)
        stream = _HashedStream(decompressed(layer), count)
        if not is_empty:
            file = cast("IO[bytes]", stream)
            with tarfile.TarFile(fileobj=file, tarinfo=BoundedHeader) as archive:
                while (entry := archive.next()) is not None:
                    _require_few(self._entries + len(entries))
                    if _has_contents(entry):
                        size_bytes += entry.size
                        require_within_limit(size_bytes)
                        self._extract(entry, archive, kept.file(len(entries)))
                    entries.append(entry)
        if stream.digest() != digest:
            raise tarfile.ReadError(f"a layer does not have its digest {digest:.19}")
        kept.write_entries(entries)

    def finish(self) -> None:
        """Give the directories their owners, modes and times."""
        for path in sorted(self._directories, reverse=True):
            self._set_status(path, self._directories[path])

    def _extract(self, entry: tarfile.TarInfo, archive: tarfile.TarFile, path: str) -> None:
        contents = archive.extractfile(entry)
        assert contents is not None
        try:
            with open(path, "xb") as file:
                shutil.copyfileobj(contents, file, BLOCK_BYTES)
            self._set_status(path, entry)
        except OSError as error:
            if error.errno is None:  # a decompressor has raised it
                raise
            raise InputError(f"cannot unpack {entry.name!r:.100}: {error.strerror}") from error

    def _add(self, entry: tarfile.TarInfo, contents: str) -> None:
        self._entries += 1
        _require_few(self._entries)
        directory, name = _split(entry.name)
        if not name:
            if entry.isdir():
                self._directories[self._root] = entry
            return
        try:
            parent = self._parent(directory)
            if name == _OPAQUE:
                self._hide(parent)
            elif not name.startswith(_WHITEOUT):
                self._create(f"{parent}/{name}", entry, contents)
            elif (hidden := name.removeprefix(_WHITEOUT)) in ("", ".", ".."):
                raise InputError(f"{entry.name!r:.100} is not a valid whiteout")
            else:
                self._hide(f"{parent}/{hidden}")
        except OSError as error:
            raise InputError(f"cannot unpack {entry.name!r:.100}: {error.strerror}") from error

    def _parent(self, directory: str) -> str:
        """Return the place of a directory, and create it if the layers have not."""
        if directory not in self._parents:
            path = self._root
            parts = resolve_in(path, directory).removeprefix(path).split("/")[1:]
            if len(parts) > _DEPTH_MAX:
                raise InputError(f"{directory!r:.60} is more than {_DEPTH_MAX} directories deep")
            for part in parts:
                path = f"{path}/{part}"
                self._written.add(path)
                if path not in self._directories:
                    self._remove(path)
                    os.mkdir(path, 0o700)
                    self._directories[path] = _implied_directory()
            self._parents[directory] = path
        return self._parents[directory]

    def _create(self, path: str, entry: tarfile.TarInfo, contents: str) -> None:
        self._written.add(path)
        if entry.isdir():
            if path not in self._directories:
                self._remove(path)
                os.mkdir(path, 0o700)
            self._directories[path] = entry
            return
        self._remove(path)
        if entry.islnk():
            directory, name = _split(entry.linkname)
            if (target := f"{resolve_in(self._root, directory)}/{name}") not in self._devices:
                os.link(target, path, follow_symlinks=False)
            return
        if entry.isdev() and not entry.isfifo():  # a container gets its devices when it starts
            self._devices.add(path)
            return
        if entry.issym():
            os.symlink(entry.linkname, path)
            self._parents.clear()  # a `..` in another link may have skipped this name
        elif entry.isfifo():
            os.mkfifo(path)
        else:
            self.size_bytes += entry.size
            require_within_limit(self.size_bytes)
            if not path.removeprefix(self._root).startswith(_COPIED):
                os.link(contents, path)
                return
            shutil.copyfile(contents, path)
        self._set_status(path, entry)

    def _hide(self, path: str) -> None:
        """Remove what the lower layers have at a path."""
        if path != self._root and path not in self._written:
            self._remove(path)
        elif path in self._directories:
            for name in os.listdir(path):
                self._hide(f"{path}/{name}")

    def _remove(self, path: str) -> None:
        self._devices.discard(path)
        if path in self._directories:
            for name in os.listdir(path):
                self._remove(f"{path}/{name}")
            os.rmdir(path)
            del self._directories[path]
        elif os.path.lexists(path):
            os.unlink(path)
        else:
            return
        self._parents.clear()

    def _set_status(self, path: str, entry: tarfile.TarInfo) -> None:
        if self.has_owners:
            os.lchown(path, entry.uid, entry.gid)
        elif not (entry.issym() or entry.isfifo()):
            _record_owner(path, entry)
        if not entry.issym():
            mode = stat.S_IMODE(entry.mode) & ~stat.S_ISUID
            if not entry.isdir():
                mode &= ~stat.S_ISGID
            if not self.has_owners:  # this user stands in for root, and must also empty the cache
                mode |= stat.S_IRWXU if entry.isdir() else stat.S_IRUSR
            os.chmod(path, mode)
        os.utime(path, (entry.mtime, entry.mtime), follow_symlinks=False)


def _require_few(entries: int) -> None:
    if entries > ENTRIES_MAX:
        raise InputError(f"the image has more than the limit of {ENTRIES_MAX:,} files")


def _has_contents(entry: tarfile.TarInfo) -> bool:
    return not (entry.isdir() or entry.islnk() or entry.issym() or entry.isdev())


def _split(name: str) -> tuple[str, str]:
    """Return the directory and the last part of an entry's name. Raises InputError."""
    path = os.path.normpath(name.lstrip("/"))
    if path.partition("/")[0] == "..":
        raise InputError(f"the path {name!r:.100} leads out of the image")
    return ("", "") if path == "." else os.path.split(path)


def _implied_directory() -> tarfile.TarInfo:
    entry = tarfile.TarInfo()
    entry.type, entry.mode = tarfile.DIRTYPE, 0o755
    return entry


def _record_owner(path: str, entry: tarfile.TarInfo) -> None:
    try:
        os.setxattr(path, OWNER_ATTRIBUTE, f"{entry.uid}:{entry.gid}".encode())
    except OSError as error:
        if error.errno != errno.ENOTSUP:  # the file then seems to belong to any process that asks
            raise


def _can_change_owner(path: str) -> bool:
    """Root may lack the capability, or live in a user namespace with a single ID."""
    if os.geteuid() != 0:
        return False
    try:
        os.chown(path, 65534, 65534)
    except OSError:
        return False
    os.chown(path, 0, 0)
    return True
