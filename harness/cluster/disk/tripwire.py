"""Learn the crash points of a server from its file operations, and notice when it reaches one.

A crash point is the moment between two consecutive changes to a disk. Its signature names both,
without the numbers in their paths, so that a server has tens of crash points and not thousands.
"""

import os
import re
from collections import Counter
from collections.abc import Callable, Collection
from functools import cache, lru_cache
from pathlib import PurePosixPath
from typing import Final

from gong.harness.cluster.disk.fuse import Request
from gong.harness.cluster.disk.inodes import Inode
from gong.harness.cluster.disk.notes import printable
from gong.harness.cluster.disk.operations import SET_SIZE

IN_RECOVERY: Final = " during recovery"
BELL: Final = b"\a"
"""A disk prints this when it begins to hold its server. JSON never contains this byte."""
POINTS_MAX: Final = 2000
_NAMES_MAX: Final = 32
"""Further names in one directory are probably random or made from keys, so they count as one."""
_NUMBER: Final = re.compile(r"(?<![a-z])(?=[a-f]*\d)[\da-f]+(?![\da-z])|\d+", re.IGNORECASE)


def operations_at(point: str) -> tuple[str, str]:
    """Return the operations before and after a crash point, such as `write log` and `fsync log`."""
    previous, _, following = point.removesuffix(IN_RECOVERY).partition("` and before `")
    return previous.removeprefix("after `"), following.removesuffix("`")


def follows_metadata(point: str) -> bool:
    """Return whether the operation before a crash point changed a name or a length."""
    return not point.startswith(("after `write ", "after `fsync "))


def uneventful(points: Collection[str]) -> set[str]:
    """Return the points at which a recovery probably sees the same files as at the point before.

    They follow the sync of a file, or a change to a temporary file that is yet to be renamed, or
    they lie between two writes to one file.
    """
    previous = {
        point: point.partition("`")[2].split("`")[0].partition(" ")[::2] for point in points
    }
    files = {path for operation, path in previous.values() if operation == "write"}
    renames = [paths.split(" ") for operation, paths in previous.values() if operation == "rename"]
    temporary = {paths[0] for paths in renames} - {paths[-1] for paths in renames}
    return {
        point
        for point, (operation, path) in previous.items()
        if path in temporary
        or (operation == "fsync" and path in files)
        or point.count(f"`write {path}`") == 2
    }


class Tripwire:
    """The crash points of one disk."""

    def __init__(self) -> None:
        self.seen: Counter[str] = Counter()
        self.reached: str | None = None
        """The point at which the server is being held."""
        self._points: Collection[str] = ()
        self._is_inverted = False
        self._pattern = ""
        self.to_skip = 0
        """How many more points the server passes, whether or not they are wanted."""
        self.awaits_long_sync = False
        """Whether it also stops before a sync of several blocks, which a power cut can tear."""
        self._sees_reads = False
        """Whether there is also a point before each read that the page cache cannot serve."""
        self._previous = self._previous_read = ""
        self._is_recovering = False
        self._names: dict[str, set[str]] = {}
        self._general = lru_cache(self._generalize)

    def aim(self, points: Collection[str], *, is_inverted: bool, pattern: str = "") -> None:
        """Stop as `Disk.aim` describes. A server that is held elsewhere may go on."""
        self._points, self._is_inverted, self._pattern = frozenset(points), is_inverted, pattern
        self.awaits_long_sync = False
        if self.reached is not None and not self._wants(self.reached):
            self.reached = None

    def note_crash(self) -> None:
        """Count the following operations as a recovery."""
        self.aim((), is_inverted=False)
        self._previous, self._previous_read, self._is_recovering = "", "start", True

    def note_dropped_cache(self) -> None:
        """Count the reads from now on."""
        self._sees_reads, self._previous_read = True, "cache eviction"

    def note_recovered(self) -> None:
        """Count the following operations as normal work."""
        self._is_recovering = False

    def holds(self, request: Request, inode_of: Callable[[int], Inode]) -> bool:
        """Count a request, and return whether it must wait because a point has been reached."""
        operation = self._describe(request, inode_of)
        if operation is None or _is_from_harness(request.thread):
            return False
        if (
            request.operation == "read"
        ):  # reads have their own sequence, so other points keep their names
            previous, self._previous_read = self._previous_read, operation
        else:
            previous, self._previous = self._previous, operation
        point = f"after `{previous}` and before `{operation}`"
        if self._is_recovering:
            point += IN_RECOVERY
        if previous and not self.reached and (point in self.seen or len(self.seen) < POINTS_MAX):
            self.seen[point] += 1
            if self.to_skip:
                self.to_skip -= 1
            elif self._wants(point) or (self.awaits_long_sync and _is_long_sync(request, inode_of)):
                self.reached = point
        return self.reached is not None

    def _wants(self, point: str) -> bool:
        is_named = (point in self._points) != self._is_inverted
        return is_named and re.search(self._pattern, point) is not None

    def _describe(self, request: Request, inode_of: Callable[[int], Inode]) -> str | None:
        """Return the signature of a request, or None if there is no crash point before it."""

        def path(*names: str, node: int = request.node) -> str:
            return self._general(inode_of(node).path(*names))

        match request.operation, request.arguments:
            # A store to a mapping has already happened, and survives the death of its process.
            case "write", _ if not request.is_from_mapping:
                return f"write {path()}"
            case "read", place if self._sees_reads and inode_of(request.node).file.needs_disk(
                *place
            ):
                return f"read {path()}"
            case (("fsync" | "fallocate"), _):
                return f"{request.operation} {path()}"
            case "setattr", (given, *_) if given & SET_SIZE:
                return f"truncate {path()}"
            case ("create" | "mkdir" | "link" | "remove", (*_, name)) | ("symlink", (name, _)):
                return f"{request.operation} {path(name)}"
            case (("rename" | "rename2"), (target, *_, old, new)):
                return f"rename {path(old)} {path(new, node=target)}"
            case _:
                return None

    def _generalize(self, path: str) -> str:
        general = ""
        for name in _NUMBER.sub("#", path).split("/"):
            known = self._names.get(general, set())
            if len(known) < _NAMES_MAX and len(self._names) < POINTS_MAX:
                known.add(name)
                self._names[general] = known
            general += f"/{name}" if name in known else f"/*{PurePosixPath(name).suffix}"
        return printable(general[1:])


def _is_long_sync(request: Request, inode_of: Callable[[int], Inode]) -> bool:
    contents = inode_of(request.node).contents if request.operation == "fsync" else None
    return contents is not None and len(contents.pages) > 1


@cache
def harness_session() -> int:
    """Return gong's session. The process that gong has started must be the first to call this."""
    return os.getsid(os.getppid())


def _is_from_harness(thread: int) -> bool:
    """Return whether a thread is gong's or an adapter's. Each server has a session of its own."""
    try:
        return bool(thread) and os.getsid(thread) == harness_session()
    except ProcessLookupError:
        return False
