"""A program that mounts the views which its standard input describes; see `views`.

An overlay shows one file system of each layer, so a view has a further overlay for each mount and
each layer further down. Without root, Linux refuses an overlay that would uncover a mount point.
Such a directory is rebuilt instead, with a view of each entry.

An overlay keeps the rights of its creator, which must include CAP_DAC_OVERRIDE. The programs of a
run lack that right, because they could then write to the user's read-only files. A child therefore
builds the views in namespaces of its own, and hands them back to be attached.
"""

import ctypes
import json
import os
import re
import socket
import stat
import sys
from contextlib import ExitStack, suppress
from pathlib import Path

# Older C libraries have no functions for these calls, whose numbers x86-64 and aarch64 share.
_OPEN_TREE, _MOVE_MOUNT = 428, 429
_NEW_USER, _NEW_MOUNTS = 0x10000000, 0x20000
_AT_FDCWD, _FROM_DESCRIPTOR, _CLONE_RECURSIVELY = -100, 0x4, 0x8001
_READ_ONLY, _REMOUNT, _BIND, _RECURSIVE, _PRIVATE = 0x1, 0x20, 0x1000, 0x4000, 0x40000
_LOCKED_FLAGS = os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC

_ROOT = Path("/")
_OF_THE_RUNNING_SYSTEM = ("dev", "proc", "run", "sys", "tmp")
"""A view of the whole machine lacks the contents of these directories."""
_LEFT_OUT = re.compile(r"(autofs|binfmt_misc|nsfs|proc|sysfs|rpc_pipefs) |fuse(\.\w+)? gong ")
"""The types and sources of mounts without files of the user, some of which may hang."""
_COPIED_BYTES_MAX = 64 << 20
"""A larger file in a directory that is rebuilt is read-only. It may be a swap file."""

_libc = ctypes.CDLL(None, use_errno=True)


def _call(function: str, *arguments: int | str | Path) -> int:
    words = (ctypes.c_long(a) if isinstance(a, int) else os.fsencode(a) for a in arguments)
    if (result := _libc[function](*words)) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return int(result)


def _mount_points() -> dict[Path, bool]:
    """Return each mount point, and whether a view shows its file system."""
    points = {}
    for line in Path("/proc/self/mountinfo").read_bytes().splitlines():
        name = re.sub(rb"\\([0-7]{3})", lambda code: bytes([int(code[1], 8)]), line.split()[4])
        points[Path(os.fsdecode(name))] = not _LEFT_OUT.match(os.fsdecode(line.split(b" - ")[1]))
    return points


class _Builder:
    """Builds one view. Paths in the view are absolute, as a container would see them."""

    def __init__(
        self, mounts: dict[Path, bool], *, root: str, work: str, layers: list[list[str]]
    ) -> None:
        self._mounts, self._root, self._work = mounts, Path(root), Path(work)
        self._layers = [(Path(target), Path(source).resolve()) for target, source in layers]

    def build(self) -> int:
        """Return a descriptor for a detached copy of the view's mounts."""
        self._root.mkdir(parents=True, exist_ok=True)
        self._show(_ROOT)
        return _call("syscall", _OPEN_TREE, _AT_FDCWD, self._root, _CLONE_RECURSIVELY)

    def _sources(self, path: Path) -> dict[Path, os.stat_result]:
        """Return the file of this machine that a path stands for, or the directories to merge."""
        found = {}
        for target, layer in self._layers:
            if not path.is_relative_to(target):
                continue
            source = layer / path.relative_to(target)
            is_hidden = layer == _ROOT != source and source.parts[1] in _OF_THE_RUNNING_SYSTEM
            if not is_hidden and self._mounts.get(source, True):
                with suppress(OSError):  # most layers lack it, and the user may lack the right
                    found[source] = source.lstat()
        first = dict([*found.items()][:1])
        directories = {s: status for s, status in found.items() if stat.S_ISDIR(status.st_mode)}
        return directories if first.keys() <= directories.keys() else first

    def _show(self, path: Path) -> None:
        if not (found := self._sources(path)):
            return
        place, (source, status) = self._root / path.relative_to(_ROOT), next(iter(found.items()))
        if stat.S_ISDIR(status.st_mode):
            place.mkdir(exist_ok=True)
            self._show_directory(path, place, [*found])
        elif stat.S_ISLNK(status.st_mode) and not os.path.lexists(place):
            place.symlink_to(source.readlink())
        elif stat.S_ISREG(status.st_mode) and os.access(source, os.R_OK):
            if status.st_size > _COPIED_BYTES_MAX:
                place.touch()
                _bind_read_only(source, place)
            elif not os.path.lexists(place):  # otherwise it is migrated data, or in an overlay
                place.write_bytes(source.read_bytes())
                _copy_status(source, place)
            elif source in self._mounts:
                _bind_read_only(source, place)

    def _show_directory(self, path: Path, place: Path, sources: list[Path]) -> None:
        below = [target for target, _ in self._layers if path in target.parents]
        for source in sources:
            below += (path / p.relative_to(source) for p in self._mounts if source in p.parents)
        if _ROOT in sources:
            self._rebuild(path, place, sources)
            return
        try:
            self._overlay(path, place, sources)
        except OSError as error:
            if below or len(sources) > 1:  # layers may also be refused because they overlap
                self._rebuild(path, place, sources)
            elif any(sources[0] == layer for _, layer in self._layers):
                raise OSError(error.errno, error.strerror, str(sources[0])) from error
            else:  # overlays do not support every file system
                _bind_read_only(sources[0], place)
        else:
            for each in sorted({each for each in below if {*below}.isdisjoint(each.parents)}):
                with suppress(PermissionError, FileNotFoundError):  # the user cannot reach it
                    self._show(each)

    def _overlay(self, path: Path, place: Path, sources: list[Path]) -> None:
        name = str(path).replace("%", "%%").replace("/", "%")
        upper, work = self._root.with_name("changes") / name, self._work / name
        work.mkdir(parents=True)
        if not upper.exists():
            upper.mkdir(parents=True)
            _copy_status(sources[0], upper)
        with ExitStack() as closing:

            def name_of(directory: Path) -> str:
                """Return a name without the separators of the options."""
                closing.callback(os.close, descriptor := os.open(directory, os.O_PATH))
                return f"/proc/self/fd/{descriptor}"

            lower = ":".join(map(name_of, sources))
            options = f"lowerdir={lower},upperdir={name_of(upper)},workdir={name_of(work)},xino=on"
            if os.geteuid():
                options += ",userxattr"
            _call("mount", "overlay", place, "overlay", 0, options)

    def _rebuild(self, path: Path, place: Path, sources: list[Path]) -> None:
        names = set[str]()
        for source in sources:
            with suppress(PermissionError):
                names.update(entry.name for entry in source.iterdir())
        for name in sorted(names):
            self._show(path / name)
        _copy_status(sources[0], place)


def _copy_status(source: Path, target: Path) -> None:
    status = source.stat()
    if os.geteuid() == 0:
        with suppress(OSError):  # root in a user namespace may lack the IDs
            os.chown(target, status.st_uid, status.st_gid)
    with suppress(OSError):  # only the images of an ordinary user have this
        os.setxattr(target, "user.gong.owner", os.getxattr(source, "user.gong.owner"))
    target.chmod(status.st_mode & 0o1777)
    os.utime(target, ns=(status.st_mtime_ns, status.st_mtime_ns))


def _bind_read_only(source: Path, place: Path) -> None:
    locked = os.statvfs(source).f_flag & _LOCKED_FLAGS
    _call("mount", source, place, "", _BIND, "")
    _call("mount", "", place, "", _BIND | _REMOUNT | _READ_ONLY | locked, "")


def _create_namespaces() -> None:
    user, group = os.geteuid(), os.getegid()
    _call("unshare", _NEW_USER | _NEW_MOUNTS if user else _NEW_MOUNTS)
    if user:
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
        Path("/proc/self/gid_map").write_text(f"{group} {group} 1")
    _call("mount", "", _ROOT, "", _RECURSIVE | _PRIVATE, "")


def _main() -> None:
    orders, (receiver, sender) = json.load(sys.stdin), socket.socketpair()
    if os.fork() == 0:
        _create_namespaces()
        mounts = _mount_points()
        socket.send_fds(sender, [b"."], [_Builder(mounts, **order).build() for order in orders])
    elif os.wait()[1]:
        sys.exit(1)  # the child has printed its error
    else:
        trees = socket.recv_fds(receiver, 1, len(orders))[1]
        for order, tree in zip(orders, trees, strict=True):
            _call("syscall", _MOVE_MOUNT, tree, "", _AT_FDCWD, order["root"], _FROM_DESCRIPTOR)


if __name__ == "__main__":
    try:
        _main()
    except OSError as error:
        sys.exit(f"{error.filename or 'its files'}: {error.strerror}")
