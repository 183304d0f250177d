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

from collections.abc import Iterator
from functools import partial
from itertools import permutations
from random import Random
from typing import Final

import trio

from gong.harness.cluster.network.interface import Ability, Network
from gong.harness.cluster.network.partitions import apart
from gong.harness.faults.actions.partition_steps import isolate, partition_step
from gong.harness.faults.control import ELECTION_TIMEOUT_S, ClusterControl
from gong.harness.faults.fault import Actions, Need, Role, Strategy
from gong.harness.faults.moments.leaders import ASK_PAUSE_S
from gong.harness.faults.moments.watch import LEADER
from gong.harness.faults.plan import Moment, Step

_DELAY_MIN_S: Final = 0.02
_DELAY_SHARE_MAX: Final = 0.15
"""The limit on the links' delay, as a share of the time that the election has taken. A longer delay
causes too many split votes, after which the old leader is several terms behind."""
_DRAIN_S: Final = 0.1
"""The time that the requests in flight get to reach all nodes before the leader is killed."""
_SERVING_SHARE: Final = 0.2
"""The share of the planned length for which the rivals serve, first apart and then together."""


class KillVoters(Strategy):
    """Kills the leader, and then the nodes that have just elected its successor."""

    role, nodes_min = Role.ELECTION, 3
    needs = (Need.LEADER, Need.KILL, Ability.CUT, Ability.SLOW)
    affects, family = "elections", "crash"
    is_momentary = False

    @property
    def actions(self) -> Actions:
        """The actions for the old leader, for its successor, and for the successor's rival."""
        return {"kill": self._kill, "kill-others": self._kill_others, "bridge": self._bridge}

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps, with restarts in the background."""
        self._cluster, self._length_s = cluster, cluster.length_s
        # If no election has been affected so far, then maybe none will be.
        is_futile = cluster.stats.effects.get(self.name) == 0
        self._election_s = max(0 if is_futile else ELECTION_TIMEOUT_S, self._length_s)
        self._old, self._successor = list[int](), list[int]()
        self._killed_at, self._hits = trio.current_time(), cluster.network.hits
        self._delay_s = _DELAY_MIN_S
        async with trio.open_nursery() as self._restarts:
            async with trio.open_nursery() as self._helpers:
                self._quiet = trio.CancelScope()
                self._helpers.start_soon(self._hold_clients)
                await super().inject(cluster, random)
                self._helpers.cancel_scope.cancel()
            await cluster.set_links(None)  # the restarts may not finish before this
            cluster.end()

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        """If no successor appears, only the leader is killed."""
        elected = Moment(LEADER, nodes="others", within_s=self._election_s)
        yield Step(kind="kill", start_s=_DRAIN_S, stays=True)
        yield Step(kind="kill-others", at=elected, stays=True)
        if cluster.event:
            yield Step(
                kind="bridge", at=elected, length_s=round(2 * _SERVING_SHARE * self._length_s, 3)
            )

    async def _hold_clients(self) -> None:
        with self._quiet:
            await self._cluster.hold_clients(self._length_s / 2)

    async def _kill(self, cluster: ClusterControl, _random: Random) -> None:
        asked_at = trio.current_time()
        await cluster.leaders()
        ask_s = trio.current_time() - asked_at + ASK_PAUSE_S
        self._old = cluster.running(*cluster.colocated(*cluster.targets))
        await cluster.kill(*self._old)
        cluster.count_effect(0)
        self._killed_at, self._hits = trio.current_time(), cluster.network.hits
        await cluster.set_links(self._delay)
        self._helpers.start_soon(self._raise_delay, ask_s)

    async def _raise_delay(self, ask_s: float) -> None:
        """Delay the links by the time that gong needs to notice a leader, as far as the limit allows."""
        # A node may win just after it has answered, when half of that question is still to come.
        wanted_s = min(1.5 * ask_s, _DELAY_SHARE_MAX * self._length_s / 4)
        while self._delay_s < wanted_s:
            await trio.sleep(ask_s)
            if self._successor:
                return
            limit_s = _DELAY_SHARE_MAX * (trio.current_time() - self._killed_at)
            self._delay_s = max(_DELAY_MIN_S, min(wanted_s, limit_s))
            self._delay(self._cluster.network)

    def _delay(self, network: Network) -> None:
        for link in permutations(self._cluster.nodes, 2):
            network.slow(*link, delay_s=self._delay_s)

    async def _kill_others(self, cluster: ClusterControl, random: Random) -> None:
        """Kill the voters, isolate the successor, and restart the old leader and then the voters."""
        self._successor = cluster.targets
        # An election whose messages bypass the links cannot be disturbed, so it does not count.
        cluster.count_effect(int(cluster.network.hits > self._hits))
        # The election began after one election timeout, which randomization at most doubles.
        # With half of that as a head start, the old leader times out after the voters have
        # restarted, but usually before they time out.
        head_start_s = max(0.0, (trio.current_time() - self._killed_at) / 2 - self._delay_s)
        voters = cluster.running(*cluster.colocated(*{*cluster.nodes} - {*self._successor}))
        details = {"leader": False, "delay_ms": round(self._delay_s * 1000)}
        await cluster.kill(*voters, details=details)
        await isolate(cluster, random)
        # A node may become healthy only after the partitions have healed.
        grace_s = head_start_s + self._election_s + 2 * _SERVING_SHARE * self._length_s
        restart = partial(cluster.start, grace_s=grace_s)
        self._restarts.start_soon(restart, *self._old)
        await trio.sleep(head_start_s)
        self._restarts.start_soon(restart, *voters)
        self._quiet.cancel()

    async def _bridge(self, cluster: ClusterControl, _random: Random) -> None:
        """After half of the step, let the successor reach every node but its rival."""
        with trio.move_on_at(cluster.deadline):
            await trio.sleep(cluster.length_s / 2)
            if self._successor:
                cuts = apart(self._successor, cluster.targets)
                await partition_step(cluster, "bridge", self._successor, cuts)
