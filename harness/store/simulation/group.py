"""A group: the replicas of one shard, which have their own log, quorum and leader."""

from collections.abc import Callable, Sequence
from typing import Final

from msgspec import structs

from gong.harness.store.simulation.disk_damage import Atlas
from gong.harness.store.simulation.judging.orders import Orders
from gong.harness.store.simulation.protocols import mutant_of, protocol_of, simulated
from gong.harness.store.simulation.worlds.world import ALL_SHARDS, Fault, World
from gong.node.core.interface import Status
from gong.node.types import ReplicaId, Role

StatusOf = Callable[[ReplicaId], Status | None]
"""Returns the status of a replica's core, or None if the replica is not serving."""

_SHARES: Final = 1_000_000
"""Larger than any fault number, so that the faults derived for each shard get distinct numbers."""


class Group:
    """One shard of a scenario, with its invariant checks."""

    def __init__(
        self, shard: int, hosts: Sequence[ReplicaId], world: World, status: StatusOf
    ) -> None:
        self.shard: Final = shard
        self.hosts: Final = tuple(hosts)
        """All replicas of the shard, whether or not they are currently members."""
        self.members: Final = self.hosts[: world.replicas]
        """The initial members."""
        parts = simulated(protocol_of(world))
        self.invariants: Final = parts.watcher(self.hosts, self.members)
        self.invariants.compares_states = mutant_of(world).is_looked_for
        self.pending_operations: Final = parts.pending_operations
        self.atlas: Final = Atlas(self.members)
        self._status = status

    @property
    def leader(self) -> ReplicaId | None:
        """The leader with the highest ballot, if there is one."""
        leading = [
            (status.ballot, host)
            for host in self.hosts
            if (status := self._status(host)) is not None and status.role is Role.LEADER
        ]
        return max(leading)[1] if leading else None


def groups_of(world: World, status: StatusOf) -> tuple[Group, ...]:
    """Return the shards of a scenario. Replicas are numbered from 1 across all shards."""
    size = world.replicas + world.spares
    return tuple(
        Group(shard, [ReplicaId(shard * size + place + 1) for place in range(size)], world, status)
        for shard in range(world.shards)
    )


def orders_of(world: World) -> Orders | None:
    """Return a record for the shards' execution orders, if the protocol orders sessions."""
    return Orders(world.shards) if protocol_of(world).orders_sessions else None


def shares(fault: Fault, groups: Sequence[Group]) -> list[tuple[Group, Fault]]:
    """Return each shard that a fault affects, with a fault that can be healed separately."""
    if fault.shard != ALL_SHARDS:
        return [(groups[fault.shard % len(groups)], fault)]
    return [
        (group, structs.replace(fault, number=_SHARES * (group.shard + 1) + fault.number))
        for group in groups
    ]
