"""Build the components of a cluster, with a mutant's replacements if there is one."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

from gong.harness.simulation.programs.draws import StreamRandom
from gong.harness.store.simulation.cluster import SimulatedCluster
from gong.harness.store.simulation.judging.watching import CountingStore
from gong.harness.store.simulation.protocols import mutant_of, protocol_of, simulated
from gong.harness.store.simulation.tagged import TaggedStore
from gong.harness.store.simulation.worlds.small_limits import limited, sessions_max
from gong.harness.store.simulation.worlds.world import TICK
from gong.node.core.interface import Core, Snapshot
from gong.node.core.settings import Settings
from gong.node.protocols.parts import Surroundings, parts_of
from gong.node.runtime.persistence.snapshots import Policy
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import ReplicaId

_NEVER: Final = 1 << 62


class Parts:
    """Creates the cores, journals and state machines for one scenario."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster: Final = cluster
        world = cluster.world
        self.mutant: Final = mutant_of(world)
        """The components that a mutant may replace."""
        self._settings = Settings(
            election_timeout_ticks=world.election_ticks,
            heartbeat_ticks=world.heartbeat_ticks or max(1, world.election_ticks // 3),
            lease_ticks=world.lease_ticks,
            tick_ns=TICK,
            chunk_bytes_max=world.chunk_bytes,
            log_slots_kept=world.slots_kept,
        )
        self.policy: Final = Policy(slots=world.snapshot_slots or _NEVER, journal_bytes=_NEVER)
        """When a replica takes a snapshot."""
        self._settings = limited(self._settings, world)
        self._sessions_max = sessions_max(world)
        protocol = protocol_of(world)
        self.replica: Final = parts_of(protocol)
        """What the replicas of the protocol are made of."""
        self._arguments: Final = simulated(protocol).arguments(world)

    def core(
        self,
        replica: ReplicaId,
        random: StreamRandom,
        records: Iterable[Any],
        snapshot: Snapshot | None,
        machine: SessionedStateMachine,
        *,
        named: Sequence[ReplicaId],
        lease_factor: int = 1,
    ) -> Core[Any, Any]:
        """Create a core from `records` and a `snapshot`. `machine` executes what it chooses.

        `named` lists the members in its configuration, and `lease_factor` multiplies its leases.
        """
        settings = replace(
            self._settings,
            lease_ticks=lease_factor * self._settings.lease_ticks,
            election_timeout_ticks=lease_factor * self._settings.election_timeout_ticks,
        )
        around = Surroundings(
            machine=machine,
            shard=self._cluster.group_of(replica).shard,
            shards=tuple(group.members for group in self._cluster.groups),
            coordination=self._cluster.world.coordination,
        )
        core: Core[Any, Any] = self.replica.core_among(around, self.mutant.core)(
            replica=replica,
            members=named,
            settings=settings,
            random=random,
            records=records,
            snapshot=snapshot,
            **self._arguments,
        )
        return core

    def store(self, replica: ReplicaId) -> CountingStore:
        """Create an empty key-value store."""
        orders, shard = self._cluster.orders, self._cluster.group_of(replica).shard
        if orders is None:
            return CountingStore()
        return TaggedStore(
            partial(orders.note, shard, replica),
            partial(orders.note_read, shard),
            self._cluster.world.value_max,
        )

    def machine(self, store: CountingStore) -> SessionedStateMachine:
        """Create an empty state machine."""
        if self.mutant.machine is not None:
            return self.mutant.machine(store)
        return self.replica.machine(store, sessions_max=self._sessions_max)
