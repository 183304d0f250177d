"""The steps around `open_replica` that every replica on a real disk needs."""

from collections.abc import Iterator
from contextlib import contextmanager

import trio

from gong.node.config import ClusterConfig
from gong.node.errors import Damaged, StorageError
from gong.node.protocols.parts import parts_of
from gong.node.runtime.bootstrap.recovery import mending
from gong.node.runtime.bootstrap.rollback_guard import Remembered
from gong.node.runtime.persistence.disk import OsDisk
from gong.node.types import ReplicaId


@contextmanager
def with_repair_advice(config: ClusterConfig, replica: ReplicaId) -> Iterator[None]:
    """Add repair instructions to an error that reports a damaged disk."""
    try:
        yield
    except Damaged as error:
        members = len(config.group(config.replica(replica).shard))
        advice = mending(members, parts_of(config.rules))
        raise StorageError(f"{error}. To repair the replica, {advice}") from error


async def load_remembered(config: ClusterConfig, replica: ReplicaId) -> Remembered:
    """Load the votes that the replica's previous incarnation recorded. Raises StorageError."""
    journal, owner = config.journal_path(replica), config.journal_owner(replica)
    remembered = Remembered(OsDisk(), journal, owner, replica)
    await trio.to_thread.run_sync(remembered.load)
    return remembered
