"""The journal: append records to one file, and recover them after a crash.

   | file header |  frame  |   frame   |  frame  |
                 ^         ^           ^
                 one append() each: the records of one group commit

   frame = | Jl | length | durable_upto | crc of payload | crc of these | payload: records |
             2      4           8               4               4

A crash may tear data that was not yet synced, so that any of its sectors may be missing. That is
normal: no message depended on those records, and the torn tail is cut off. Damage to synced bytes
is different, because they held promises, and a replica that forgets its promises is unsafe. The bad
bytes alone do not show which case it is. But each frame records how much of the file was durable
when it was written, and so vouches for the bytes before that point:

   | frame A |  frame B   | frame C (durable_upto = o2) |     B is damaged:
   0         o1 ## bad ## o2                                  o2 > o1, so B was durable; refuse

   | frame A |  frame B   | frame C (durable_upto = o1) |     B is torn:
   0         o1 ## bad ## o2                                  no frame vouches for B; cut at o1

There is one frame per group commit rather than per record, because a group becomes durable as a
unit and is recovered completely or not at all. A frame's header has its own checksum. A frame with
a torn payload can therefore still vouch for earlier frames, and a scan of damaged bytes takes
linear rather than quadratic time. The checksums are seeded with a salt from the file header and
with the frame's offset, so neither client data that looks like a frame nor a leftover frame from
elsewhere is accepted.

Zeros after the last frame are a clean end: they are preallocated space (see `disk`). Some losses
cannot be detected. Damage to the last synced group looks like a torn tail if nothing was written
after it. A file that was truncated between frames, or deleted, also looks valid. A promise may then
be lost.

To switch to a shorter journal, the new file is written next to the old one, synced, and renamed
over it. A crash leaves one or the other, and each holds all required state. The new file's header
records the length of its first records, and so vouches for that prefix from the start. The switch
is durable only once the directory is synced, and nothing is appended before then.

A full disk is not a failed disk. The append did not happen, nothing depends on it, and the position
of the next frame is known, so it may be retried. `has_space` becomes false earlier, while the file
still has room for the writes in flight.

A failed fsync makes a journal permanently unusable. Until the next reboot, Linux may return bytes
that are not on the disk, and a later fsync may succeed without writing them because their pages are
marked clean. Opening a journal therefore rewrites in place, and syncs, all bytes that no frame
vouches for, before anything depends on them (Rebello et al., "Can applications recover from fsync
failures?", ATC 2020).

The recovery rule is that of TigerBeetle and of "Protocol-aware recovery for consensus-based
storage" (Alagappan et al., FAST 2018): never treat damage as a crash.
"""

import struct
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NoReturn
from zlib import crc32

from gong.node.errors import CorruptRecord, NoSpace, StorageError
from gong.node.failpoints import failpoint
from gong.node.marks import sometimes
from gong.node.runtime.persistence.disk import FULL, Disk, DiskFile, KeepsRoom
from gong.node.types import ReplicaId

_TORN_TAIL = sometimes("a torn tail of the journal is cut off")
_DAMAGED = sometimes("a damaged journal is refused")
_UNFINISHED = sometimes("a journal in which nothing stands yet is begun again")
_SWITCHED = sometimes("a journal is switched for a shorter one")
_LEFT_OVER = sometimes("a journal that was not switched to is removed")
_DISK_FAILED = sometimes("a disk fails, and its journal is not used again")

FORMAT_VERSION: Final = 2
FILE_MAGIC: Final = b"gong-journal\n"
FILE_HEADER_BYTES: Final = 512
"""One sector, so that a crash while it is written leaves all of it or nothing."""
CLUSTER_BYTES_MAX: Final = 255
_BEGINNING_BYTES: Final = 64 * 1024
"""Enough to contain the first frame of a journal that was never switched."""
PAYLOAD_BYTES_MAX: Final = (1 << 32) - 1
_GROUP_BYTES: Final = 1024 * 1024

_FILE_HEADER: Final = struct.Struct(">13sHQ8sB")  # magic, version, replica, salt, cluster's length
_CRC: Final = struct.Struct(">I")
_FRAME_MAGIC: Final = b"Jl"
_FRAME: Final = struct.Struct(">2sIQI")  # magic, payload length, durable_upto, crc of payload
_FRAME_HEADER_BYTES: Final = _FRAME.size + _CRC.size
_OFFSET: Final = struct.Struct(">Q")
_SWITCHED_LENGTH: Final = struct.Struct(">Q")
_RECORD_LENGTH: Final = struct.Struct(">I")


class Journal:
    """Makes a replica's records durable. Create it with `open_journal()`, and `close()` it.

    It is not thread-safe. After any failure other than NoSpace, every later call raises
    StorageError: the contents of the disk are unknown after a failed write or fsync, and a second
    fsync may report success for data that is lost.
    """

    def __init__(
        self,
        disk: Disk,
        file: DiskFile,
        path: Path,
        owner: _Owner,
        *,
        seed: int,
        length: int,
        dropped: int,
        switched_length: int,
        directory_id: int,
    ) -> None:
        self.path = path
        self.directory_id = directory_id
        """A nonzero random number chosen when the file was created. An emptied file gets a new
        one.
        """
        self.dropped_bytes = dropped
        """Length of the torn tail that was cut off at opening; 0 after a clean end, or zeros."""
        self.switched_length = switched_length
        """The length of the records with which it replaced the previous one; 0 if it is the first."""
        self._disk = disk
        self._owner = owner
        self._file = file
        self._keeper = _keeper(file)
        self._seed = seed
        self._length = length
        self._durable_length = length
        self._failure: StorageError | None = None
        self._closed = False
        self._is_full = False
        """The last attempt to append found no space."""

    def has_space(self) -> bool:
        """Return False if the disk is full, so that little or nothing fits. This is thread-safe."""
        return not self._is_full and (self._keeper is None or not self._keeper.is_short)

    def make_room(self) -> None:
        """Check whether the disk has space again, and reserve it."""
        self._check_usable()
        if self._keeper is not None:
            self._keeper.make_room()

    @property
    def length(self) -> int:
        """Bytes written, durable or not."""
        return self._length

    @property
    def is_durable(self) -> bool:
        """Whether everything appended would survive a crash now."""
        return self._length == self._durable_length

    def append(self, records: Sequence[bytes]) -> None:
        """Write one or more records as one group. They are durable only after `sync()` returns.

        Raises NoSpace if they were not written because the disk is full. The call may then be
        retried.
        """
        self._check_usable()
        assert records, "a group must contain at least one record"
        payload = _pack_records(records)
        frame = _pack_frame_header(self._seed, self._length, payload, self._durable_length)
        attempt = f"writing {len(frame) + len(payload)} bytes at offset {self._length}"
        try:
            self._file.append(frame + payload)
            self._is_full = False
        except OSError as exc:
            if exc.errno not in FULL:
                self._fail(attempt, exc)
            self._undo_append(attempt, exc)
        self._length += len(frame) + len(payload)

    def _undo_append(self, attempt: str, why: OSError) -> NoReturn:
        """Truncate any part of a failed append, and raise NoSpace."""
        self._is_full = True
        try:
            self._file.truncate(self._length)
        except OSError as exc:
            self._fail(f"truncating a partial write at byte {self._length}", exc)
        raise NoSpace(f"{self.path}: {attempt} failed: {why}") from why

    def sync(self) -> None:
        """Make everything appended durable; nothing to do when it is."""
        self._check_usable()
        if self.is_durable:
            return
        try:
            self._file.sync()
        except OSError as exc:
            self._fail(f"fsync of {self._length - self._durable_length} bytes", exc)
        self._durable_length = self._length

    def switch(self, records: Sequence[bytes]) -> None:
        """Durably replace the journal with one that holds only `records`.

        They must contain all the state of the previous records. A crash leaves either the old or
        the new journal. Raises NoSpace if the old journal remains, in which case the call may be
        retried.
        """
        self._check_usable()
        try:
            if not self.has_space():
                self._file.truncate(self._length)  # release its reserve for the new journal
        except OSError as exc:
            self._fail("releasing its reserve", exc)
        try:
            self.switch_to(self.successor(records))
        except NoSpace:
            self._is_full = True
            raise
        except StorageError as error:
            self._failure = self._failure or error
            raise

    def successor(self, records: Sequence[bytes]) -> Successor:
        """Durably write a new journal next to this one. Raises NoSpace, or StorageError.

        Another thread may use this journal meanwhile, but must not switch it.
        """
        return Successor(self._disk, _temporary_path(self.path), self._owner, records)

    def switch_to(self, successor: Successor) -> None:
        """Like `switch`, with a file that is already written. On NoSpace, that file is removed."""
        self._check_usable()
        failpoint("before-journal-switch")
        successor.rename(self.path)
        try:
            failpoint("after-journal-switch")
            self._disk.sync_directory(self.path.parent)
            self._file.close()
        except OSError as exc:
            successor.abandon()
            self._fail(f"switching to a new journal of {successor.length} bytes", exc)
        self._file, self._keeper = successor.file, _keeper(successor.file)
        self._seed, self._is_full = successor.seed, False
        self._length = self._durable_length = successor.length
        self.switched_length = successor.first_length
        _SWITCHED.hit()

    def close(self) -> None:
        """Close the file without syncing it. Closing twice is harmless."""
        if self._closed:
            return
        self._closed = True
        try:
            self._file.close()
        except OSError as exc:
            raise StorageError(f"{self.path}: closing failed: {exc}") from exc

    def _check_usable(self) -> None:
        assert not self._closed, f"{self.path} is closed"
        if self._failure is not None:
            raise StorageError(f"unusable since an earlier failure: {self._failure}") from (
                self._failure
            )

    def _fail(self, attempt: str, exc: OSError) -> NoReturn:
        _DISK_FAILED.hit()
        self._failure = StorageError(f"{self.path}: {attempt} failed: {exc}")
        raise self._failure from exc


class Successor:
    """A new journal that has not been renamed over the current one yet. All of it is durable.

    After NoSpace its file is gone. The next attempt uses a new file, so it does not matter what a
    failed fsync left on the disk.
    """

    def __init__(self, disk: Disk, path: Path, owner: _Owner, records: Sequence[bytes]) -> None:
        self._disk = disk
        self._path = path
        groups = _in_groups(records)
        self.first_length: Final = (
            FILE_HEADER_BYTES
            + _FRAME_HEADER_BYTES * len(groups)
            + _RECORD_LENGTH.size * len(records)
            + sum(map(len, records))
        )
        """The length for which the file header vouches."""
        header = _pack_file_header(owner, disk.salt(), self.first_length)
        self.seed: Final = crc32(header)
        self.length = len(header)
        try:
            self.file: Final = disk.open(path)
        except OSError as exc:
            raise self._error(exc) from exc
        with self._attempt():
            self.file.truncate(0)
            self.file.append(header)
            self._write(groups)

    def extend(self, records: Sequence[bytes]) -> None:
        """Durably append records that the current journal has taken meanwhile."""
        if records:
            with self._attempt():
                # Messages already depend on these records, so an empty frame vouches for them.
                self._write([*_in_groups(records), []])

    def _write(self, groups: Sequence[Sequence[bytes]]) -> None:
        for group in groups:
            payload = _pack_records(group)
            # Recovery sees this file only after it has been synced, so all earlier bytes count.
            frame = _pack_frame_header(self.seed, self.length, payload, self.length) + payload
            self.file.append(frame)
            self.length += len(frame)
        self.file.sync()

    def rename(self, to: Path) -> None:
        """Rename the file, which stays open."""
        with self._attempt():
            self._disk.rename(self._path, to)

    def abandon(self) -> None:
        """Close the file. The next start removes it."""
        with suppress(OSError):
            self.file.close()

    def discard(self) -> None:
        """Close and remove the file. Raises StorageError."""
        self.abandon()
        try:
            self._disk.remove(self._path)
        except OSError as exc:
            raise StorageError(f"{self._path}: cannot be removed: {exc}") from exc

    @contextmanager
    def _attempt(self) -> Iterator[None]:
        try:
            yield
        except OSError as exc:
            if exc.errno in FULL:
                self.discard()
            else:
                self.abandon()
            raise self._error(exc) from exc

    def _error(self, exc: OSError) -> StorageError:
        if exc.errno in FULL:
            return NoSpace(f"{self._path}: saving {self.first_length} bytes failed: {exc}")
        _DISK_FAILED.hit()
        attempt = f"switching to a new journal of {self.first_length} bytes"
        return StorageError(f"{self._path}: {attempt} failed: {exc}")


def _in_groups(records: Sequence[bytes]) -> list[list[bytes]]:
    """Split the records of a new journal, because copying them in one call would hold the GIL."""
    groups: list[list[bytes]] = [[]]
    size = 0
    for record in records:
        if size >= _GROUP_BYTES:
            groups.append([])
            size = 0
        groups[-1].append(record)
        size += len(record)
    return groups


def _keeper(file: DiskFile) -> KeepsRoom | None:
    """Return `file` if it is a KeepsRoom. Callers cache this, as the check takes microseconds."""
    return file if isinstance(file, KeepsRoom) else None


def open_journal(
    disk: Disk, path: Path, cluster: str, replica: ReplicaId
) -> tuple[Journal, list[bytes]]:
    """Open or create the journal of `replica` and its directory; return it with its records.

    On return, all these records and the file's name are durable. Raises CorruptRecord if durable
    bytes have changed. Raises StorageError if the file belongs to another cluster or replica, if it
    is in use, or if the disk fails. The file is then closed and left as it was.
    """
    try:
        disk.make_directory(path.parent)
    except OSError as exc:
        raise StorageError(f"{path.parent}: cannot be created: {exc.strerror}") from exc
    try:
        file = disk.open(path)
    except OSError as exc:
        raise StorageError(f"{path}: cannot be opened: {exc}") from exc
    try:
        return _open_file(disk, file, path, _Owner(cluster=cluster, replica=replica))
    except (OSError, StorageError) as exc:
        with suppress(OSError):
            file.close()
        if isinstance(exc, StorageError):
            raise
        raise StorageError(f"{path}: opening failed: {exc}") from exc


def has_records(disk: Disk, path: Path) -> bool:
    """Return whether a journal has records or is damaged. This reads only its beginning.

    Raises StorageError if the file is in use or cannot be read.
    """
    try:
        if path.name not in disk.names(path.parent):
            return False
        file = disk.open(path)
        try:
            view = file.view()
            data = view[: min(len(view), _BEGINNING_BYTES)]
        finally:
            file.close()
    except OSError as exc:
        raise StorageError(f"{path}: cannot be opened: {exc.strerror or exc}") from exc
    header = data[:FILE_HEADER_BYTES]
    if len(header) < FILE_HEADER_BYTES or header[-_CRC.size :] != _CRC.pack(
        crc32(header[: -_CRC.size])
    ):
        return len(view) > FILE_HEADER_BYTES
    return bool(_switched_length(header) or _read_groups(data, crc32(header))[0])


def owner_of(disk: Disk, path: Path) -> str:
    """Return the cluster that an existing journal names, or "" if it has no valid header."""
    file = disk.open(path)
    try:
        view = file.view()
        header = view[: min(len(view), FILE_HEADER_BYTES)]
    finally:
        file.close()
    if not header.startswith(FILE_MAGIC) or len(header) < FILE_HEADER_BYTES:
        return ""
    *_, length = _FILE_HEADER.unpack_from(header)
    return header[_FILE_HEADER.size :][:length].decode(errors="replace")


@dataclass(frozen=True, slots=True, kw_only=True)
class _Owner:
    """The owner of a journal. A replica that used another's journal would keep wrong promises."""

    cluster: str
    replica: ReplicaId


def _open_file(
    disk: Disk, file: DiskFile, path: Path, owner: _Owner
) -> tuple[Journal, list[bytes]]:
    data = file.read()
    header = _read_file_header(data, path, owner)
    _remove_left_over(disk, path)
    if header is None:
        if data:
            _UNFINISHED.hit()
        header = _pack_file_header(owner, disk.salt(), 0)
        file.truncate(0)
        file.append(header)
        data = header
    seed = crc32(header)
    groups, end, vouched = _read_groups(data, seed)
    switched_length = _switched_length(header)
    vouched = max(vouched, switched_length)
    if end < switched_length:
        _DAMAGED.hit()
        reason = (
            f"the first {switched_length} bytes were durable when this journal replaced the"
            " previous one"
        )
        raise CorruptRecord(path, end, reason)
    torn = len(data[end:].rstrip(b"\0"))
    if torn:
        _refuse_damage(data, seed, end, path)
        _TORN_TAIL.hit()
    if end < len(data):
        file.truncate(end)
    # Rewrite even if nothing was cut. These bytes may be only in the page cache, after a process
    # crash or a failed fsync, and all future messages depend on them.
    file.overwrite(vouched, data[vouched:end])
    failpoint("at-opening")
    file.sync()
    disk.sync_directory(path.parent)
    journal = Journal(
        disk,
        file,
        path,
        owner,
        seed=seed,
        length=end,
        dropped=torn,
        switched_length=switched_length,
        directory_id=_directory_id(header),
    )
    return journal, [record for group in groups for record in group]


def _temporary_path(path: Path) -> Path:
    """Where a new journal is written before it is switched to."""
    return path.with_name(path.name + ".new")


def _remove_left_over(disk: Disk, path: Path) -> None:
    """Remove the new journal of an interrupted switch. `path` still has all its information."""
    fresh = _temporary_path(path)
    if fresh.name in disk.names(path.parent):
        _LEFT_OVER.hit()
        disk.remove(fresh)


@dataclass(frozen=True, slots=True)
class _FrameHeader:
    payload_length: int
    durable_upto: int
    payload_crc: int


def _pack_file_header(owner: _Owner, salt: bytes, switched_length: int) -> bytes:
    cluster = owner.cluster.encode()
    assert len(cluster) <= CLUSTER_BYTES_MAX, f"cluster name {owner.cluster!r} is too long"
    start = _FILE_HEADER.pack(FILE_MAGIC, FORMAT_VERSION, owner.replica, salt, len(cluster))
    # Files from versions without journal switches have zeros here, which is the correct value.
    end = _SWITCHED_LENGTH.pack(switched_length)
    padded = (start + cluster).ljust(FILE_HEADER_BYTES - _CRC.size - len(end), b"\0") + end
    return padded + _CRC.pack(crc32(padded))


def _directory_id(header: bytes) -> int:
    salt: bytes = _FILE_HEADER.unpack_from(header)[3]
    return int.from_bytes(salt) & (2**62 - 1) or 1


def _switched_length(header: bytes) -> int:
    place = FILE_HEADER_BYTES - _CRC.size - _SWITCHED_LENGTH.size
    length: int = _SWITCHED_LENGTH.unpack_from(header, place)[0]
    return length


def _pack_records(records: Sequence[bytes]) -> bytes:
    payload = b"".join([_RECORD_LENGTH.pack(len(r)) + r for r in records])
    assert len(payload) <= PAYLOAD_BYTES_MAX, f"a group of {len(payload)} bytes"
    return payload


def _read_file_header(data: bytes, path: Path, owner: _Owner) -> bytes | None:
    """Return the header if it is intact and ours, or None if the file can safely be recreated."""
    header = data[:FILE_HEADER_BYTES]
    checked = header[: -_CRC.size]
    if len(header) < FILE_HEADER_BYTES or header[-_CRC.size :] != _CRC.pack(crc32(checked)):
        # Frames are written only after the header is durable, so a file with frames had a complete
        # header. A crash leaves zeros if the length was persisted and the contents were not.
        unfinished = not any(header) or header.startswith(FILE_MAGIC[: len(header)])
        if unfinished and len(data) <= FILE_HEADER_BYTES:
            return None
        raise CorruptRecord(path, 0, "the file header is damaged, or this file is not a journal")
    magic, version, replica, _salt, length = _FILE_HEADER.unpack_from(header)
    if magic != FILE_MAGIC or version != FORMAT_VERSION:
        raise StorageError(
            f"{path}: the journal has format version {version}, but this version of gong reads"
            f" format version {FORMAT_VERSION}"
        )
    cluster = header[_FILE_HEADER.size :][:length].decode(errors="replace")
    if (cluster, replica) != (owner.cluster, owner.replica):
        if not _switched_length(header) and not any(data[FILE_HEADER_BYTES:]):
            # The first start used a wrong configuration, which has since been corrected.
            return None
        raise StorageError(
            f"{path} belongs to replica {replica} of cluster {cluster!r}, "
            f"not to replica {owner.replica} of cluster {owner.cluster!r}"
        )
    return header


def _pack_frame_header(seed: int, offset: int, payload: bytes, durable_upto: int) -> bytes:
    assert durable_upto <= offset, "a frame vouches for what is before it"
    start = _FRAME.pack(_FRAME_MAGIC, len(payload), durable_upto, crc32(payload, seed))
    return start + _CRC.pack(_header_crc(seed, offset, start))


def _header_crc(seed: int, offset: int, start: bytes) -> int:
    return crc32(start, crc32(_OFFSET.pack(offset), seed))


def _read_frame_header(data: bytes, seed: int, offset: int) -> _FrameHeader | None:
    """Return the frame header at `offset` if it is valid, regardless of its payload."""
    start = data[offset : offset + _FRAME.size]
    crc = data[offset + _FRAME.size : offset + _FRAME_HEADER_BYTES]
    if not start.startswith(_FRAME_MAGIC) or crc != _CRC.pack(_header_crc(seed, offset, start)):
        return None
    _magic, payload_length, durable_upto, payload_crc = _FRAME.unpack(start)
    return _FrameHeader(payload_length, durable_upto, payload_crc)


def _read_groups(data: bytes, seed: int) -> tuple[list[list[bytes]], int, int]:
    """Return the groups before the first bad frame, their end offset, and the vouched length."""
    groups = []
    vouched = 0
    offset = FILE_HEADER_BYTES
    while (header := _read_frame_header(data, seed, offset)) is not None:
        start = offset + _FRAME_HEADER_BYTES
        payload = data[start : start + header.payload_length]
        if len(payload) < header.payload_length or crc32(payload, seed) != header.payload_crc:
            break
        groups.append(list(_split(payload)))
        vouched = header.durable_upto
        offset = start + header.payload_length
    return groups, offset, vouched


def _split(payload: bytes) -> Iterator[bytes]:
    at = 0
    while at < len(payload):
        (length,) = _RECORD_LENGTH.unpack_from(payload, at)
        at += _RECORD_LENGTH.size
        assert at + length <= len(payload), "a frame with a good checksum was written wrongly"
        yield payload[at : at + length]
        at += length


def _refuse_damage(data: bytes, seed: int, bad: int, path: Path) -> None:
    """Raise CorruptRecord if a later frame shows that the bad frame at `bad` had been durable."""
    at = data.find(_FRAME_MAGIC, bad + 1)
    while at >= 0:
        header = _read_frame_header(data, seed, at)
        if header is not None and header.durable_upto > bad:
            reason = (
                f"the frame at byte {at} shows that the first {header.durable_upto} bytes were"
                " durable"
            )
            _DAMAGED.hit()
            raise CorruptRecord(path, bad, reason)
        at = data.find(_FRAME_MAGIC, at + 1)
