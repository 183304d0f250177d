"""Build the replicas' configuration for a scenario: members, addresses and timing."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final, Literal

import msgspec

from gong.harness.store.simulation.group import Group
from gong.harness.store.simulation.protocols import protocol_of
from gong.harness.store.simulation.worlds.world import Fault, World
from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.settings import Limits, Snapshots, Timing
from gong.node.types import Address, ReplicaId

CLUSTER: Final = "simulated"

_REPLICAS_MAX: Final = 100

LARGE_CHARACTERS: Final = 50_000
_SMALL_BUFFERS: Final = Limits(
    output_bytes_max=2 * LARGE_CHARACTERS, output_total_bytes_max=10 * LARGE_CHARACTERS
)
"""Limits that are as tight for a value of `LARGE_CHARACTERS` as the defaults are for real ones."""


def host_name(number: int, world: World) -> str:
    """Return the machine name of a replica or a client. Clients are numbered from 101."""
    if number > _REPLICAS_MAX:
        return f"client {number}"
    if world.shared_machines:
        return f"machine {1 + (number - 1) % world.replicas}"
    return f"replica {number}"


def config_of(world: World, groups: Sequence[Group]) -> ClusterConfig:
    """Return the configuration including spare replicas, which only joining replicas are given."""
    coordination: Literal["fast", "durable"] = (
        "durable" if world.coordination == "durable" else "fast"
    )
    return ClusterConfig(
        cluster=CLUSTER,
        data_dir=Path("/data"),  # on each simulated disk
        replicas=tuple(_replica(host, group, world) for group in groups for host in group.hosts),
        protocol=world.protocol,
        coordination=coordination,
        timing=_timing(world),
        limits=_SMALL_BUFFERS if world.large_reads else Limits(),
        snapshots=(
            Snapshots(slots=world.snapshot_slots, slots_kept=world.slots_kept)
            if world.snapshot_slots
            else Snapshots()
        ),
    )


def first_config(config: ClusterConfig, groups: Sequence[Group]) -> ClusterConfig:
    """Return the configuration of the initial members, which omits the spare replicas."""
    members = {member for group in groups for member in group.members}
    named = tuple(replica for replica in config.replicas if replica.id in members)
    return msgspec.structs.replace(config, replicas=named)


def with_other_protocol(config: ClusterConfig) -> ClusterConfig:
    """Return the configuration with the wrong protocol."""
    other = "epaxos" if config.protocol == "multipaxos" else "multipaxos"
    return msgspec.structs.replace(config, protocol=other)


def with_other_data_dir(config: ClusterConfig) -> ClusterConfig:
    """Return the configuration with a mistyped `data_dir`.

    The client ports move, too. A client that has not yet used the first cluster cannot know that
    the second one is the wrong one, and its operations would not fit the recorded history.
    """
    replicas = tuple(
        msgspec.structs.replace(
            replica,
            client_address=Address(replica.client_address.host, replica.client_address.port + 1000),
        )
        for replica in config.replicas
    )
    return msgspec.structs.replace(config, data_dir=Path("/dtaa"), replicas=replicas)


def with_address(config: ClusterConfig, fault: Fault) -> ClusterConfig:
    """Return the configuration with a third replica's address for `fault.other`, or a swap."""
    members = {int(replica.id): replica for replica in config.replicas}
    third = next((m for m in members if m not in (fault.target, fault.other)), fault.target)
    wrong = {fault.other: third, third: fault.other} if fault.amount else {fault.other: third}
    return msgspec.structs.replace(
        config,
        replicas=tuple(
            msgspec.structs.replace(
                replica,
                peer_address=members[wrong.get(replica.id, replica.id)].peer_address,
                client_address=members[wrong.get(replica.id, replica.id)].client_address,
            )
            for replica in config.replicas
        ),
    )


def _replica(number: ReplicaId, group: Group, world: World) -> ReplicaConfig:
    machine = host_name(number, world)
    return ReplicaConfig(
        id=number,
        peer_address=Address(machine, 2 * group.shard + 1),
        client_address=Address(machine, 2 * group.shard + 2),
        shard=group.shard,
        process=group.hosts.index(number) + 1 if world.shared_machines else None,
    )


def _timing(world: World) -> Timing:
    """Return twice the election timeout of simulated cores, to allow for reconnecting.

    Scenarios with leases already have long enough timeouts.
    """
    if world.lease_ticks:
        return Timing(
            tick_ms=10,
            election_timeout_ticks=world.election_ticks,
            heartbeat_ticks=world.heartbeat_ticks,
            lease_ticks=world.lease_ticks,
        )
    timing = Timing(
        tick_ms=10,
        election_timeout_ticks=2 * world.election_ticks,
        heartbeat_ticks=max(1, world.election_ticks // 2),
    )
    if protocol_of(world).orders_sessions:
        # As in `gong run`, do not wait for batches, because that delays other shards too.
        return msgspec.structs.replace(timing, batch_wait_ticks=0)
    return timing
