"""Faults that make clients slow, as a busy machine or a garbage collection does.

A stalled client may hold a lock that all others need, so these faults are not `is_confined`.
"""

from random import Random
from typing import Final

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Need, Placement, Role
from gong.harness.virtual.client_stalls import begin_stalls, end_stalls

_SHORT_STALLS: Final = ((3, 0.01), (5, 0.03), (15, 0.1))
"""One in so many waits ends with a stall of up to this length, in which other operations complete."""
_PAUSES: Final = (0.1, 0.5, 2.0)
"""The longest pause of an injection, as a multiple of the timeout of an operation."""
_WAITS_PER_PAUSE: Final = 8
"""A transaction has about this many statements, and a pause should be able to follow any of them."""


class _OfClients(Fault):
    """The base class of faults that stall clients."""

    role = Role.BACKGROUND
    needs = (Need.CLIENTS, Need.VIRTUAL_TIME)
    affects = "clients"
    marks_start = True
    in_all = tests_failover = False

    async def heal(self, cluster: ClusterControl) -> None:
        """Let the clients run again."""
        cluster.results["client_stalls"] = stalls = end_stalls()
        cluster.count_effect(stalls)


class StallClients(_OfClients):
    """Stalls all clients and the threads of their drivers often and briefly, within operations."""

    placement = (Placement.CONTINUOUS,)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Choose between frequent short stalls and rarer, longer ones."""
        one_in, longest_s = random.choice(_SHORT_STALLS)
        cluster.begin(details={"longest_s": longest_s})
        begin_stalls(one_in=one_in, longest_s=longest_s, are_long=False)


class PauseClient(_OfClients):
    """Stops one client after another within an operation, sometimes beyond its timeout."""

    variant_of = StallClients.name

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Choose the length of the pauses."""
        longest_s = random.choice(_PAUSES) * cluster.system.operation_timeout_s
        cluster.begin(details={"longest_s": longest_s})
        begin_stalls(one_in=_WAITS_PER_PAUSE, longest_s=longest_s, are_long=True)
