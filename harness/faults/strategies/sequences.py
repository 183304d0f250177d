"""Faults of several steps, which independent faults at random moments rarely add up to."""

from itertools import permutations
from random import Random
from typing import Final

import trio

from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.partitions import Cut, alone, apart
from gong.harness.cluster.polling import Polling
from gong.harness.faults.actions.partition_steps import partition_step
from gong.harness.faults.actions.process import NodeFault
from gong.harness.faults.control import ELECTION_TIMEOUT_S, ClusterControl
from gong.harness.faults.fault import Fault, Need, Placement, Role

_RECOVERY_SHARES: Final = (0.5, 1.2)
"""When the second kill comes, relative to the length of a restart. A program first has to load, and
a replica still has to catch up when it is healthy."""
_SERVING_SHARE: Final = 0.15
"""The share of the planned length for which each step lets a leader serve."""
_LOOK_AGAIN_S: Final = 0.02


class KillRecovering(NodeFault):
    """Kills a node, and kills it again while it recovers."""

    needs = (Need.KILL,)
    family = "crash"
    in_all, is_momentary, tests_failover = False, True, False

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Interrupt a restart. If the run has had none yet, first measure how long one takes."""
        if not (nodes := cluster.running(*cluster.colocated(*cluster.targets))):
            return
        await cluster.kill(*nodes)
        if not cluster.stats.restarts_s:
            await cluster.start(*nodes)
            await cluster.kill(*nodes)
        delay_s = min(cluster.stats.restarts_s) * random.uniform(*_RECOVERY_SHARES)
        async with trio.open_nursery() as starting:
            starting.start_soon(cluster.start, *nodes)
            await cluster.sleep(delay_s)
            # A launch must not be interrupted.
            while starting.child_tasks and cluster.running(*nodes) != nodes:  # noqa: ASYNC110
                await trio.sleep(_LOOK_AGAIN_S)
            starting.cancel_scope.cancel()
        await cluster.kill(*nodes)


class ReelectLeader(Fault):
    """Deposes the leader, and has it elected again with what it remembers of its earlier term."""

    role, nodes_min = Role.ELECTION, 3
    needs = (Need.LEADER, Ability.CUT)
    placement = (Placement.EVERY_SWARM,)
    in_all, variant_of = False, "partition"
    affects = "elections"
    marks_start = True

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Isolate the leader, let it catch up with its successor, and then isolate the successor."""
        self._cluster, nodes = cluster, cluster.nodes
        serving_s = _SERVING_SHARE * cluster.length_s
        old = cluster.host_of(cluster.targets[0])
        successor = await self._elect(old, list(alone(old, nodes)))
        if successor is None:
            cluster.count_effect(0)
            return
        # After a long absence, the log has outgrown the positions that the old leader remembers.
        is_brief = random.random() < 0.5
        await cluster.sleep(0 if is_brief else serving_s)
        # Two things favor the old leader: a minority falls behind it, and then only the old leader
        # can reach the other voters.
        voters = [node for node in nodes if node not in {old, successor}]
        behind = random.sample(voters, (len(nodes) - 1) // 2)
        await partition_step(
            cluster, "half", behind, list(apart(behind, [n for n in nodes if n not in behind]))
        )
        await cluster.sleep(serving_s * (0.6 if is_brief else 2))
        winner = await self._elect(successor, [*alone(successor, nodes), *permutations(voters, 2)])
        cluster.count_effect(int(winner == old))
        await cluster.sleep(serving_s)

    async def _elect(self, leader: int, cuts: list[Cut]) -> int | None:
        """Cut a leader off, and return the node that takes over, if any."""
        cluster = self._cluster
        before = {*await cluster.leaders(), *cluster.colocated(leader)}
        await partition_step(cluster, "one", [leader], cuts)
        limit_s = max(ELECTION_TIMEOUT_S / 2, cluster.length_s)
        polling = Polling(_LOOK_AGAIN_S)
        with trio.move_on_at(min(cluster.deadline, trio.current_time() + limit_s)):
            while not (new := {*await cluster.leaders()} - before):
                await polling.pause()
            return cluster.host_of(min(new))
        return None
