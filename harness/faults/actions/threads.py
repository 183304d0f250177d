"""Faults that keep threads of a node from running, as a busy machine or a page fault does.

The supervisor stalls a thread before one of its system calls, or briefly where it reads the clock. A
node with a stalled thread may still send heartbeats, so no failover is owed, and these faults are not
`is_confined`.
"""

from random import Random

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Need, Placement, Role


class _OfThreads(Fault):
    """The base class of faults that stall threads."""

    needs = (Need.VIRTUAL_TIME, Need.CLOCK)
    variant_of, affects = "pause", "threads"
    marks_start = True
    in_all = tests_failover = False

    async def heal(self, cluster: ClusterControl) -> None:
        """Let the threads run again."""
        cluster.count_effect(sum(cluster.clock(node).end_starvation() for node in cluster.affected))


class StarveThread(_OfThreads):
    """Stops one thread of a node in the middle of its work, while the others go on."""

    role = Role.NODE

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Stop the thread that makes one of the next system calls."""
        for node in cluster.targets:
            cluster.clock(node).starve(one_in=random.choice((10, 50)))
        cluster.begin(*cluster.targets)


class StallThreads(_OfThreads):
    """Stalls the threads of all nodes often and briefly, so that requests overtake each other."""

    role, placement = Role.BACKGROUND, (Placement.CONTINUOUS,)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Choose between frequent short stalls and rare long ones."""
        one_in, longest_s = random.choice(((10, 0.01), (30, 0.03), (100, 0.1)))
        for node in cluster.nodes:
            cluster.clock(node).starve(one_in, longest_s)
        cluster.begin(*cluster.nodes, details={"longest_s": longest_s})
