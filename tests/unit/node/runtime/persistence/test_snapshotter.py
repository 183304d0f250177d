"""The task that saves snapshots: what it leaves when it is given up."""

import gc
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import trio

from gong.node.errors import StorageError
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.persistence.snapshots import Policy, save
from gong.node.runtime.persistence.snapshotter import Snapshotter
from tests.support.node.fake_disk import FakeDisk
from tests.support.node.threads import all_taken


class Broken:
    """A disk to which nothing can be written."""

    def open(self, _: Path) -> Broken:
        return self

    def truncate(self, _: int) -> None:
        pass

    def append(self, _: bytes) -> None:
        raise StorageError("the disk is full")

    def close(self) -> None:
        pass


class Counter:
    """A state machine whose state is one part."""

    executed_upto = 1

    def may_capture(self) -> bool:
        return True

    def capture(self) -> object:
        return SimpleNamespace(slot=1)

    def encode(self, _: object) -> Iterator[bytes]:
        yield b"state"


async def test_a_snapshot_that_cannot_be_written_is_not_left_to_the_garbage_collector() -> None:
    """A generator that nobody closes would end in the collector, at any time, with a warning of Trio."""
    parts: dict[str, Any] = {
        "disk": Broken(),
        "journal": SimpleNamespace(path=Path("/data/journal"), length=0, switched_length=0),
        "machine": Counter(),
    }
    snapshots = Snapshotter(
        policy=Policy(slots=1, journal_bytes=1), inbox=Inbox(), newest=None, **parts
    )
    snapshots.consider()
    with pytest.raises(StorageError, match="the disk is full"), trio.fail_after(5), all_taken():
        await snapshots.run()
    await trio.lowlevel.checkpoint()
    gc.collect()


@pytest.mark.parametrize(
    ("is_read", "waited_s", "slots", "is_taken"),
    [(False, 0, 10, True), (True, 0, 19, False), (True, 0, 20, True), (True, 1, 10, True)],
)
async def test_a_snapshot_is_postponed_for_a_while_if_a_peer_needs_the_log_after_the_last(
    is_read, waited_s, slots, is_taken, mock_clock
) -> None:
    newest, captures = save(FakeDisk(), Path("/data"), 1, [bytes(1_000_000)]), []
    machine: Any = SimpleNamespace(
        executed_upto=1,
        may_capture=lambda: True,
        is_replay_slow=lambda: False,
        capture=lambda: captures.append(1),
    )
    journal: Any = SimpleNamespace(path=Path("/data/journal"), length=0, switched_length=0)
    snapshots = Snapshotter(
        disk=FakeDisk(),
        journal=journal,
        policy=Policy(slots=10, journal_bytes=1),
        machine=machine,
        inbox=Inbox(),
        newest=newest,
    )
    if is_read:
        assert newest.image[:10]
    snapshots.consider()
    mock_clock.jump(waited_s)
    machine.executed_upto += slots
    snapshots.consider()
    assert bool(captures) is is_taken
