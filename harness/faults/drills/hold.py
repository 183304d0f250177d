"""Keep a majority as it is until it serves a write, or until its stall can be judged.

The next fault, or the healing, would usually set a stuck cluster in motion again. TigerBeetle's
simulator tests liveness in the same way. This module only gives the system its time, and records
that. `gong.harness.run.checks.progress` judges the record.
"""

from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Final

import trio

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.record import HOLD, HOLD_ENDS

USUAL_HOLD_S: Final = 90.0
"""The time that a run must have left for a hold, unless the system has declared longer limits."""
_BACKOFF_MAX_S: Final = 60.0
_PAUSE_MIN_S: Final = 0.5


class Hold:
    """The holds of one trial."""

    def __init__(self, cluster: ClusterControl) -> None:
        self._cluster, self._limits = cluster, cluster.progress_limits
        self._began, self._restarts = trio.current_time(), len(cluster.stats.restarts_s)
        self.damaged: set[int] = set()
        """The nodes that may rightly need the others, because the trial has taken data from them."""

    def can_do_without(self, out: Collection[int]) -> bool:
        """Return whether the system is expected to serve while these nodes are down or cut off."""
        cluster = self._cluster
        if self._limits is None or not cluster.stats.expects_progress:
            return False
        if not out:
            return True
        out, declared = {*out, *self.damaged}, cluster.stats.replica_sets
        if len(out) > 1 and not declared.shards and cluster.leadership(*cluster.nodes).shards:
            return False  # the two may be the majority of a shard
        return len(out) <= self._limits.spare_nodes and declared.survives(out)

    @property
    def longest_s(self) -> float:
        """No hold of this trial takes longer."""
        if (limits := self._limits) is None:
            return 0.0
        grace_s = self._cluster.stats.backoff_s + max(
            limits.recovery_s, limits.unpromised_s, _BACKOFF_MAX_S
        )
        return grace_s + limits.bound_s + limits.margin_s

    def _grace_s(self) -> float:
        """Return how much longer than the bound a correct system may need after the trial's faults."""
        limits, stats = self._limits, self._cluster.stats
        assert limits is not None
        # A node that doubles its pauses waits at most as long again as it has been cut off.
        backoff_s = min(trio.current_time() - self._began, _BACKOFF_MAX_S)
        recovery_s = limits.recovery_s if len(stats.restarts_s) > self._restarts else 0.0
        return stats.backoff_s + max(limits.unpromised_s, backoff_s, recovery_s)

    async def until_served(
        self, majority: Sequence[int], write: Callable[[int], Awaitable[bool]]
    ) -> int | None:
        """Write to each of these connected nodes, and return the first that serves.

        All other nodes must be down or cut off. If that may explain a stall, this returns at once.
        """
        cluster, servers = self._cluster, list[int]()
        majority = cluster.running(*majority)
        is_expected = self.can_do_without({*cluster.nodes} - {*majority})
        if not (self._limits and is_expected and cluster.is_alone and cluster.steering.is_playing):
            return None
        began, grace_s = trio.current_time(), round(self._grace_s(), 3)
        late = began + grace_s + self._limits.bound_s
        end = late + self._limits.margin_s

        async def probe(node: int) -> None:
            while cluster.steering.is_playing and not await write(node):
                # There are few writes before the bound, because their outcomes may be unknown.
                now = trio.current_time()
                await trio.sleep(max(_PAUSE_MIN_S, min((now - began) / 4, late - now)))
            if cluster.steering.is_playing:
                servers.append(node)
            probing.cancel_scope.cancel()

        cluster.note(HOLD, None, nodes=[*map(cluster.name_of, sorted(majority))], grace_s=grace_s)
        try:
            with trio.move_on_at(min(end, cluster.deadline)):
                async with trio.open_nursery() as probing:
                    for node in majority:
                        probing.start_soon(probe, node)
        finally:
            is_cut_short = not servers and trio.current_time() < end
            cluster.note(HOLD_ENDS, None, is_cut_short=is_cut_short)
        cluster.stats.expects_progress = bool(servers)  # one stall is enough for a run
        return servers[0] if servers else None
