"""Faults that keep threads of a node from running, as a busy machine or a page fault does.

The supervisor stalls a thread before one of its system calls, where it reads the clock, or at a lock.
A node with a stalled thread may still send heartbeats, so no failover is owed, and these faults are
not `is_confined`.
"""

from random import Random
from typing import Final

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Need, Needs, Placement, Role
from gong.harness.timeline.stalls import Stall

_LENGTHS_AND_GAPS_S: Final = ((0.02, 0.005), (0.08, 0.005), (0.08, 0.005), (0.1, 0.2))
"""The longest stall at a lock, and the longest gap after its start. Most stalls overlap, because they
cost no CPU time and a race may need many tries. With a long gap, the other threads run freely. A
stall lasts at least half as long as the longest, and Go preempts a goroutine only after 10 ms."""
_SHARE_AT_FUNCTIONS: Final = 0.125


class _OfThreads(Fault):
    """The base class of faults that stall threads."""

    needs: Needs = (Need.VIRTUAL_TIME, Need.CLOCK)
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


class StallLocks(_OfThreads):
    """Stalls threads at a few places where they take or release a lock, or enter a function."""

    needs = (*_OfThreads.needs, Need.BREAKPOINTS)
    role, placement = Role.BACKGROUND, (Placement.CONTINUOUS,)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Choose the places, which are the same on all nodes, and the length of the stalls."""
        seed = random.randrange(1, 2**63)
        longest_s, gap_s = random.choice(_LENGTHS_AND_GAPS_S)
        has_no_locks = cluster.stats.effects.get(self.name) == 0
        at_functions = random.random() < _SHARE_AT_FUNCTIONS or has_no_locks
        for node in cluster.nodes:
            cluster.clock(node).stall_at_locks(
                seed, longest_s, longest_gap_s=gap_s, at_functions=at_functions
            )
        details = {"at": "functions" if at_functions else "locks", "longest_s": longest_s}
        cluster.begin(*cluster.nodes, details=details)

    async def heal(self, cluster: ClusterControl) -> None:
        """Record where the threads have stalled."""
        stalls = [
            Stall(cluster.name_of(node), *stall)
            for node in cluster.affected
            for stall in cluster.clock(node).end_lock_stalls()
        ]
        cluster.results["stalls"] = stalls
        cluster.count_effect(len(stalls))
