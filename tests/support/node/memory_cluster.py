"""Whole replicas of any protocol, on a network and disks in memory."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from itertools import count
from pathlib import Path
from random import Random
from typing import Any

import pytest
import trio

from gong.clients import shard_of
from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.runtime.replica import Replica, open_replica
from gong.node.settings import Limits, Timing
from gong.node.types import Address, ReplicaId
from tests.support.node.fake_disk import FakeDisk
from tests.support.node.streams import FakeNetwork, fake_network


def memory_network(monkeypatch: pytest.MonkeyPatch) -> FakeNetwork:
    """Patch the network, and run the work of threads in place, so that a mock clock can be used."""

    async def run_here(function: Callable[..., Any], *arguments: object, **_: object) -> Any:  # noqa: ANN401
        await trio.lowlevel.checkpoint()
        return function(*arguments)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_here)
    return fake_network(monkeypatch)


def key_in(shard: int, name: str = "k") -> str:
    """Return a key that belongs to this one of two shards."""
    return next(key for n in count() if shard_of(key := f"{name}{n}", 2) == shard)


class MemoryCluster:
    """Two shards. Replica N has the client address `client:N`."""

    def __init__(self, config: ClusterConfig, nursery: trio.Nursery) -> None:
        self.config = config
        self.shards = [[f"client:{replica}" for replica in shard] for shard in config.shards]
        self.running: dict[int, Replica] = {}
        self._scopes: dict[int, trio.CancelScope] = {}
        self._nursery = nursery

    async def start(self, number: ReplicaId) -> None:
        async def serve(task_status: trio.TaskStatus[None]) -> None:
            with trio.CancelScope() as self._scopes[number]:
                async with open_replica(
                    self.config, number, random=Random(number), disk=FakeDisk()
                ) as self.running[number]:
                    task_status.started()
                    await trio.sleep_forever()

        await self._nursery.start(serve)

    async def stop(self, *numbers: int) -> None:
        for number in numbers:
            del self.running[number]
            self._scopes[number].cancel()
        await trio.sleep(0.01)


@asynccontextmanager
async def memory_cluster(
    protocol: str, *, replicas: int = 1, limits: Limits | None = None
) -> AsyncIterator[MemoryCluster]:
    """Run two shards with `replicas` each. Call `memory_network` first."""
    config = ClusterConfig(
        cluster="test",
        data_dir=Path("/data"),
        protocol=protocol,
        replicas=tuple(
            ReplicaConfig(
                id=ReplicaId(number),
                peer_address=Address("peer", number),
                client_address=Address("client", number),
                shard=(number - 1) // replicas,
            )
            for number in range(1, 2 * replicas + 1)
        ),
        timing=Timing(tick_ms=50, election_timeout_ticks=10, heartbeat_ticks=2),
        limits=limits or Limits(),
    )
    async with trio.open_nursery() as nursery:
        cluster = MemoryCluster(config, nursery)
        for replica in config.replicas:
            await cluster.start(replica.id)
        yield cluster
        nursery.cancel_scope.cancel()
