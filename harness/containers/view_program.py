"""A program that mounts the views which its standard input describes; see `views`.

An overlay shows one file system of each layer, so a view has a further overlay for each mount and
each layer further down. Without root, Linux refuses an overlay that would uncover a mount point.
Such a directory is rebuilt instead, with a view of each entry.

An overlay keeps the rights of its creator, which must include CAP_DAC_OVERRIDE. The programs of a
run lack that right, because they could then write to the user's read-only files. A child therefore
builds the views in namespaces of its own, and hands them back to be attached.

A view without layers shows each directory of the machine that can hold a user's files.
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
_AT_FDCWD, _FROM_DESCRIPTOR, _CLONE_RECURSIVELY = -100, 0x4, 0x8001
_READ_ONLY, _REMOUNT, _BIND, _MOVE = 0x1, 0x20, 0x1000, 0x2000
_RECURSIVE, _PRIVATE = 0x4000, 0x40000
_LOCKED_FLAGS = os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC

_ROOT, _RUN, _TMP = Path("/"), Path("/run"), Path("/tmp")  # noqa: S108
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
    points, automatic = {}, []
    for line in Path("/proc/self/mountinfo").read_bytes().splitlines():
        name = re.sub(rb"\\([0-7]{3})", lambda code: bytes([int(code[1], 8)]), line.split()[4])
        point, kind = Path(os.fsdecode(name)), os.fsdecode(line.split(b" - ")[1])
        points[point] = not _LEFT_OUT.match(kind)
        if kind.startswith("autofs "):
            automatic.append(point)
    # Home directories are often mounted on demand, in a directory that belongs to autofs.
    return points | {each: True for each in automatic if any(each in p.parents for p in points)}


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
        self._show_all()
        return _call("syscall", _OPEN_TREE, _AT_FDCWD, self._root, _CLONE_RECURSIVELY)

    def _show_all(self) -> None:
        self._show(_ROOT)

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
            else:  # overlays do not support every file system
                self._show_without_overlay(sources[0], place, error)
        else:
            for each in sorted({each for each in below if {*below}.isdisjoint(each.parents)}):
                with suppress(PermissionError, FileNotFoundError):  # the user cannot reach it
                    self._show(each)

    def _show_without_overlay(self, source: Path, place: Path, error: OSError) -> None:
        if any(source == layer for _, layer in self._layers):
            raise OSError(error.errno, error.strerror, str(source)) from error
        _bind_read_only(source, place)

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


class _MachineBuilder(_Builder):
    """Builds the view without layers. What cannot have an overlay is read-only in it."""

    def __init__(self, mounts: dict[Path, bool], *, root: str, work: str) -> None:
        # Without root, an overlay cannot change anything below a directory of another user.
        own = [Path("/var/tmp").resolve(), Path(os.getenv("HOME", "/")).resolve()]  # noqa: S108
        own = [
            each for each in own if each.parts[2:] and each.parts[1] not in _OF_THE_RUNNING_SYSTEM
        ]
        layers = [[str(each)] * 2 for each in (*own, _ROOT)]
        layers.append([str(_TMP), str(Path(work, "tmp"))])
        super().__init__(mounts, root=root, work=work, layers=layers)

    def _show_all(self) -> None:
        for path in sorted(_ROOT.iterdir()):
            if path == _RUN:  # its sockets would not work through an overlay
                self._show_read_only(path)
            elif not self._mounts.get(path, True):  # it stays empty, as it would further down
                if path.name not in _OF_THE_RUNNING_SYSTEM:
                    (self._root / path.name).mkdir(exist_ok=True)
            elif os.path.isdir(path) and not path.is_symlink():  # noqa: PTH112 - it never raises
                self._show(path)

    def _show_without_overlay(self, source: Path, place: Path, error: OSError) -> None:
        _bind_read_only(source, place)

    def _show_read_only(self, path: Path) -> None:
        (place := self._root / path.name).mkdir(exist_ok=True)
        _call("mount", path, place, "", _BIND | _RECURSIVE, "")
        _make_read_only(place)
        for point in (p for p, is_shown in self._mounts.items() if is_shown and path in p.parents):
            with suppress(OSError):  # the user cannot reach it
                _make_read_only(place / point.relative_to(path))


def _mount_tmp_of_machine(work: Path) -> None:
    """Mount the directory that the run's own /tmp hides as `work/tmp`."""
    for name in ("own", "tmp"):
        (work / name).mkdir(parents=True)
    _call("mount", _TMP, work / "own", "", _MOVE, "")
    _call("mount", _TMP, work / "tmp", "", _BIND | _RECURSIVE, "")
    _call("mount", work / "own", _TMP, "", _MOVE, "")


def _show_own_tmp(place: Path) -> None:
    """Put the run's own /tmp over the view of the machine's, which supplies the shared entries."""
    view = Path(f"/proc/self/fd/{os.open(place, os.O_PATH)}")
    shared = sorted(point.name for point in _mount_points() if point.parent == _TMP)
    _call("mount", _TMP, place, "", _BIND, "")
    for name in shared:
        with suppress(OSError):  # another process has removed it, so its placeholder remains
            _call("mount", view / name, place / name, "", _BIND | _RECURSIVE, "")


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
    _call("mount", source, place, "", _BIND, "")
    _make_read_only(place)


def _make_read_only(place: Path) -> None:
    locked = os.statvfs(place).f_flag & _LOCKED_FLAGS
    _call("mount", "", place, "", _BIND | _REMOUNT | _READ_ONLY | locked, "")


def _create_user_namespace() -> None:
    if user := os.geteuid():
        group = os.getegid()
        os.unshare(os.CLONE_NEWUSER | os.CLONE_NEWNS)
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
        Path("/proc/self/gid_map").write_text(f"{group} {group} 1")


def _main() -> None:
    orders, (receiver, sender) = json.load(sys.stdin), socket.socketpair()
    of_machine = [order for order in orders if "layers" not in order]
    if os.fork() == 0:
        os.unshare(os.CLONE_NEWNS)
        _call("mount", "", _ROOT, "", _RECURSIVE | _PRIVATE, "")
        for order in of_machine:
            _mount_tmp_of_machine(Path(order["work"]))
        _create_user_namespace()  # from now on, no mount can be moved
        mounts = _mount_points()
        builders = ((_Builder if "layers" in o else _MachineBuilder)(mounts, **o) for o in orders)
        socket.send_fds(sender, [b"."], [builder.build() for builder in builders])
    elif os.wait()[1]:
        sys.exit(1)  # the child has printed its error
    else:
        trees = socket.recv_fds(receiver, 1, len(orders))[1]
        for order, tree in zip(orders, trees, strict=True):
            _call("syscall", _MOVE_MOUNT, tree, "", _AT_FDCWD, order["root"], _FROM_DESCRIPTOR)
        for order in of_machine:
            _show_own_tmp(Path(order["root"], _TMP.name))


if __name__ == "__main__":
    try:
        _main()
    except OSError as error:
        sys.exit(f"{error.filename or 'its files'}: {error.strerror}")
