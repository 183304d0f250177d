"""Faults of several steps, which independent faults at random moments rarely add up to."""

from collections.abc import Iterator
from itertools import permutations
from random import Random
from typing import Final

from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.partitions import alone, apart
from gong.harness.faults.actions.partition_steps import isolate, partition_step
from gong.harness.faults.actions.process import NodeFault
from gong.harness.faults.control import ELECTION_TIMEOUT_S, ClusterControl
from gong.harness.faults.fault import Actions, Need, Placement, Role, Strategy
from gong.harness.faults.moments.watch import LEADER
from gong.harness.faults.plan import Moment, Seconds, Step

_RECOVERY_SHARES: Final = (0.5, 1.2)
"""When the second kill comes, relative to the length of a restart. A program first has to load, and
a replica still has to catch up when it is healthy."""
_SERVING_SHARE: Final = 0.15
"""The share of the planned length for which each step lets a leader serve."""


class KillRecovering(Strategy, NodeFault):
    """Kills a node, and kills it again while it recovers."""

    needs = (Need.KILL,)
    family = "crash"
    in_all = tests_failover = False

    @property
    def actions(self) -> Actions:
        """A restart that is complete before the next step."""
        return {"restart": _restart}

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        """Interrupt a restart. If the run has had none yet, first measure how long one takes."""
        if not cluster.stats.restarts_s:
            yield Step(kind="restart")
        yield Step(kind="kill")
        restart_s = min(cluster.stats.restarts_s, default=0.0)
        yield Step(kind="kill", start_s=round(restart_s * random.uniform(*_RECOVERY_SHARES), 4))


async def _restart(cluster: ClusterControl, _random: Random) -> None:
    await cluster.kill(*cluster.targets)
    await cluster.undo()


class ReelectLeader(Strategy):
    """Deposes the leader, and has it elected again with what it remembers of its earlier term."""

    role, nodes_min = Role.ELECTION, 3
    needs = (Need.LEADER, Ability.CUT)
    placement = (Placement.EVERY_SWARM,)
    in_all, variant_of = False, "partition"
    affects = "elections"
    is_momentary = False

    @property
    def actions(self) -> Actions:
        """The actions for the old leader, for its successor, and for the winner."""
        return {"isolate": isolate, "depose": self._depose, "serve": self._serve}

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps."""
        self._old = cluster.host_of(cluster.targets[0])
        cluster.count_effect(0)
        await super().inject(cluster, random)

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        """Isolate the leader, let it catch up with its successor, and then isolate the successor."""
        serving_s = _SERVING_SHARE * cluster.length_s
        elected = Moment(
            LEADER, nodes="others", within_s=max(ELECTION_TIMEOUT_S / 2, cluster.length_s)
        )
        yield Step(kind="isolate", stays=True)
        # After a long absence, the log has outgrown the positions that the old leader remembers.
        absent, behind = (0, 0.6) if random.random() < 0.5 else (1, 2)
        options = {
            "absent_s": round(absent * serving_s, 3),
            "behind_s": round(behind * serving_s, 3),
        }
        yield Step(kind="depose", at=elected, options=options, stays=True)
        if cluster.event:
            yield Step(kind="serve", at=elected, length_s=round(serving_s, 3))

    async def _depose(
        self, cluster: ClusterControl, random: Random, *, absent_s: Seconds, behind_s: Seconds
    ) -> None:
        """Let a minority fall behind the old leader, and then let only that reach the voters."""
        nodes, successor = cluster.nodes, cluster.host_of(cluster.targets[0])
        await cluster.sleep(absent_s)
        voters = [node for node in nodes if node not in {self._old, successor}]
        behind = random.sample(voters, (len(nodes) - 1) // 2)
        await partition_step(
            cluster, "half", behind, apart(behind, [n for n in nodes if n not in behind])
        )
        await cluster.sleep(behind_s)
        cuts = [*alone(successor, nodes), *permutations(voters, 2)]
        await partition_step(cluster, "one", [successor], cuts)

    async def _serve(self, cluster: ClusterControl, _random: Random) -> None:
        cluster.count_effect(int(self._old in cluster.targets))
