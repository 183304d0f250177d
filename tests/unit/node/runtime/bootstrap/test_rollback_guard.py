"""What was vouched for is remembered over restarts, beside the directory that may be an old copy."""

from pathlib import Path

import pytest
import trio
import trio.testing

from gong.node.core.ballot import Ballot
from gong.node.core.multipaxos.messages import Accepted, Fetch
from gong.node.errors import OldCopy
from gong.node.protocols.multipaxos import MULTIPAXOS
from gong.node.runtime.bootstrap.rollback_guard import Remembered
from gong.node.runtime.persistence.disk import OsDisk
from gong.node.runtime.persistence.journal import open_journal
from gong.node.types import ReplicaId
from gong.node.wire.messages import HardState

ONE = ReplicaId(1)
BALLOT = Ballot(1, ONE)


@pytest.fixture
def journal(tmp_path: Path) -> Path:
    """In which something stands."""
    path = tmp_path / "replica-1" / "journal"
    begun, _ = open_journal(OsDisk(), path, "test", ONE)
    begun.append([b"something"])
    begun.sync()
    begun.close()
    return path


def life(journal: Path, hard_state: HardState | None, *, owner: str = "test") -> Remembered:
    """A start of replica 1 whose disk knows of `hard_state`."""
    remembered = Remembered(OsDisk(), journal, owner, ONE)
    remembered.load()
    remembered.check(MULTIPAXOS.vouches, hard_state, "Move it")
    return remembered


def wipe(journal: Path) -> None:
    journal.unlink()


def upto(slot: int) -> HardState:
    return HardState(1, ONE, (slot,))


async def vote(journal: Path, slot: int) -> None:
    """Replica 1 votes, and is killed."""
    remembered = life(journal, upto(0))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(remembered.keep)
        remembered.on_said(Fetch(1))
        await trio.testing.wait_all_tasks_blocked()
        assert not remembered.path.exists(), "that was no vote"
        remembered.on_said(Accepted(BALLOT, slot))
        with trio.fail_after(10):
            while not remembered.path.exists():  # noqa: ASYNC110 - a file sets no Event
                await trio.sleep(0.001)
        nursery.cancel_scope.cancel()


async def test_an_old_copy_is_noticed_by_the_replica_itself(journal: Path) -> None:
    await vote(journal, 7)
    life(journal, upto(7))
    with pytest.raises(
        OldCopy,
        match=r"replica 1 is an old copy: it has voted in slot 7, .* slot 6. Move it. .* move /",
    ):
        life(journal, upto(6))


@pytest.mark.parametrize("length", [87, 512, 700])
async def test_previous_contents_are_overwritten_regardless_of_length(
    journal: Path, length: int
) -> None:
    path = journal.parent.with_name("heard-1")
    path.write_bytes(b"x" * length)
    remembered = life(journal, upto(0))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(remembered.keep)
        remembered.on_said(Accepted(BALLOT, 9))
        with trio.fail_after(10):
            while path.read_bytes().strip(b"x") == b"":  # noqa: ASYNC110 - a file sets no Event
                await trio.sleep(0.001)
        nursery.cancel_scope.cancel()
    with pytest.raises(OldCopy, match="it has voted in slot 9, "):
        life(journal, upto(8))


async def test_a_lost_disk_is_not_taken_for_a_rollback(journal: Path) -> None:
    await vote(journal, 7)
    life(journal, None)


async def test_starting_a_new_journal_removes_the_guard_file(journal: Path) -> None:
    """The cluster may be another one, in the same place."""
    await vote(journal, 7)
    wipe(journal)
    assert not life(journal, upto(0)).path.exists()


@pytest.mark.parametrize("damage", [b"", b"\0" * 99, b"00000000 {}"])
async def test_a_damaged_guard_file_reports_no_rollback(journal: Path, damage: bytes) -> None:
    await vote(journal, 7)
    path = journal.parent.with_name("heard-1")
    path.write_bytes(damage)
    life(journal, upto(6))


async def test_a_guard_file_of_another_cluster_is_ignored(journal: Path) -> None:
    await vote(journal, 7)
    life(journal, upto(6), owner="other")
