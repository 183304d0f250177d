"""What a journal says about how its replica began."""

from pathlib import Path

import pytest

from gong.node.core.multipaxos import BeginRecord, RejoinRecord
from gong.node.errors import StorageError
from gong.node.protocols.multipaxos import MULTIPAXOS
from gong.node.runtime.bootstrap.recovery import Saved, check_joined, read_back
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import ReplicaId, ReplicaInfo
from tests.support.node.fake_disk import FakeDisk

ONE = ReplicaId(1)
MEMBERS = (ReplicaInfo(ONE, "peer:1", "client:1"), ReplicaInfo(ReplicaId(2), "peer:2", "client:2"))


def started(disk: FakeDisk, members: tuple[ReplicaInfo, ...], *, lost_disk: bool = False) -> Saved:
    machine = SessionedStateMachine(KeyValueStore())
    path = Path("/replica/journal")
    saved = read_back(
        disk, path, "test", ONE, machine,
        protocol=MULTIPAXOS, members=members, lost_disk=lost_disk,
    )  # fmt: skip
    saved.journal.close()
    return saved


def test_editing_the_config_does_not_change_the_persisted_members() -> None:
    disk = FakeDisk()
    assert started(disk, MEMBERS).records == (BeginRecord(MEMBERS),)
    disk.crash()
    assert started(disk, MEMBERS[:1]).records == (BeginRecord(MEMBERS),)


def test_a_joining_replica_keeps_joining_without_the_flag() -> None:
    disk = FakeDisk()
    check_joined(started(disk, ()))
    disk.crash()
    saved = started(disk, MEMBERS)
    assert saved.records == (BeginRecord(()),)
    check_joined(saved)


def test_a_replica_that_started_as_a_member_cannot_join() -> None:
    disk = FakeDisk()
    with pytest.raises(StorageError, match="without --join"):
        check_joined(started(disk, MEMBERS))


def test_a_replica_that_lost_its_disk_starts_with_only_a_rejoin_record() -> None:
    assert started(FakeDisk(), MEMBERS, lost_disk=True).records == (RejoinRecord(),)
