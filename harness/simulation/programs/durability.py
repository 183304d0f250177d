"""A simulated disk: synced data survives a crash, and the seed decides what happens to the rest.

    file = durable image + the operations since, in order        a reader sees both
                               append   append   truncate
                                 │        │         │
    sync() makes them durable    │        │         │
    crash() decides for each:  kept     torn      lost           a torn write keeps any subset of
                                                                 its sectors, and maybe its length

Every operation takes one random draw when it is issued, and its fate in a crash depends only on
that draw, not on other crashes or files. A later write may therefore survive while an earlier one
is lost, in the same file or in another. The resulting gap reads as zeros. This matches real file
systems, which guarantee nothing before `sync()`.

    names = durable directory + the entries since, in order      created, renamed, removed

In a crash, each directory change is kept or lost independently of the other changes and of the
contents of the files. For example, a new file may have its new name while an older file still
exists. `sync_directory()` makes all entries of one directory durable.

A failed sync loses its operations permanently, although a reader still sees them until the next
crash. Linux marks the pages as clean after the failure, so a second sync has nothing to do and
reports success. See Rebello et al., "Can applications recover from fsync failures?" (ATC 2020).
"""

import errno
import os
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from gong.harness.cluster.disk.sectors import pieces
from gong.harness.simulation.programs.draws import MILLION, Stream
from gong.node.errors import StorageError


@dataclass(frozen=True, slots=True)
class _Write:
    draw: int
    offset: int
    data: bytes
    vouched: int
    """The durable length when this write was issued. Finding the write proves that length durable.
    """


@dataclass(frozen=True, slots=True)
class _Truncate:
    draw: int
    length: int


@dataclass(slots=True)
class _Contents:
    """The contents of one file, independent of its name and of open handles."""

    durable: bytearray = field(default_factory=bytearray)
    visible: bytearray = field(default_factory=bytearray)
    pending: list[_Write | _Truncate] = field(default_factory=list)
    synced_length: int = 0
    """The length at the last sync that succeeded."""
    vouched: int = 0
    """The bytes up to this offset were durable before another durable write was issued."""
    flipped: dict[tuple[int, int], None] = field(default_factory=dict)
    """The corrupted bits, as (byte offset, bit)."""
    opened_in_life: int = -1


@dataclass(frozen=True, slots=True)
class _Entry:
    """A directory change: `path` now names `contents` (None removes it), and `before` is gone."""

    draw: int
    path: Path
    contents: _Contents | None
    before: Path | None = None

    def apply(self, names: dict[Path, _Contents]) -> None:
        """Apply the change to `names`."""
        if self.before is not None:
            names.pop(self.before, None)
        if self.contents is None:
            names.pop(self.path, None)
        else:
            names[self.path] = self.contents


class SimulatedDisk:
    """Implements `gong.node.runtime.persistence.disk.Disk` for one replica."""

    def __init__(self, draws: Stream) -> None:
        self.effects: Final[Counter[str]] = Counter()
        """How often each fault took effect: "lost-write", "torn-write", "survived-write",
        "lost-name", "sync-stall", and each kind of damage under its own name.
        """
        self.sync_count = 0
        """The number of successful file syncs."""
        self._salts = Stream(draws.bits())
        self._operations = Stream(draws.bits())
        self._directories: dict[Path, bool] = {Path("/"): True}
        """For each directory, whether its name and the names of all its parents are durable."""
        self._directory_draws = Stream(draws.bits())
        self._files: dict[Path, _Contents] = {}
        self._durable_names: dict[Path, _Contents] = {}
        self._entries: list[_Entry] = []
        """Directory changes that are not yet durable."""
        self._life = 0
        self._next_sync_fails = False
        self._next_read_fails = False
        self.is_full = False
        """Whether other programs have used all space except what a journal has reserved."""
        self.kept: int | None = None
        """How many more bytes journals can write while the disk is full. None means no limit."""

    # The `Disk` interface.

    def open(self, path: Path) -> SimulatedFile:
        """Open or create `path` in an existing directory. Raise `StorageError` if it is open."""
        contents = self._files.get(path)
        if contents is None:
            if path.parent not in self._directories:
                raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(path))
            contents = _Contents()
            self._change(_Entry(self._operations.bits(), path, contents))
        if contents.opened_in_life == self._life:
            raise StorageError(f"{path}: in use")
        contents.opened_in_life = self._life
        return SimulatedFile(self, contents, self._life, keeps_room=path.name.startswith("journal"))

    def make_directory(self, path: Path) -> None:
        """Create `path` and any missing parents, and make them all durable."""
        self.begin_directory(path)
        for directory in (path, *path.parents):
            self._directories[directory] = True

    def sync_directory(self, path: Path) -> None:
        """Make the names in the directory `path` durable."""
        for entry in self._entries:
            if entry.path.parent == path:
                entry.apply(self._durable_names)
                if entry.before is not None and entry.contents is not None:
                    # Finding a file under its new name proves that all of its contents were durable
                    # before the rename.
                    entry.contents.vouched = entry.contents.synced_length
        self._entries = [entry for entry in self._entries if entry.path.parent != path]
        for name in self._directories:
            if name.parent == path:
                self._directories[name] = True

    def rename(self, path: Path, to: Path) -> None:
        """Rename a file within its directory."""
        assert path.parent == to.parent, f"cannot rename {path} to {to}: the directories differ"
        self._change(_Entry(self._operations.bits(), to, self._files[path], before=path))

    def remove(self, path: Path) -> None:
        """Remove a file."""
        if path not in self._files:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(path))
        self._change(_Entry(self._operations.bits(), path, None))

    def names(self, path: Path) -> list[str]:
        """Return the sorted file names in a directory, or an empty list if it does not exist."""
        return sorted(name.name for name in self._files if name.parent == path)

    def salt(self) -> bytes:
        """Return eight random bytes, which differ for each call and each disk."""
        return self._salts.bits().to_bytes(8, "big")

    def begin_directory(self, path: Path) -> None:
        """Create `path` and any missing parents, without making them durable."""
        assert path.is_absolute(), (
            f"the path must be absolute, because a simulated disk has no working directory: {path}"
        )
        for directory in (path, *path.parents):
            if directory in self._files:
                raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), str(directory))
        for directory in (*reversed(path.parents), path):
            self._directories.setdefault(directory, False)

    # Faults.

    def crash(self, *, tear: int = 0, survive: int = 0) -> None:
        """Simulate a power failure: invalidate open files, and decide the fate of unsynced writes.

        `survive` and `tear` are the probabilities, in parts per million, that an operation is kept
        or torn. Otherwise it is lost. The name of a new file is written separately from its bytes,
        so it counts as half of a torn write.
        """
        self._life += 1
        lost = self._lose_directories(survive)
        for entry in self._entries:
            if Stream(entry.draw).chance(max(survive, tear // 2)):
                entry.apply(self._durable_names)
            else:
                self.effects["lost-name"] += 1
        self._entries.clear()
        for path in [p for p in self._durable_names if not lost.isdisjoint(p.parents)]:
            del self._durable_names[path]
            self.effects["lost-name"] += 1
        self._files = dict(self._durable_names)
        for contents in self._files.values():
            for operation in contents.pending:
                self._decide(contents, operation, tear, survive)
            contents.pending.clear()
            contents.visible[:] = contents.durable

    def wipe(self) -> None:
        """Replace the disk with an empty one, and invalidate open files as `crash` does."""
        self._life += 1
        self._files.clear()
        self._durable_names.clear()
        self._entries.clear()
        self._directories = {Path("/"): True}
        self._next_sync_fails = self._next_read_fails = False

    def image(self) -> dict[Path, bytes]:
        """Return a copy of all files as a reader sees them. No program should be writing."""
        return {path: bytes(contents.visible) for path, contents in self._files.items()}

    def put_back(self, image: dict[Path, bytes]) -> None:
        """Wipe the disk and restore an earlier `image` of it."""
        self.wipe()
        for path, data in image.items():
            contents = _Contents(bytearray(data), bytearray(data), synced_length=len(data))
            self._files[path] = self._durable_names[path] = contents
            self._directories.update(dict.fromkeys(path.parents, True))

    def empty(self, name: str) -> None:
        """Empty every file called `name`, and invalidate all open files."""
        self._life += 1
        for path, contents in self._files.items():
            if path.name == name:
                self._files[path] = self._durable_names[path] = _Contents()
                del contents

    def fail_next_sync(self) -> None:
        """Make the next file sync raise EIO and lose the writes that it should have persisted."""
        self._next_sync_fails = True

    def fail_next_read(self) -> None:
        """Make the next read raise EIO, without losing any data."""
        self._next_read_fails = True

    def flip_bit(self, draws: Stream) -> tuple[Path, int] | None:
        """Flip one durable bit and return its file and offset, or None if no bit is eligible.

        A bit is eligible only if a later durable write proves that it was durable. No journal can
        distinguish damage to the last synced write from a torn write: see
        `gong.node.runtime.persistence.journal`.
        """
        files = [(path, contents) for path, contents in self._files.items() if contents.vouched]
        place, bit = draws.below(sum(c.vouched for _, c in files) or 1), draws.below(8)
        for path, contents in files:
            if place < contents.vouched:
                self._flip(contents, place, bit)
                return path, place
            place -= contents.vouched
        return None

    # Inspection by tests and simulators.

    @property
    def is_damaged(self) -> bool:
        """Whether a durable bit is corrupted, in which case a replica must refuse to start."""
        return any(contents.flipped for contents in self._files.values())

    @property
    def longest_unsynced(self) -> int:
        """The length in bytes of the longest unsynced write."""
        return max(
            (len(o.data) for c in self._files.values() for o in c.pending if isinstance(o, _Write)),
            default=0,
        )

    def contents(self, path: Path) -> bytes:
        """Return the file as a reader sees it now."""
        return bytes(self._files[path].visible)

    def durable(self, path: Path) -> bytes:
        """Return the file as it would be if all unsynced operations were lost."""
        return bytes(self._files[path].durable)

    def vouched(self, path: Path) -> int:
        """Return the offset up to which corruption cannot be mistaken for a torn write."""
        return self._files[path].vouched

    def _change(self, entry: _Entry) -> None:
        entry.apply(self._files)
        self._entries.append(entry)

    # Called by `SimulatedFile`.

    def draw(self) -> int:
        """Return the random draw for a new operation."""
        return self._operations.bits()

    def is_alive(self, life: int) -> bool:
        """Whether a file that was opened in `life` was opened since the last crash."""
        return life == self._life

    def check_read(self) -> None:
        """Raise EIO if a read failure has been injected."""
        if self._next_read_fails:
            self._next_read_fails = False
            self.effects["fail-read"] += 1
            raise _io_error()

    def sync_file(self, contents: _Contents) -> None:
        """Make the pending operations durable, or lose them and raise."""
        pending, contents.pending = contents.pending, []
        if self._next_sync_fails:
            self._next_sync_fails = False
            self.effects["fail-fsync"] += 1
            raise _io_error()
        for operation in pending:
            _apply(contents.durable, operation)
            if isinstance(operation, _Write):
                contents.vouched = max(contents.vouched, operation.vouched)
            else:
                contents.vouched = min(contents.vouched, operation.length)
        contents.synced_length = len(contents.durable)
        self.sync_count += 1

    def _lose_directories(self, survive: int) -> set[Path]:
        """Drop the directories whose names do not survive the crash, and return them."""
        lost: set[Path] = set()
        for directory, is_durable in list(self._directories.items()):
            if directory.parent in lost or not (
                is_durable or self._directory_draws.chance(survive)
            ):
                lost.add(directory)
                del self._directories[directory]
                self.effects["lost-name"] += 1
            else:
                self._directories[directory] = True
        return lost

    def _decide(
        self, contents: _Contents, operation: _Write | _Truncate, tear: int, survive: int
    ) -> None:
        draws = Stream(operation.draw)
        fate = draws.below(MILLION)
        if fate < survive:
            _apply(contents.durable, operation)
            self.effects["survived-write"] += 1
        elif fate < survive + tear and isinstance(operation, _Write):
            sectors = _sectors(operation)
            there = [sector for sector in sectors if draws.chance(MILLION // 2)]
            for sector in there:
                _apply(contents.durable, sector)
            # The length is stored separately from the bytes, and missing bytes read as zeros.
            missing = operation.offset + len(operation.data) - len(contents.durable)
            if missing > 0 and draws.chance(MILLION // 2):
                contents.durable += bytes(missing)
                self.effects["torn-write"] += 1
                return
            whole = {0: "lost-write", len(sectors): "survived-write"}
            self.effects[whole.get(len(there), "torn-write")] += 1
        else:
            self.effects["lost-write"] += 1

    def _flip(self, contents: _Contents, place: int, bit: int) -> None:
        for image in (contents.durable, contents.visible):
            if place < len(image):
                image[place] ^= 1 << bit
        if (place, bit) in contents.flipped:
            del contents.flipped[place, bit]
        else:
            contents.flipped[place, bit] = None


class SimulatedFile:
    """An open file. After a crash, its methods raise EBADF.

    It implements `gong.node.runtime.persistence.disk.DiskFile`.
    """

    def __init__(
        self, disk: SimulatedDisk, contents: _Contents, life: int, *, keeps_room: bool = False
    ) -> None:
        self._keeps_room = keeps_room
        self.is_short = False
        """See `gong.node.runtime.persistence.disk.KeepsRoom`."""
        self._disk = disk
        self._contents = contents
        self._life = life
        self._is_closed = False

    def read(self) -> bytes:
        """Return the whole file, including data that is not durable."""
        self._check()
        self._disk.check_read()
        if self._contents.flipped:
            self._disk.effects["flip-bit"] += 1
        return bytes(self._contents.visible)

    def view(self) -> bytes:
        """Return a copy of the whole file."""
        return self.read()

    def append(self, data: bytes) -> None:
        """Write `data` at the end."""
        self._check()
        if self._disk.is_full:
            self._disk.effects["fill-disk"] += 1
            if not self._keeps_room:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            self.is_short = True
            if self._disk.kept is not None:
                written, data = data, data[: self._disk.kept]
                self._disk.kept -= len(data)
                self._append(data)
                if len(data) < len(written):
                    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
                return
        self._append(data)

    def _append(self, data: bytes) -> None:
        contents = self._contents
        offset = len(contents.visible)
        # A truncation that is not yet durable leaves less than was synced.
        vouched = min(contents.synced_length, offset)
        contents.visible += data
        contents.pending.append(_Write(self._disk.draw(), offset, data, vouched))

    def make_room(self) -> None:
        """Try to reserve space again."""
        self._check()
        self.is_short = self._disk.is_full

    def overwrite(self, offset: int, data: bytes) -> None:
        """Write in place."""
        self._check()
        contents = self._contents
        contents.visible[offset : offset + len(data)] = data
        # An overwrite proves nothing about the durability of other bytes.
        contents.pending.append(_Write(self._disk.draw(), offset, data, 0))

    def sync(self) -> None:
        """Make contents and length durable."""
        self._check()
        self._disk.sync_file(self._contents)

    def truncate(self, length: int) -> None:
        """Discard everything after the first `length` bytes."""
        self._check()
        if self._disk.kept is not None:
            self._disk.kept += max(0, len(self._contents.visible) - length)
        del self._contents.visible[length:]
        self._contents.pending.append(_Truncate(self._disk.draw(), length))

    def close(self) -> None:
        """Close the file without syncing it. Unsynced data remains visible."""
        self._check()
        self._is_closed = True
        self._contents.opened_in_life = -1

    def _check(self) -> None:
        if self._is_closed or not self._disk.is_alive(self._life):
            raise OSError(errno.EBADF, "the file is closed, or was opened before a crash")


def _io_error() -> OSError:
    return OSError(errno.EIO, os.strerror(errno.EIO))


def _apply(image: bytearray, operation: _Write | _Truncate) -> None:
    match operation:
        case _Write(_, offset, data):
            if len(image) == offset:
                image += data
            elif data:
                image.extend(bytes(max(0, offset - len(image))))  # a hole reads as zeros
                image[offset : offset + len(data)] = data
        case _Truncate(_, length):
            del image[length:]


def _sectors(write: _Write) -> list[_Write]:
    """Split a write into its atomic sectors. There is always at least one."""
    sectors = list(pieces(write.offset, write.data)) or [(write.offset, b"")]
    return [_Write(write.draw, offset, data, write.vouched) for offset, data in sectors]
