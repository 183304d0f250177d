"""Recover a starting replica's journal and newest snapshot, or detect that they are lost.

directory ─┬─▶ journal: every record since the newest snapshot ──▶ core
           └─▶ newest intact snapshot                          ──▶ state machine
"""

from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from gong.node.core.interface import Snapshot
from gong.node.core.records import (
    JOURNAL_RECORDS,
    BeginRecord,
    FoundedRecord,
    RejoinedRecord,
    RejoinRecord,
)
from gong.node.errors import MalformedFrame, StorageError, TurnedAway, WireError
from gong.node.protocols.parts import ReplicaParts
from gong.node.runtime.bootstrap import diverged
from gong.node.runtime.identity import Founder, LostItsDisk
from gong.node.runtime.logs import logger
from gong.node.runtime.persistence.cluster_file import ClusterFile
from gong.node.runtime.persistence.disk import Disk
from gong.node.runtime.persistence.journal import Journal, open_journal
from gong.node.runtime.persistence.snapshots import recover, slots_in
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import ReplicaId, ReplicaInfo
from gong.node.wire.codec import Codec

_log = logger("replica")

_CODEC: Final[Codec[Any]] = Codec(JOURNAL_RECORDS)


@dataclass(frozen=True, slots=True, kw_only=True)
class Saved:
    """The durable state with which a replica starts."""

    journal: Journal
    records: tuple[Any, ...]
    snapshot: Snapshot | None
    directory_ids: dict[ReplicaId, int]
    """The directory ids of the members that had no journal when this one began; see `identity`."""
    cluster_file: ClusterFile | None = None
    """None where a directory is only inspected."""

    @property
    def members(self) -> tuple[ReplicaInfo, ...]:
        """The founding members according to the journal, or () if it does not record them."""
        began = [record for record in self.records if isinstance(record, BeginRecord)]
        return began[0].members if began else ()


def check_may_rejoin(members: int, protocol: ReplicaParts) -> None:
    """Raise TurnedAway if the protocol or the cluster size rules out rejoining without a disk."""
    if not protocol.may_rejoin:
        raise TurnedAway(
            "a replica of this protocol cannot rejoin without its disk, so the other replicas"
            " continue without it; put its directory back as it was when it stopped, or"
            f" {protocol.starting_over}"
        )
    if members < 3:
        raise TurnedAway(
            f"a replica of a cluster of {members} cannot rejoin without its disk, because the"
            " other replicas do not form a quorum; put its directory back as it was when it"
            f" stopped, or create a new cluster from the remaining data ({protocol.rescuing})"
        )


def way_back(members: int, protocol: ReplicaParts) -> str:
    """Return instructions for an operator who has restored an old copy of a directory."""
    try:
        check_may_rejoin(members, protocol)
    except TurnedAway:
        return "Put the directory back as it was when the replica stopped"
    return (
        "Move the directory aside and start this replica again; it will recover the missing state"
        " before it votes"
    )


def mending(members: int, protocol: ReplicaParts) -> str:
    """Return instructions for a damaged directory, to follow "To repair the replica, "."""
    try:
        check_may_rejoin(members, protocol)
    except TurnedAway:
        return (
            "put its directory back as it was when the replica stopped, or create a new cluster"
            f" from a backup or from the remaining data ({protocol.rescuing})"
        )
    return (
        "move its directory aside and start it again; it will recover the missing state from the"
        " other replicas"
    )


def begin(
    journal: Journal,
    frames: list[bytes],
    members: tuple[ReplicaInfo, ...],
    directory_ids: tuple[tuple[ReplicaId, int], ...] = (),
) -> list[bytes]:
    """Record the members in the journal if it is empty, and return the journal's records.

    `members` is empty for a replica that joins an existing cluster. `directory_ids` are those of
    the members that have no journal yet.
    """
    if frames:
        return frames
    notes = [_CODEC.encode(BeginRecord(members))]
    if directory_ids:
        notes.append(_CODEC.encode(FoundedRecord(directory_ids)))
    journal.append(notes)
    journal.sync()
    return notes


def check_joined(saved: Saved) -> None:
    """Raise StorageError if a replica started with --join has the journal of an existing member."""
    began = [record for record in saved.records if isinstance(record, BeginRecord)]
    if not began or began[0].members:
        raise StorageError(
            f"{saved.journal.path}: this journal belongs to an existing member, not to a joining"
            " replica; start the replica without --join, or add a new replica with another id"
        )


def begin_rejoining(
    journal: Journal, frames: list[bytes], members: tuple[ReplicaInfo, ...] = ()
) -> list[bytes]:
    """Record in an empty journal that the previous one was lost, and return the journal's records.

    `members` are also recorded if the other replicas reported them. Raises StorageError if the
    journal is neither empty nor that of an unfinished rejoin.
    """
    note = _CODEC.encode(RejoinRecord())
    if not frames:
        notes = [note, _CODEC.encode(BeginRecord(members))] if members else [note]
        journal.append(notes)
        journal.sync()
        return notes
    if note not in frames or _CODEC.encode(RejoinedRecord()) in frames:
        raise StorageError(
            f"{journal.path}: holds {len(frames)} records, so this replica has not lost its disk"
        )
    return frames


def check_journal_is_there(disk: Disk, path: Path) -> None:
    """Raise StorageError if the journal is missing although snapshots show that there was one."""
    if path.name not in disk.names(path.parent) and slots_in(disk, path.parent):
        raise StorageError(
            f"{path}: the journal is missing although snapshots exist, so the replica's promises"
            " are lost; start it with --lost-disk"
        )


def check_is_no_loss(disk: Disk, path: Path, frames: list[bytes]) -> None:
    """Raise StorageError if the journal is empty although snapshots exist."""
    if not frames and slots_in(disk, path.parent):
        raise StorageError(
            f"{path}: the journal is empty although snapshots exist, so the replica's promises are"
            " lost; start it with --lost-disk"
        )


def take_directory_ids(records: list[Any]) -> dict[ReplicaId, int]:
    """Remove the directory ids from `records`, which go to the core, and return them."""
    if isinstance(second := next(iter(records[1:2]), None), FoundedRecord):
        del records[1]
        return dict(second.directory_ids)
    return {}


def _decoded(frames: list[bytes], protocol: ReplicaParts) -> list[Any]:
    """The records of a journal; raises WireError. It empties `frames`, to need no second copy."""
    known = (*protocol.records.values(), *JOURNAL_RECORDS.values())
    frames.reverse()
    records = [protocol.record_codec.decode(frames.pop()) for _ in range(len(frames))]
    for number, record in enumerate(records):
        if not isinstance(record, known):
            raise MalformedFrame(f"record {number} has the unexpected type {type(record).__name__}")
    return records


def read_back(
    disk: Disk,
    path: Path,
    cluster: str,
    replica: ReplicaId,
    machine: SessionedStateMachine,
    *,
    protocol: ReplicaParts,
    members: tuple[ReplicaInfo, ...],
    lost_disk: bool = False,
    identity: Founder | LostItsDisk | None = None,
    cluster_file: ClusterFile | None = None,
) -> Saved:
    """Open the journal, which the caller closes, and restore the newest snapshot into `machine`.

    A new journal records `members` (none when joining) and the `identity` that peers reported, after
    `cluster_file` is opened. This blocks, and raises StorageError (untrusted data) or Diverged.
    """
    diverged.check(disk, path.parent)
    is_lost = lost_disk or isinstance(identity, LostItsDisk)
    if not is_lost:
        check_journal_is_there(disk, path)
    journal, frames = open_journal(disk, path, cluster, replica)
    if journal.dropped_bytes:
        _log.warning("%s: dropped a torn tail of %d bytes", path, journal.dropped_bytes)
    try:
        if not is_lost:
            check_is_no_loss(disk, path, frames)
        if cluster_file is not None:
            cluster_file.open(
                directory_id=journal.directory_id,
                has_records=bool(frames),
                is_blank=is_lost or not members,
                founder=identity if isinstance(identity, Founder) else None,
            )
        if isinstance(identity, LostItsDisk):
            frames = begin_rejoining(journal, frames, identity.members)
        elif lost_disk:
            frames = begin_rejoining(journal, frames)
        else:
            known = () if identity is None else identity.directory_ids
            frames = begin(journal, frames, members, known)
        records = _decoded(frames, protocol)
    except StorageError:
        journal.close()
        raise
    except WireError as error:
        journal.close()
        raise StorageError(
            f"{path}: this version of gong cannot read the journal: {error}"
        ) from error
    _log.info("recovered %d records from %s", len(records), path)
    directory_ids = take_directory_ids(records)
    try:
        found = recover(disk, path.parent, protocol.truncated_upto(records), machine.decode)
    except BaseException:
        journal.close()
        raise
    snapshot = None
    if found is not None:
        snapshot, state = found
        machine.restore(state)
        _log.info("recovered the state after slot %d", snapshot.slot)
    return Saved(
        journal=journal,
        records=tuple(records),
        snapshot=snapshot,
        directory_ids=directory_ids,
        cluster_file=cluster_file,
    )
