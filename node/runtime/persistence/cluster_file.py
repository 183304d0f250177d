"""The file `cluster-id` in a data directory, and the check of the snapshots next to it.

The file is one line: a checksum, a space and JSON. It is replaced as a whole (written under another
name, synced, renamed), and it is durable before the first record of a new journal is written.
"""

from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final
from zlib import crc32

import msgspec

from gong.node.errors import CorruptRecord, NoSpace, StorageError
from gong.node.runtime.cluster_id import (
    date_s,
    describe,
    learned,
    may_link,
    name_of,
    new_cluster_id,
)
from gong.node.runtime.identity import Founder
from gong.node.runtime.logs import logger
from gong.node.runtime.persistence import snapshots
from gong.node.runtime.persistence.disk import FULL, Disk
from gong.node.types import ReplicaId
from gong.node.wire.codec import DECODING_ERRORS
from gong.node.wire.messages import DIRECTORY_BYTES_MAX, OTHER_CLUSTER, Affiliation, ClusterId

_log = logger("cluster")

NAME: Final = "cluster-id"


@dataclass(frozen=True, slots=True)
class Stored:
    """The contents of the file. A blank directory has neither an id nor a token."""

    cluster_id: ClusterId | None = None
    token: int = 0
    other_shards: dict[int, ClusterId] = field(default_factory=dict)


class ClusterFile:
    """The file of one replica. `open` and `save` block."""

    def __init__(
        self, disk: Disk, directory: Path, *, cluster: str, replica: ReplicaId, shard: int
    ) -> None:
        self.path = directory / NAME
        self.stored = Stored()
        """The current contents. They are on disk unless `is_saved` is false."""
        self.is_saved = True
        self.directory_id = 0
        """The salt of the journal, which serves as a token where the directory needs its own."""
        self._disk = disk
        self._blank = blank_affiliation(directory, cluster=cluster, replica=replica, shard=shard)

    @property
    def affiliation(self) -> Affiliation:
        """What the replica tells clients, and peers of its shard."""
        return replace(self._blank, cluster_id=self.stored.cluster_id, token=self.stored.token)

    def open(
        self, *, directory_id: int, has_records: bool, is_blank: bool, founder: Founder | None
    ) -> None:
        """Read the file or create it, and check the snapshots; raises StorageError.

        A journal without records either belongs to a `founder`, or `is_blank`. If it is neither,
        the caller has not asked the other replicas, and the id is agreed on as in a migration.
        """
        self.directory_id = directory_id
        directory = self.path.parent
        slots = snapshots.slots_in(self._disk, directory)
        # A file without a journal or a snapshot describes no data: it is replaced.
        found = self._read() if has_records or slots else None
        if found is not None:
            self.stored = found
        elif has_records or not is_blank:
            self.stored = Stored(
                None if has_records else _id_of(founder, directory_id), directory_id
            )
        for slot in slots:
            self._check_snapshot(snapshots.path_of(directory, slot))
        if self.stored != found:
            self.save(self.stored, may_wait=has_records)
        if founder is not None and not has_records:
            self._log_founding()
        else:
            self._log_start()

    def save(self, stored: Stored, *, may_wait: bool) -> None:
        """Replace the file; raises StorageError.

        If the disk is full and `may_wait`, `stored` counts anyway and `is_saved` becomes false.
        """
        try:
            self._write(msgspec.json.encode(stored))
            self.is_saved = True
        except NoSpace:
            if not may_wait:
                raise
            self.is_saved = False
        self.stored = stored

    def _check_snapshot(self, path: Path) -> None:
        origin = snapshots.origin_of(self._disk, path)
        if origin is None:
            return
        ours = self.affiliation
        if not may_link(ours, origin, shard=ours.shard):
            raise StorageError(
                f"{OTHER_CLUSTER}: the snapshot {path} was written by replica {origin.replica} in "
                f"{origin.directory} for {name_of(origin.cluster_id)}, but {describe(ours)}, "
                f"according to {self.path}. Put back the files that belong in this directory, or "
                "move the directory aside and keep it"
            )
        self.stored = replace(self.stored, cluster_id=learned(ours, origin).cluster_id)

    def _log_founding(self) -> None:
        ours = self.affiliation
        fields = {"cluster_id": ours.cluster_id and ours.cluster_id.text}
        has_data = snapshots.INITIAL in self._disk.names(self.path.parent)
        _log.warning(
            "FOUNDED A NEW CLUSTER %r FROM A BACKUP: %s"
            if has_data
            else "FOUNDED A NEW, EMPTY CLUSTER %r: %s. If you expected existing data, stop all "
            "replicas now and check which data directory they were started with (data_dir)",
            ours.cluster,
            describe(ours),
            extra={"fields": fields},
        )

    def _log_start(self) -> None:
        if self.stored.cluster_id is not None:
            _log.info("%s", describe(self.affiliation))
        elif self.stored.token:
            _log.info(
                "the cluster has no id yet: it gets one when all members run a version that "
                "has cluster ids"
            )

    def _read(self) -> Stored | None:
        try:
            if NAME not in self._disk.names(self.path.parent):
                return None
            file = self._disk.open(self.path)
            try:
                line = file.read()
            finally:
                file.close()
        except OSError as error:
            raise StorageError(f"{self.path}: cannot be read: {error.strerror}") from error
        checksum, _, data = line.partition(b" ")
        if checksum != b"%08x" % crc32(data):
            raise CorruptRecord(self.path, 0, "its checksum does not match")
        try:
            return msgspec.json.decode(data, type=Stored)
        except DECODING_ERRORS as error:
            raise StorageError(f"{self.path}: this version cannot read it: {error}") from error

    def _write(self, data: bytes) -> None:
        data += b"\n"
        unfinished = self.path.with_name(f"{NAME}.new")
        try:
            file = self._disk.open(unfinished)
            try:
                file.truncate(0)
                file.append(b"%08x %b" % (crc32(data), data))
                file.sync()
            finally:
                with suppress(OSError):
                    file.close()
            self._disk.rename(unfinished, self.path)
            self._disk.sync_directory(self.path.parent)
        except OSError as error:
            kind = NoSpace if error.errno in FULL else StorageError
            raise kind(f"{self.path}: cannot be written: {error.strerror}") from error


def blank_affiliation(
    directory: Path, *, cluster: str, replica: ReplicaId, shard: int
) -> Affiliation:
    """Return the affiliation of a replica with no cluster id. A long path loses its beginning."""
    path = str(directory.absolute()).encode(errors="replace")
    if len(path) > DIRECTORY_BYTES_MAX:
        path = b"..." + path[3 - DIRECTORY_BYTES_MAX :]
    return Affiliation(cluster, replica, shard, path.decode(errors="ignore"), None, 0, None)


def _id_of(founder: Founder | None, directory_id: int) -> ClusterId | None:
    """The id with which a founder begins; None if the cluster exists, and has no id yet."""
    if founder is None:
        return None
    if not founder.creates_id:
        return founder.cluster_id
    tokens = [directory_id, *(token for _, token in founder.directory_ids)]
    return new_cluster_id(tokens, now_s=date_s(), is_migrated=False)
