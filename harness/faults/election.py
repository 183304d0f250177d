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
from collections.abc import Callable, Collection, Sequence
from functools import partial
from itertools import permutations
from sys import maxsize
from typing import ClassVar, Final

import trio

from gong.harness.cluster.network.interface import Network
from gong.harness.cluster.network.partitions import Cut, alone, apart
from gong.harness.faults.fault import ELECTION_TIMEOUT_S
from gong.harness.faults.links import describe_cuts, reset_links
from gong.harness.faults.plan import Aim
from gong.harness.faults.process import Kills

_POLL_PAUSE_S: Final = 0.004
_POLLS_REMEMBERED: Final = 8
_DELAY_MIN_S: Final = 0.02
_DELAY_SHARE_MAX: Final = 0.15
"""The limit on the links' delay, as a share of the time that the election has taken. A longer delay
causes too many split votes, after which the old leader is several terms behind."""
_DRAIN_S: Final = 0.1
"""The time that the requests in flight get to reach all nodes before the leader is killed."""
_SERVING_SHARE: Final = 0.2
"""The share of the planned length for which the rivals serve, first apart and then together."""


class KillVoters(Kills):
    """Kills the leader, and then the nodes that have just elected its successor."""

    name = "kill-voters"
    default_aim: ClassVar[Aim] = "leader"
    _delay_s = 0.0
    """The latest delay of the links."""
    _partitioned: tuple[str, int] | None = None
    """The name and the target of the partition that is in place."""

    async def strike(self) -> None:
        """Go through the four steps. If no successor appears, only the leader is killed."""
        leaders = await self._choose()
        if not leaders:
            return
        hold_clients = partial(self._target.barrier.gather, maxsize, timeout_s=self._length_s / 2)
        async with trio.open_nursery() as background:
            async with trio.open_nursery() as quiet:
                quiet.start_soon(hold_clients)
                successor = await self._crash_election(leaders[0], background)
                quiet.cancel_scope.cancel()
            if successor is not None:
                await self._let_rivals_serve(successor)
            self._set_links(None)  # the restarts may not finish before this
        await self.heal()

    async def heal(self) -> None:
        """Restore the links, and start the nodes that are still down."""
        self._set_links(None)
        await super().heal()

    async def _wait_moment(self) -> None:
        """Return at once, because this fault needs no requests in flight."""

    async def _crash_election(self, leader: int, background: trio.Nursery) -> int | None:
        """Perform the first three steps, and return the successor if there was one."""
        target = self._target
        await trio.sleep(_DRAIN_S)
        leaders = [leader, *await target.cluster.leaders()]
        old = self._running(self._on_hosts([target.host_of(leader)]))
        if not old:
            return None
        await self._kill(old)
        killed_at = trio.current_time()
        background.start_soon(self._hold)
        hits = self._network.hits
        successor = await self._wait_successor(leaders)
        # An election whose messages bypass the links cannot be disturbed, so it does not count.
        target.fault_stats.count_effect(
            self.name, int(successor is not None and self._network.hits > hits)
        )
        if successor is not None:
            # The election began after one election timeout, which randomization at most doubles.
            # With half of that as a head start, the old leader times out after the voters have
            # restarted, but usually before they time out.
            head_start_s = max(0.0, (trio.current_time() - killed_at) / 2 - self._delay_s)
            voters = await self._kill_voters(successor, old)
            # A node may become healthy only after the partitions have healed.
            grace_s = head_start_s + self._election_timeout_s + 2 * _SERVING_SHARE * self._length_s
            restart = partial(self._restart, grace_s=grace_s)
            background.start_soon(restart, old)
            await trio.sleep(head_start_s)
            background.start_soon(restart, voters)
        return successor

    async def _wait_successor(self, leaders: Collection[int]) -> int | None:
        """Return the host of the next leader, before its first messages have arrived if possible."""
        began = trio.current_time()
        polls_s = deque[float](maxlen=_POLLS_REMEMBERED)
        self._delay_s = _DELAY_MIN_S
        self._set_links(self._delay)
        with trio.move_on_after(self._election_timeout_s):
            while True:
                asked_at = trio.current_time()
                if (successor := await self._poll(other_than=leaders)) is not None:
                    return successor
                await trio.sleep(_POLL_PAUSE_S)
                polls_s.append(trio.current_time() - asked_at)
                # A node may win just after it has answered, when half of that poll is still to come.
                to_notice_s = 1.5 * max(polls_s)
                limit_s = _DELAY_SHARE_MAX * min(trio.current_time() - began, self._length_s / 4)
                self._delay_s = max(_DELAY_MIN_S, min(to_notice_s, limit_s))
                self._delay(self._network)
        return None

    async def _poll(self, *, other_than: Collection[int]) -> int | None:
        """Return the host of a node that has begun to lead, if there is one."""
        new = [node for node in await self._target.cluster.leaders() if node not in other_than]
        return self._target.host_of(new[0]) if new else None

    async def _kill_voters(self, successor: int, old: Sequence[int]) -> list[int]:
        """Kill all running nodes but the successor, isolate it, and return the killed nodes."""
        assert self._fault is not None
        target = self._target
        voters = self._running(self._on_hosts([h for h in target.hosts if h != successor]))
        self._signal_all(voters)
        self._fault.nodes = (*old, *voters)
        details = {"leader": False, "delay_ms": round(self._delay_s * 1000)}
        for node in voters:
            self._annotate_start("kill", [node], details)
        self._partition("one", successor, alone(successor, target.hosts))
        await target.cluster.settle()
        return voters

    async def _let_rivals_serve(self, successor: int) -> None:
        """Wait for a second leader, and later let the successor reach every node but that one."""
        serving_s = _SERVING_SHARE * self._length_s
        isolated = self._on_hosts([successor])
        rival = None
        with trio.move_on_after(self._election_timeout_s):
            while (rival := await self._poll(other_than=isolated)) is None:  # noqa: ASYNC110
                await trio.sleep(serving_s / 10)
        if rival is not None:
            await trio.sleep(serving_s)
            self._partition("bridge", successor, apart([successor], [rival]))
            await trio.sleep(serving_s)

    def _partition(self, shape: str, node: int, cuts: Sequence[Cut]) -> None:
        """Replace the delay or the previous partition with a partition around `node`."""

        def cut(network: Network) -> None:
            for link in cuts:
                network.cut(*link)

        self._set_links(cut)
        self._partitioned = (f"partition-{shape}", node)
        self._annotate_start(f"partition-{shape}", [node], describe_cuts(self._target, shape, cuts))

    def _delay(self, network: Network) -> None:
        for link in permutations(self._target.hosts, 2):
            network.slow(*link, delay_s=self._delay_s)

    def _set_links(self, effect: Callable[[Network], None] | None) -> None:
        """Replace this fault's effect on the links."""
        if self._fault is None or self._fault.set_links is effect:
            return
        self._fault.set_links = effect
        reset_links(self._target)
        if self._partitioned is not None:
            name, node = self._partitioned
            self._annotate_end(f"heal-{name}", [node])
            self._partitioned = None

    def _on_hosts(self, hosts: Collection[int]) -> list[int]:
        target = self._target
        return [node for node in target.cluster.nodes if target.host_of(node) in hosts]

    @property
    def _network(self) -> Network:
        network = self._target.cluster.network
        assert network is not None, f"{self.name} needs a network"
        return network

    @property
    def _election_timeout_s(self) -> float:
        if self._target.fault_stats.effects.get(self.name) == 0:
            return self._length_s  # no election has been affected so far, and maybe none will be
        return max(ELECTION_TIMEOUT_S, self._length_s)

    @property
    def _length_s(self) -> float:
        planned = self._target.planned
        return planned.length_s if planned else self._target.interval_s / 2
