"""What an operator does to a cluster under load: replace a member, upgrade or restart a node."""

from collections.abc import Awaitable, Callable
from random import Random
from typing import Final

import trio

from gong.harness.cluster.processes import ChangeRefused
from gong.harness.errors import StartError, UserCodeError
from gong.harness.faults.actions.process import KillAll, NodeFault
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Need, Placement
from gong.harness.faults.obstacle import Obstacle

CHANGE_TIMEOUT_S: Final = 30.0
"""How long a refused change is retried. etcd refuses changes for 5 s after a member has connected."""
_RETRY_S: Final = 0.25
_DRAIN_S: Final = 0.05
"""The time that the requests in flight get to finish."""


class Membership(NodeFault):
    """Removes a node from the cluster, and later adds it again without its data."""

    needs = (Need.MEMBERSHIP,)
    stops_gradually = True
    nodes_min = 3
    _is_removed = False

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Remove the target. Its server keeps running and receiving requests, unless it exits."""
        node = cluster.targets[0]
        cluster.begin(node)
        await _change(cluster.remove_node, node)
        self._is_removed = True
        await cluster.sleep(cluster.length_s)

    async def heal(self, cluster: ClusterControl) -> None:
        """Add the node as a new member."""
        if not self._is_removed:
            return  # erasing a node that may still be a member could lose acknowledged writes
        await _change(cluster.add_node, cluster.targets[0])


async def _change(change: Callable[[int], Awaitable[None]], node: int) -> None:
    """Retry a change even past the time limit, because an unconfirmed one may have taken effect."""
    deadline = trio.current_time() + CHANGE_TIMEOUT_S
    while True:
        try:
            return await change(node)
        except ChangeRefused as error:
            if trio.current_time() > deadline:
                raise UserCodeError(
                    f"removing or adding node {node} failed for {CHANGE_TIMEOUT_S:.0f} s: {error}"
                ) from error
        await trio.sleep(_RETRY_S)


class Terminate(NodeFault):
    """Shuts a node down cleanly, and restarts it. Many servers take a snapshot on the way out."""

    needs = (Need.TERMINATE,)
    stops_gradually = True
    variant_of = "kill"  # a system that may not be killed may keep its data only in memory
    is_confined, family = True, "crash"

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Terminate the targets."""
        cluster.begin(*cluster.targets)
        await cluster.terminate(*cluster.targets)


class KillAfterMaintenance(KillAll):
    """Stops the load, calls the adapter's maintenance, and kills all nodes as soon as it returns.

    The nodes then recover from just what a compaction or a checkpoint has left. Under load, the next
    write would store their counters again, and would flush what the maintenance had not.
    """

    needs = (Need.KILL, Need.MAINTENANCE)
    nodes_min, placement, variant_of = 1, (Placement.ALONE,), KillAll.name
    in_all = in_stacks = tests_failover = False
    affects = "completed maintenance"

    async def wait(self, cluster: ClusterControl) -> None:
        """Do not gather requests."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Kill the nodes even if the maintenance is refused, but count that as no effect."""
        name = cluster.results["maintenance"] = random.choice(cluster.maintenance)
        with cluster.steering.taken_over(is_quiet=True):
            await trio.sleep(_DRAIN_S)
            try:
                await cluster.maintain(name, random.choice(cluster.nodes))
                cluster.stats.survey.maintained.add(name)
            except StartError as error:
                cluster.results["error"] = str(error)
            await super().inject(cluster, random)
        cluster.count_effect(int("error" not in cluster.results))


class Upgrade(NodeFault):
    """Restarts one node with the new version, so that later faults meet a mix of versions."""

    needs = (Need.VERSIONS,)
    stops_gradually = True
    affects = "completed upgrade"

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Upgrade the target or else another node, unless all nodes have the new version."""
        new = str(cluster.system.versions[-1])
        old = [node for node in cluster.nodes if cluster.node(node).version != new]
        if not old:
            return
        node = cluster.targets[0] if cluster.targets[0] in old else old[0]
        cluster.begin(node, details={"from": cluster.node(node).version, "to": new})
        await cluster.upgrade(node)
        cluster.count_effect()
        caveats = cluster.stats.caveats
        caveats.pop(self.name, None)
        if len(old) > 1:
            caveats[self.name] = Obstacle(
                f"upgrade reached only {len(cluster.nodes) - len(old) + 1} of {len(cluster.nodes)} "
                "nodes",
                needs_time=True,
            )
