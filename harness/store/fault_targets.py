"""gong's own replicas as targets for a nemesis. Leaders are identified from replicas' statuses.

With several shards, killing a replica also kills the other replicas in its process.
"""

from collections.abc import Mapping

import trio

from gong.harness.cluster.leadership import Leadership
from gong.harness.cluster.network.interface import Network
from gong.harness.concurrency.waiting import note_disturbance
from gong.harness.store.adapter import RunningStore
from gong.harness.store.cluster import LocalCluster
from gong.harness.store.leader_observer import Observer
from gong.harness.store.membership import Membership
from gong.node.types import ReplicaId


class Replicas:
    """Implements `gong.harness.faults.interface.Cluster`."""

    def __init__(
        self, cluster: LocalCluster, observer: Observer, network: Network | None = None
    ) -> None:
        self._cluster = cluster
        self._observer = observer
        membership = Membership(cluster, observer)
        self.remove_node, self.add_node = membership.remove, membership.add
        self.nodes = cluster.replicas
        self.start, self.log_of = cluster.start, cluster.log_of
        self.is_up, self.processes = cluster.is_up, cluster.processes
        self.check_alive, self.allow_exit = cluster.check_alive, cluster.allow_exit
        self.pause, self.resume, self.use_clock = cluster.pause, cluster.resume, cluster.use_clock
        self.network = network
        self.system = RunningStore(cluster)
        self.places = self.system.places

    def named(self, node: int) -> Mapping[str, object]:
        """Return the fields that identify the node in annotations."""
        return {"replica": node}

    def has_finished(self, node: int) -> bool:
        """Return False, because a replica serves until it is stopped."""
        return False

    def kill(self, node: int) -> None:
        """Send SIGKILL to the node's process."""
        self._cluster.kill(ReplicaId(node))
        for replica in self._cluster.beside(ReplicaId(node)):
            self._observer.forget(replica)

    kill_main = kill  # the process has no children

    async def settle(self) -> None:
        """Return at once, because signals need no waiting."""
        note_disturbance()

    async def leaders(self) -> list[int]:
        """Return the latest leader of each shard, which the observer keeps polling for."""
        await trio.lowlevel.checkpoint()
        return [seen.leader for seen in self._observer.shards if seen.leader is not None]

    async def wait_leader(self) -> int:
        """Wait for the leader of any shard."""
        shards = self._observer.shards
        await self._observer.wait(lambda: any(seen.leader is not None for seen in shards))
        return next(seen.leader for seen in shards if seen.leader is not None)

    def leads(self, node: int) -> bool:
        """Whether it is the latest leader of its shard."""
        shard = self._cluster.config.replica(ReplicaId(node)).shard
        return self._observer.shards[shard].leader == node

    def leadership(self, *nodes: int) -> Leadership:
        """Describe the leaderships that end if these nodes are killed."""
        dying = {each for node in nodes for each in self._cluster.beside(ReplicaId(node))}
        bereft = [
            (number, seen.ballot)
            for number, seen in enumerate(self._observer.shards)
            if seen.leader in dying or len(dying) == len(self.nodes)
        ]
        details: dict[str, object] = {}
        ballot = ""
        if len(nodes) == 1:
            shard = self._cluster.config.replica(ReplicaId(nodes[0])).shard
            ballot = str(self._observer.shards[shard].ballot)
            details["ballot"] = ballot
            if len(self._observer.shards) > 1:
                details["shards"] = [number for number, _ in bereft]

        def has_successors() -> bool:
            shards = self._observer.shards
            return all(shards[n].leader is not None and shards[n].ballot > b for n, b in bereft)

        async def wait_successors() -> None:
            if self._cluster.config.rules.has_leader:
                await self._observer.wait(has_successors)
            if len(dying) == len(self.nodes):
                await self._observer.wait(self._observer.all_led)

        has_several = len(self._observer.shards) > 1
        return Leadership(
            ballot=ballot,
            shards=[str(number) for number, _ in bereft] if has_several else (),
            details=details,
            has_successors=has_successors,
            wait_successors=wait_successors,
        )
