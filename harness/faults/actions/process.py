"""Process faults: kill a leader, any node or all nodes and restart them, or pause a node.

If a process runs replicas of several shards, a kill takes down one replica of each. Leaders are
targeted shard by shard, and every shard that lost its leader must elect a new one before the next
fault.
"""

import time
from collections.abc import Sequence
from random import Random
from typing import Final

import trio

from gong.harness.faults.control import ELECTION_TIMEOUT_S, ClusterControl
from gong.harness.faults.fault import Family, Fault, Need, Needs, Placement, Role
from gong.harness.faults.interface import Kill

IN_FLIGHT_TRIES: Final = 20
DOWN_MIN_S: Final = 0.5
"""The downtime of a killed node if no plan says otherwise. The others make progress without it."""
_OUTAGES_S: Final = (40.0, 40.0, 75.0, 75.0, 150.0, 330.0, 660.0)
"""They outlast the usual limits on retries. An idle system costs CPU time too, so most are short."""


class NodeFault(Fault):
    """The base class of faults that hit a node while many operations are in flight."""

    role = Role.NODE
    marks_start = True
    tries = 1

    async def wait(self, cluster: ClusterControl) -> None:
        """Wait until many operations are in flight."""
        await cluster.wait_in_flight(self.tries)


class KillOne(NodeFault):
    """Kills a node, whether or not it is the leader."""

    name = "kill"
    needs: Needs = (Need.KILL,)
    placement: tuple[Placement, ...] = (Placement.ON_FOLLOWER, Placement.END_OF_PARTITION)
    family: Family = "crash"
    is_confined = True

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Kill the targets."""
        await self._kill(cluster, cluster.targets)

    async def _kill(self, cluster: ClusterControl, nodes: Sequence[int]) -> None:
        await cluster.kill(*nodes, only_main=Need.CHILDREN in self.needs)


class KillMain(KillOne):
    """Kills only the main process of a node. Its children live on, as after a real crash."""

    needs, placement = (Need.KILL, Need.CHILDREN), ()
    stops_gradually = True


class KillForMinutes(KillOne):
    """Kills a node for up to 11 minutes, and beyond the time limit, so that retries run out."""

    needs, placement = (Need.KILL, Need.VIRTUAL_TIME), (Placement.LAST, Placement.ALONE)
    variant_of = "kill"
    # No requests are sent during most of the outage, so it says nothing about progress.
    in_all = is_confined = tests_failover = False

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Keep the targets down. No fault follows, because the others may be slow to reconnect."""
        left_s = cluster.deadline - trio.current_time() if cluster.planned else 0.0
        outage_s = max(random.choice(_OUTAGES_S), left_s)
        await cluster.kill(*cluster.targets)
        # A delay that doubles can reach the length of the outage, and jitter may double it again.
        cluster.stats.backoff_s = max(cluster.stats.backoff_s, 2 * outage_s)
        await trio.sleep(outage_s)

    async def heal(self, cluster: ClusterControl) -> None:
        """Restart the targets."""
        await cluster.start(*cluster.affected, grace_s=cluster.stats.backoff_s)


class KillLeader(NodeFault):
    """Kills the leader while many operations are in flight."""

    role, nodes_min = Role.LEADER, 3
    needs = (Need.LEADER, Need.KILL)
    is_confined, family = True, "crash"
    tries = IN_FLIGHT_TRIES

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Kill a leader, and wait for a new leader."""
        if second := await cluster.second_leader(random):
            await cluster.kill(*cluster.targets, *second)
            return  # a missing failover would prove nothing
        leaders = cluster.running(*cluster.targets)
        if not leaders:
            return
        # Nothing is awaited between here and the signal, so this snapshot stays accurate.
        leadership = cluster.leadership(*leaders)
        kill = Kill(leaders[0], leadership.ballot, cluster.in_flight, fault=self.name)
        kill.time, kill.shards = time.monotonic_ns(), dict.fromkeys(leadership.shards)
        is_alone = cluster.is_alone  # another fault may well prevent an election
        await cluster.kill(*leaders, details=leadership.details)
        killed_at = trio.current_time()
        if is_alone:
            cluster.stats.kills.append(kill)
            # This limit only lets the plan go on. A later election is read from the history.
            with trio.move_on_after(ELECTION_TIMEOUT_S):
                await leadership.wait_successors()
                kill.new_leader_s = trio.current_time() - killed_at


class KillAll(KillOne):
    """Kills all nodes at once, so that only the state on disk survives."""

    role, nodes_min = Role.CLUSTER, 2
    placement: tuple[Placement, ...] = ()
    in_stacks = True

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Kill all nodes."""
        nodes = cluster.colocated(*cluster.nodes)
        self._leadership = cluster.leadership(*nodes)
        await self._kill(cluster, nodes)

    async def heal(self, cluster: ClusterControl) -> None:
        """Restart the nodes, and let them elect a leader before the next fault."""
        await cluster.restore()
        with trio.move_on_after(ELECTION_TIMEOUT_S):
            await self._leadership.wait_successors()


class PauseOne(NodeFault):
    """Pauses a node with SIGSTOP. It looks dead, and then resumes unaware of the pause."""

    name = "pause"
    needs: Needs = (Need.PAUSE,)
    is_confined, family = True, "pause"

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Pause the targets."""
        await cluster.pause(*cluster.targets)


class PauseLeader(PauseOne):
    """Pauses the leader, which on resuming does not know that it may have been replaced."""

    role, nodes_min = Role.LEADER, 2
    needs = (Need.LEADER, Need.PAUSE)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Pause the targets."""
        await cluster.pause(*cluster.targets, *await cluster.second_leader(random))
