"""Write snapshot files next to the journal, and recover the newest one at startup.

   replica-1/
     journal                            begins after some slot T
     snapshot-00000000000000004000      the state after slot 4000, where T <= 4000
     snapshot-….new                     an unfinished snapshot, removed at the next start

A snapshot is renamed to its final name when its contents are durable, and it counts once that name
is durable. Only then is the previous snapshot removed, and only then may the journal be switched to
one that begins later. A crash at any moment therefore leaves a snapshot and the complete log after
it:

   written ─ synced ─ renamed ─ directory synced ─┬─ older snapshot removed
                                                  └─ journal switched (see `journal`)

Recovery uses the newest snapshot. If it is damaged, the replica refuses to start, because the
journal no longer has the slots that it covers. The exception is when an older snapshot exists and
the journal still has everything after that one.

Once the cluster has an id, each file ends with a trailer that says which replica of which cluster
wrote it. The trailer is not part of the state, and is not sent to peers:

   | state | Affiliation | its length, u32 | its checksum, u32 | "gong-origin" |
"""

import struct
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final
from zlib import crc32

from gong.node.core.interface import Image, Snapshot
from gong.node.errors import CorruptRecord, Damaged, NoSpace, StorageError, WireError
from gong.node.failpoints import failpoint
from gong.node.marks import sometimes
from gong.node.runtime.logs import logger
from gong.node.runtime.persistence.disk import FULL, Disk
from gong.node.state_machine.snapshot import State, checksum_of
from gong.node.wire.messages import HANDSHAKE_CODEC, HELLO_BYTES_MAX, Affiliation

_log = logger("snapshots")

_LEFT_OVER = sometimes("a snapshot that was not finished is removed")
_SEVERAL = sometimes("a crash has left an older snapshot beside the newest")
_DAMAGED = sometimes("a damaged snapshot is refused")
_OLDER_SERVES = sometimes("an older snapshot serves where the newest is damaged")

PREFIX: Final = "snapshot-"
INITIAL: Final = "initial-state"
"""The snapshot with which a founder begins, if any. It must not count before the journal has records,
because a snapshot without a journal means that the journal was lost.
"""
INITIAL_SLOT: Final = 1
_UNFINISHED: Final = ".new"
_TRAILER_MAGIC: Final = b"gong-origin"
_TRAILER_END: Final = struct.Struct(f">II{len(_TRAILER_MAGIC)}s")

Decode = Callable[[Image], Iterator[State | None]]
"""`SessionedStateMachine.decode`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy:
    """Decides when to take a snapshot. Each replica decides independently of the others."""

    slots: int
    """A snapshot is due this many slots after the last one."""
    journal_bytes: int
    """A snapshot is also due when the journal has grown by this many bytes, or by the size of the
    last snapshot if that is larger. Snapshots then make up at most about half of all writes,
    however large the state is.
    """

    def is_due(
        self,
        *,
        executed_upto: int,
        newest: Snapshot | None,
        journal_bytes: int,
        is_being_sent: bool = False,
    ) -> bool:
        """`journal_bytes`: how much the journal has grown since it was last switched.

        A peer that is being sent `newest` will need the log after it, and would otherwise have to
        download the next snapshot as well. So the log may then grow to twice its usual length.
        """
        slot, size = (0, 0) if newest is None else (newest.slot, len(newest.image))
        if executed_upto <= slot:
            return False
        factor = 2 if is_being_sent else 1
        is_long = journal_bytes >= factor * max(self.journal_bytes, size)
        return is_long or executed_upto - slot >= factor * self.slots


NEVER: Final = Policy(slots=1 << 62, journal_bytes=1 << 62)


class Writer:
    """One snapshot that is being written. It is not thread-safe, and `finish()` closes it."""

    def __init__(self, disk: Disk, directory: Path, slot: int) -> None:
        failpoint("before-snapshot")
        self._disk = disk
        self._slot = slot
        self._checksum = 0
        self._path = path_of(directory, slot)
        self._unfinished = self._path.with_name(self._path.name + _UNFINISHED)
        with _translated(self._unfinished, "cannot be opened"):
            self._file = disk.open(self._unfinished)
            self._file.truncate(0)

    def append(self, data: bytes) -> None:
        """Write a part. Raises NoSpace if the disk is full; the caller must then `discard`."""
        with _translated(self._unfinished, f"writing {len(data)} bytes failed"):
            self._file.append(data)
        self._checksum = crc32(data, self._checksum)

    def finish(self, origin: Affiliation | None = None) -> Snapshot:
        """Make the snapshot durable under its final name, and remove the older snapshots."""
        directory = self._path.parent
        trailer = b"" if origin is None or origin.cluster_id is None else _trailer(origin)
        with _translated(self._path, "saving it failed"):
            if trailer:
                self._file.append(trailer)
            self._file.sync()
            failpoint("before-snapshot-rename")
            self._disk.rename(self._unfinished, self._path)
            failpoint("after-snapshot-rename")
            self._disk.sync_directory(directory)
            failpoint("after-snapshot")
            image = _Saved(self._path, self._file.view(), len(trailer))
            self._file.close()
            for slot in slots_in(self._disk, directory):
                if slot < self._slot:
                    self._disk.remove(path_of(directory, slot))
        return Snapshot(self._slot, image, checksum=self._checksum)

    def abandon(self) -> None:
        """Close an unfinished snapshot. The next start removes its file."""
        with suppress(OSError):
            self._file.close()

    def discard(self) -> None:
        """Close an unfinished snapshot and remove its file."""
        self.abandon()
        with suppress(OSError):
            self._disk.remove(self._unfinished)


def save(
    disk: Disk,
    directory: Path,
    slot: int,
    parts: Iterable[bytes],
    origin: Affiliation | None = None,
) -> Snapshot:
    """Write a whole snapshot in one blocking call."""
    writer = Writer(disk, directory, slot)
    try:
        for part in parts:
            writer.append(part)
        return writer.finish(origin)
    except BaseException:
        writer.abandon()
        raise


def with_members(snapshot: Snapshot, state: State) -> Snapshot:
    """Return `snapshot` with the configuration from its decoded `state`."""
    return replace(snapshot, configuration=state.configuration)


def reads_of(snapshot: Snapshot | None) -> int:
    """Return how often parts of a saved snapshot have been read."""
    return snapshot.image.reads if snapshot and isinstance(snapshot.image, _Saved) else 0


def recover(
    disk: Disk, directory: Path, truncated_upto: int, decode: Decode
) -> tuple[Snapshot, State] | None:
    """Return the newest snapshot and its state, or None if none exists and none is needed.

    Raises CorruptRecord if it is damaged, and StorageError if no snapshot reaches the start of the
    journal.
    """
    with _translated(directory, "cannot be read"):
        _remove_unfinished(disk, directory)
        if INITIAL in disk.names(directory):
            disk.rename(directory / INITIAL, path_of(directory, INITIAL_SLOT))
        slots = slots_in(disk, directory)
    if len(slots) > 1:
        _SEVERAL.hit()
    damage: CorruptRecord | None = None
    for slot in reversed(slots):
        if slot < truncated_upto:
            break
        path = path_of(directory, slot)
        try:
            found = _read(disk, path, slot, decode)
        except CorruptRecord as error:
            damage = damage or error
            continue
        if damage is not None:
            _OLDER_SERVES.hit()
            _log.warning(
                "%s; falling back to the snapshot of slot %d, from which the journal continues",
                damage,
                slot,
            )
        with _translated(directory, "cannot remove unused snapshots"):
            # A damaged snapshot would be found again, and an older one is no longer useful.
            for other in slots:
                if other != slot:
                    disk.remove(path_of(directory, other))
            disk.sync_directory(directory)
        return found
    if damage is not None:
        _DAMAGED.hit()
        raise damage
    if truncated_upto:
        newest = f"the newest ends at slot {slots[-1]}" if slots else "there is none"
        raise Damaged(
            f"{directory}: the journal begins after slot {truncated_upto}, but no snapshot covers"
            f" that slot: {newest}"
        )
    return None


def path_of(directory: Path, slot: int) -> Path:
    """The file of the snapshot of `slot`."""
    return directory / f"{PREFIX}{slot:020d}"


def slots_in(disk: Disk, directory: Path) -> list[int]:
    """The slots of the finished snapshots, ascending."""
    numbers = [name.removeprefix(PREFIX) for name in disk.names(directory) if PREFIX in name]
    return sorted(int(number) for number in numbers if number.isdigit())


def origin_of(disk: Disk, path: Path) -> Affiliation | None:
    """Which replica wrote a snapshot; None if it has no intact trailer. Raises StorageError."""
    with _translated(path, "cannot be read"):
        file = disk.open(path)
        try:
            end = _end_of(file.view())
        finally:
            file.close()
    return _read_trailer(end)[0]


def _end_of(view: Image) -> bytes:
    """The bytes that may hold a trailer."""
    return view[max(0, len(view) - HELLO_BYTES_MAX - _TRAILER_END.size) : len(view)]


def _trailer(origin: Affiliation) -> bytes:
    payload = HANDSHAKE_CODEC.encode(origin)
    return payload + _TRAILER_END.pack(len(payload), crc32(payload), _TRAILER_MAGIC)


def _read_trailer(data: bytes) -> tuple[Affiliation | None, int]:
    """The trailer at the end of `data`, and its length.

    A damaged trailer counts as none. It is then read as part of the state, whose checksum fails.
    """
    end = len(data) - _TRAILER_END.size
    if end >= 0 and data.endswith(_TRAILER_MAGIC):
        length, checksum, _ = _TRAILER_END.unpack_from(data, end)
        if length <= end and crc32(payload := data[end - length : end]) == checksum:
            with suppress(WireError):
                if isinstance(origin := HANDSHAKE_CODEC.decode(payload), Affiliation):
                    return origin, length + _TRAILER_END.size
    return None, 0


def _remove_unfinished(disk: Disk, directory: Path) -> None:
    for name in disk.names(directory):
        if name.startswith(PREFIX) and name.endswith(_UNFINISHED):
            _LEFT_OVER.hit()
            disk.remove(directory / name)


def _read(disk: Disk, path: Path, slot: int, decode: Decode) -> tuple[Snapshot, State]:
    with _translated(path, "cannot be read"):
        file = disk.open(path)
        try:
            view = file.view()
            image = _Saved(path, view, _read_trailer(_end_of(view))[1])
        finally:
            file.close()
    state = None
    try:
        for state in decode(image):  # noqa: B007 - the last one is the state
            pass
    except WireError as error:
        raise CorruptRecord(path, 0, str(error)) from error
    if state is None or state.slot != slot:
        found = "nothing" if state is None else f"the state after slot {state.slot}"
        raise CorruptRecord(path, 0, f"holds {found}")
    return Snapshot(slot, image, state.configuration, checksum_of(image)), state


class _Saved:
    """An Image backed by a file. A read error raises StorageError with the file's name."""

    def __init__(self, path: Path, image: Image, trailer_bytes: int) -> None:
        self._path = path
        self._length = len(image) - trailer_bytes
        self._image = image
        self.reads = 0

    def __len__(self) -> int:
        return self._length

    def __getitem__(self, part: slice, /) -> bytes:
        self.reads += 1
        try:
            return self._image[slice(*part.indices(self._length)[:2])]
        except OSError as error:  # it may name the file as it was before the rename
            raise StorageError(
                f"{self._path}: cannot be read at byte {part.start or 0}: {error.strerror}"
            ) from error


class _translated:  # noqa: N801 - reads as a function, as `suppress` does
    """Translate an OSError into a StorageError that names the path."""

    def __init__(self, path: Path, what: str) -> None:
        self._path = path
        self._what = what

    def __enter__(self) -> None:
        pass

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if isinstance(error, OSError):
            kind = NoSpace if error.errno in FULL else StorageError
            raise kind(f"{self._path}: {self._what}: {error}") from error
