"""Reach the deep compactions of a store on the machine's own file system.

A store writes each value many times, and each of those writes costs CPU time on gong's file system.
Without it, the same time suffices for several times as much data, and the machine needs no FUSE.
"""

from collections.abc import Iterator
from random import Random

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.drill import Drill
from gong.harness.faults.drills.work import BULK_WRITES, WRITES_PER_STEP, Work
from gong.harness.faults.fault import Actions, Need
from gong.harness.faults.plan import Step


class KillAfterBulk(Drill):
    """Writes tens of megabytes with reads in between, and then restarts a node and reads again."""

    needs = (Need.KILL, Need.REQUESTS)
    variant_of, family = "kill", "crash"
    affects = "acknowledged write"

    @property
    def actions(self) -> Actions:
        """Writes with their reads, and the restart with its reads."""
        return {"write": self._write, "restart": self._restart}

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        """Propose the writes in several steps, of which shrinking may need only some."""
        left, node = cluster.stats.survey.writes_max or BULK_WRITES, random.choice(cluster.nodes)
        while left > 0:
            options = {"count": min(left, WRITES_PER_STEP)}
            yield Step(kind="write", target=node, options=options, stays=True)
            left -= WRITES_PER_STEP
        yield Step(kind="restart", target=node, stays=True)

    async def _write(self, cluster: ClusterControl, random: Random, *, count: int) -> None:
        work = Work(cluster, self.ledger, (cluster.targets or cluster.nodes)[0])
        if await work.find_server(random):
            await work.write(count, random)
            await work.read(count // 2, random)
        cluster.count_effect(work.served_writes)

    async def _restart(self, cluster: ClusterControl, random: Random) -> None:
        work = Work(cluster, self.ledger, (cluster.targets or cluster.nodes)[0])
        await cluster.kill(work.victim)
        await cluster.undo()
        if await work.find_server(random, is_read=True):
            await work.read(WRITES_PER_STEP, random)
