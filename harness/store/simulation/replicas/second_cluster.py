"""Run replicas with a mistyped `data_dir`, which create a second cluster and write to it.

The invariants do not watch them. If the two clusters mix, the replicas of the first one break an
invariant, or its clients record a history that is not linearizable.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from contextvars import ContextVar
from random import Random
from typing import Final

import trio

from gong.clients import ClientError, KvClient, open_client
from gong.node.config import ClusterConfig
from gong.node.errors import TurnedAway
from gong.node.protocols.parts import CoreFactory
from gong.node.runtime.bootstrap.founding import find_identity
from gong.node.runtime.identity import LostItsDisk
from gong.node.runtime.persistence.disk import Disk
from gong.node.runtime.replica import Replica, open_replica
from gong.node.types import ReplicaId

IN_SECOND_CLUSTER: Final[ContextVar[bool]] = ContextVar("IN_SECOND_CLUSTER", default=False)
"""Whether the replica whose code runs belongs to the second cluster."""

_WRITES: Final = 10
"""The writes from each replica. In most scenarios with snapshots, they trigger one."""


@asynccontextmanager
async def open_in_second_cluster(
    config: ClusterConfig, member: ReplicaId, disk: Disk, random: Random, core: CoreFactory
) -> AsyncIterator[Replica]:
    """Run one such replica, and a client that writes to it."""
    IN_SECOND_CLUSTER.set(True)
    try:
        identity = await find_identity(config, member, disk, random)
        is_too_late = isinstance(identity, LostItsDisk)
    except TurnedAway:
        identity, is_too_late = None, True
    if is_too_late:
        # A corrected replica responded before the second cluster was founded. To the first cluster
        # this is a lost disk, which other faults cover, so the replica waits for its correction.
        await trio.sleep_forever()
    async with (
        open_replica(
            config, member, random=random, disk=disk, core=core, identity=identity
        ) as replica,
        trio.open_nursery() as writing,
    ):
        writing.start_soon(_write, config, member, random)
        yield replica
        writing.cancel_scope.cancel()


async def _write(config: ClusterConfig, member: ReplicaId, random: Random) -> None:
    address = config.replica(member).client_address
    async with open_client(shards=[[address]], protocol=config.protocol, random=random) as client:
        for number in range(_WRITES):
            with suppress(ClientError):  # the second cluster loses its majority at some point
                await KvClient(client).put(f"second-{member}", str(number))
