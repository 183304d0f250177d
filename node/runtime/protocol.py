"""Derive a replica's protocol and core settings from the configuration."""

from gong.node.config import ClusterConfig
from gong.node.core.settings import Settings
from gong.node.protocols.parts import CoreFactory, ReplicaParts, Surroundings, parts_of
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import ReplicaId


def protocol_of(
    config: ClusterConfig,
    replica: ReplicaId,
    core: CoreFactory | None,
    machine: SessionedStateMachine | None = None,
) -> tuple[ReplicaParts, SessionedStateMachine, CoreFactory]:
    """Return the configured protocol, its state machine, and the factory for its core."""
    parts = parts_of(config.rules)
    machine = machine or parts.machine(KeyValueStore())
    around = Surroundings(
        machine=machine,
        shard=config.replica(replica).shard,
        shards=tuple(config.group(shard) for shard in range(len(config.shards))),
        coordination=config.coordination,
    )
    return parts, machine, parts.core_among(around, core)


def settings_of(config: ClusterConfig) -> Settings:
    """Return the settings that the core takes from the configuration."""
    return Settings(
        election_timeout_ticks=config.timing.election_timeout_ticks,
        heartbeat_ticks=config.timing.heartbeat_ticks,
        batch_wait_ticks=config.timing.batch_wait_ticks,
        lease_ticks=config.timing.lease_ticks,
        clock_drift_percent=config.timing.clock_drift_percent,
        tick_ns=config.timing.tick_ms * 1_000_000,
        log_slots_kept=config.snapshots.slots_kept,
    )
