"""Simulate the second cluster that a mistyped `data_dir` creates at the addresses of the first.

It has its own disks, clients and invariants. Each machine runs its replica of one cluster or the
other, and a message reaches whichever runs there, unless the rule for cluster ids refuses it.
"""

from functools import partial
from typing import Final

from msgspec import structs

from gong.harness.simulation.programs.trace import Trace
from gong.harness.store.simulation.cores.cluster import Cluster
from gong.harness.store.simulation.protocols import mutant_of
from gong.node.core.interface import Received
from gong.node.runtime.cluster_id import new_cluster_id
from gong.node.types import ReplicaId
from gong.node.wire.messages import Affiliation


class SecondCluster:
    """Starts on all machines at once."""

    def __init__(self, first: Cluster) -> None:
        seed = first.draws.stream("second cluster").bits() >> 2
        world = structs.replace(first.world, seed=seed, faults=(), reseed=0)
        self._first: Final = first
        self._second: Final = Cluster(world, Trace(), loop=first.loop)
        self._may_link = mutant_of(world).may_link
        first.elsewhere = partial(self._cross, first, self._second)
        self._second.elsewhere = partial(self._cross, self._second, first)
        self._second.begin()

    def stop(self, number: ReplicaId) -> None:
        """Stop one of its replicas permanently."""
        self._second.replicas[number].freeze()
        if (failure := self._second.failure) is not None:
            self._first.fail(failure.kind, failure.rule, f"in the second cluster: {failure.what}")

    def _cross(
        self, source: Cluster, target: Cluster, sender: ReplicaId, to: ReplicaId, message: object
    ) -> None:
        replica = target.replicas[to]
        if replica.core is None:
            return
        if self._may_link(_affiliation(target, to), _affiliation(source, sender), shard=0):
            replica.post(Received(sender, message))
        else:
            self._first.effects["other-cluster-refused"] += 1


def _affiliation(cluster: Cluster, number: ReplicaId) -> Affiliation:
    cluster_id = new_cluster_id(cluster.founding.tokens, now_s=0, is_migrated=False)
    return Affiliation("", number, 0, "", cluster_id, 0, None)
