"""The fault `kill-voters`, which crashes the voters of an election just after they have voted.

A node that forgets its vote does harm only in a narrow case, which faults at random moments almost
never produce. It must crash before it hears from the winner, and a second candidate must then ask
for its vote in the same term. This fault arranges that without knowing the protocol:

1. It kills the leader, which therefore stays one term behind.
2. When a successor appears, it kills all other nodes and isolates the successor. The links have a
   small delay, so the successor's first messages have not arrived yet.
3. It restarts the old leader and then the voters. The old leader times out first, and runs for the
   term that the successor has won.
4. After the restarted nodes have served for a while, it lets the successor reach the voters, but
   not its rival. If both lead the same term, the voters now follow both.

The clients are held back during the first three steps. The nodes then have equal logs, so the first
candidate wins, and the machine is idle, so gong notices the winner quickly.
"""

from collections import deque
from collections.abc import Collection
from functools import partial
from itertools import permutations
from random import Random
from typing import Final

import trio

from gong.harness.cluster.network.interface import Ability, Network
from gong.harness.cluster.network.partitions import alone, apart
from gong.harness.cluster.polling import Polling
from gong.harness.faults.actions.partition_steps import partition_step
from gong.harness.faults.control import ELECTION_TIMEOUT_S, ClusterControl
from gong.harness.faults.fault import Fault, Need, Role

_POLL_PAUSE_S: Final = 0.004
_POLL_SHARE: Final = 0.004
"""The links' delay grows with the pause, so the pause grows only after the first second."""
_POLLS_REMEMBERED: Final = 8
_DELAY_MIN_S: Final = 0.02
_DELAY_SHARE_MAX: Final = 0.15
"""The limit on the links' delay, as a share of the time that the election has taken. A longer delay
causes too many split votes, after which the old leader is several terms behind."""
_DRAIN_S: Final = 0.1
"""The time that the requests in flight get to reach all nodes before the leader is killed."""
_SERVING_SHARE: Final = 0.2
"""The share of the planned length for which the rivals serve, first apart and then together."""


class KillVoters(Fault):
    """Kills the leader, and then the nodes that have just elected its successor."""

    role, nodes_min = Role.ELECTION, 3
    needs = (Need.LEADER, Need.KILL, Ability.CUT, Ability.SLOW)
    affects, family = "elections", "crash"
    marks_start = True

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Go through the four steps. If no successor appears, only the leader is killed."""
        self._cluster, self._length_s = cluster, cluster.length_s
        self._delay_s = _DELAY_MIN_S
        async with trio.open_nursery() as background:
            async with trio.open_nursery() as quiet:
                quiet.start_soon(cluster.hold_clients, self._length_s / 2)
                successor = await self._crash_election(cluster.targets[0], background)
                quiet.cancel_scope.cancel()
            if successor is not None:
                await self._let_rivals_serve(successor)
            await cluster.set_links(None)  # the restarts may not finish before this
            cluster.end()

    async def _crash_election(self, leader: int, background: trio.Nursery) -> int | None:
        """Perform the first three steps, and return the successor if there was one."""
        cluster = self._cluster
        await trio.sleep(_DRAIN_S)
        leaders = [leader, *await self._cluster.leaders()]
        old = cluster.running(*cluster.colocated(leader))
        if not old:
            return None
        await cluster.kill(*old)
        killed_at, hits = trio.current_time(), cluster.network.hits
        successor = await self._wait_successor(leaders)
        # An election whose messages bypass the links cannot be disturbed, so it does not count.
        cluster.count_effect(int(successor is not None and cluster.network.hits > hits))
        if successor is not None:
            # The election began after one election timeout, which randomization at most doubles.
            # With half of that as a head start, the old leader times out after the voters have
            # restarted, but usually before they time out.
            head_start_s = max(0.0, (trio.current_time() - killed_at) / 2 - self._delay_s)
            voters = await self._kill_voters(successor)
            # A node may become healthy only after the partitions have healed.
            grace_s = head_start_s + self._election_timeout_s + 2 * _SERVING_SHARE * self._length_s
            restart = partial(cluster.start, grace_s=grace_s)
            background.start_soon(restart, *old)
            await trio.sleep(head_start_s)
            background.start_soon(restart, *voters)
        return successor

    async def _wait_successor(self, leaders: Collection[int]) -> int | None:
        """Return the host of the next leader, before its first messages have arrived if possible."""
        began, polling = trio.current_time(), Polling(_POLL_PAUSE_S, share=_POLL_SHARE)
        polls_s = deque[float](maxlen=_POLLS_REMEMBERED)
        await self._cluster.set_links(self._delay)
        with self._election_scope():
            while True:
                asked_at = trio.current_time()
                if (successor := await self._poll(other_than=leaders)) is not None:
                    return successor
                await polling.pause()
                polls_s.append(trio.current_time() - asked_at)
                # A node may win just after it has answered, when half of that poll is still to come.
                to_notice_s = 1.5 * max(polls_s)
                limit_s = _DELAY_SHARE_MAX * min(trio.current_time() - began, self._length_s / 4)
                self._delay_s = max(_DELAY_MIN_S, min(to_notice_s, limit_s))
                self._delay(self._cluster.network)
        return None

    async def _poll(self, *, other_than: Collection[int]) -> int | None:
        """Return the host of a node that has begun to lead, if there is one."""
        new = [node for node in await self._cluster.leaders() if node not in other_than]
        return self._cluster.host_of(new[0]) if new else None

    async def _kill_voters(self, successor: int) -> list[int]:
        """Kill all running nodes but the successor, isolate it, and return the killed nodes."""
        cluster = self._cluster
        voters = cluster.running(*cluster.colocated(*set(cluster.nodes) - {successor}))
        details = {"leader": False, "delay_ms": round(self._delay_s * 1000)}
        await cluster.kill(*voters, details=details)
        await partition_step(cluster, "one", [successor], alone(successor, cluster.nodes))
        return voters

    async def _let_rivals_serve(self, successor: int) -> None:
        """Wait for a second leader, and later let the successor reach every node but that one."""
        serving_s = _SERVING_SHARE * self._length_s
        isolated = self._cluster.colocated(successor)
        rival = None
        with self._election_scope():
            while (rival := await self._poll(other_than=isolated)) is None:  # noqa: ASYNC110
                await trio.sleep(serving_s / 10)
        if rival is not None:
            with trio.move_on_at(self._cluster.deadline):
                await trio.sleep(serving_s)
                cuts = apart([successor], [rival])
                await partition_step(self._cluster, "bridge", [successor], cuts)
                await trio.sleep(serving_s)

    def _delay(self, network: Network) -> None:
        for link in permutations(self._cluster.nodes, 2):
            network.slow(*link, delay_s=self._delay_s)

    def _election_scope(self) -> trio.CancelScope:
        return trio.move_on_at(
            min(trio.current_time() + self._election_timeout_s, self._cluster.deadline)
        )

    @property
    def _election_timeout_s(self) -> float:
        if self._cluster.stats.effects.get(self.name) == 0:
            return self._length_s  # no election has been affected so far, and maybe none will be
        return max(ELECTION_TIMEOUT_S, self._length_s)
