"""Measure failovers one at a time: wait until the cluster is whole, inject, and wait for service.

A trial has no fixed times, so it suits a system whose failover or rejoin takes half a minute. A plan
of trials is repeated for the usual length of the run. If the user has set no time limit, any run
ends with the trials that its named faults on the leader still lack.
"""

from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from itertools import cycle
from math import inf
from typing import Final

import trio
from msgspec.structs import replace

from gong.harness.cluster.nodes import SystemCluster
from gong.harness.concurrency.waiting import until
from gong.harness.faults.execution.progress import RECOVERY_S, ProgressWait
from gong.harness.faults.fault import Kind, Role
from gong.harness.faults.interface import NOT_REJOINED, ActiveFault, Target
from gong.harness.faults.plan import Plan, PlannedFault
from gong.harness.faults.when import is_standing
from gong.harness.workloads.steering import is_served

_TRIALS_MIN: Final = 3
"""The number of trials of each named fault on the leader. One failover may be lucky."""
_REJOIN_MAX_S: Final = 60.0
_OVERTIME_MAX_S: Final = 300.0
"""No trial starts later than this after the usual end of the load."""
_LENGTH_MIN_S: Final = 0.25
"""No trial starts this close to a time limit."""
_GAP_S: Final = 1.0
"""The whole cluster serves for this long between two trials, so that the next has writes to lose."""
_LOOK_AGAIN_S: Final = 0.1


class Trials:
    """The trials of one run."""

    def __init__(
        self,
        target: Target,
        plan: Plan,
        progress: ProgressWait,
        *,
        required: Collection[str],
        kinds: Mapping[str, Kind],
        note_wait: Callable[[str], None],
    ) -> None:
        """`required` has the named faults. `note_wait` is told what the run waits for, or ""."""
        self._target, self._plan, self._progress = target, plan, progress
        self._note_wait = note_wait
        timed = [fault for fault in plan if not is_standing(kinds[fault.kind])]
        self._named = {f.kind: f for f in reversed(timed) if f.kind in required}
        """The first planned fault of each named kind."""
        self._first_s = min((fault.start_s for fault in timed), default=0.0)
        self._on_leaders = [
            k for k in required if k in self._named and kinds[k].role is Role.LEADER
        ]
        self._is_first = bool(timed) and all(fault.trial for fault in timed)
        """Whether no timetable precedes the trials."""
        self._repeated = [fault for fault in plan if fault.trial == "repeated"]
        self._is_planned = any(fault.trial for fault in plan)
        self._extends_load = progress.extends_load and bool(self._is_planned or self._on_leaders)
        self._serving: list[int] = []
        """The nodes that have not rejoined until they have served a write."""
        self.end = inf
        """No trial starts after this time. A time limit also ends the trial in progress."""

    async def survey(self) -> None:
        """Look at the followers just before a timetable's first fault, if trials may follow."""
        if (self._is_planned or self._extends_load) and not self._is_first:
            await trio.sleep(max(self._first_s - _GAP_S, 0))
            await self._survey()

    async def _survey(self) -> None:
        """Find out which nodes serve writes as followers. This takes at most `_GAP_S`."""
        target, served = self._target, list[int]()

        async def ask(node: int) -> None:
            if await self._serves(node):
                served.append(node)

        nodes = target.hosts[: target.clients]  # the others have no clients
        followers = {node for node in nodes if not self._leads(node)}
        is_leader_known = any(map(self._leads, target.hosts))
        with trio.move_on_after(_GAP_S):
            async with trio.open_nursery() as asking:
                for node in nodes:
                    asking.start_soon(ask, node)
        if len(served) == 1 and not is_leader_known:
            return  # that node may be the leader, which gong had not guessed yet
        # If only some followers serve, they may be routers, and an old leader may never serve again.
        all_serve = bool(followers) and followers.issubset(served)
        self._serving = sorted(served if all_serve else followers.intersection(served))

    async def run(
        self, inject: Callable[[PlannedFault], Awaitable[None]], began: float, end: float
    ) -> None:
        """Perform the trials of a load that runs from `began`, and usually until `end`."""
        has_overtime = self._extends_load and end > began  # otherwise no request has succeeded
        self.end = end + _OVERTIME_MAX_S if has_overtime else end
        last, stats = self.end - _LENGTH_MIN_S, self._target.fault_stats
        if self._is_first and began + self._first_s < last:
            if (delay_s := await self._prepare(began + self._first_s, last)) is None:
                return
            end += delay_s
        needs_rest = bool(stats.faults)
        for fault in self._turns(min(end, last)):
            if needs_rest and not await self._rest():
                return
            needs_rest = False
            await trio.sleep_until(min(began + fault.start_s, last))
            if trio.current_time() >= last:
                stats.note_missed(fault.kind, fault.points, is_late=True)
                continue
            await inject(fault)
            if not await self._rest():
                return

    async def _prepare(self, due: float, last: float) -> float | None:
        """Wait until the first trial may start. Return how late that is, or None if it never may."""
        began = trio.current_time()
        if absent := await self._wait_whole(min(began + _REJOIN_MAX_S, last), "become healthy"):
            why = (
                f"{self._names(absent[:1])} was not healthy in the first "
                f"{trio.current_time() - began:.0f} s of the load; look at its log, and at the "
                "adapter's `is_healthy`"
            )
            self._target.fault_stats.not_injected |= dict.fromkeys(self._named, why)
            return None
        start = max(due, trio.current_time() + min(_GAP_S, self._first_s))
        await trio.sleep_until(min(start - _GAP_S, last))
        await self._survey()
        await trio.sleep_until(min(start, last))
        return start - due

    async def hold(
        self, target: Target, fault: ActiveFault, as_planned: Callable[[], Awaitable[None]]
    ) -> None:
        """Keep a fault in place until its failover, but leave the other named kinds their time."""

        async def show_wait() -> None:
            self._note_wait(f"a successor of {self._names(fault.nodes)}")
            await until(lambda: not self._progress.is_failing_over)
            self._note_wait("")

        with trio.move_on_at(self._end_of_share()):
            async with trio.open_nursery() as showing:
                if fault.leadership is not None:
                    showing.start_soon(show_wait)
                await self._progress.hold(target, fault, as_planned, is_trial=True)
        self._note_wait(f"{self._names(fault.nodes)} to rejoin" if fault.nodes else "")

    async def wait_results(self, has_run: trio.Event) -> None:
        """At the usual end of a load without a time limit, wait for the failovers that it lacks.

        `has_run` is set when the timetable and the trials have ended.
        """
        has_begun = self._is_planned or (self._extends_load and self.end < inf)
        if has_begun or self._kinds_lacking() or self._kinds_not_injected():
            await has_run.wait()
        elif self._progress.is_failing_over:
            await until(lambda: not self._progress.is_failing_over)
            await trio.sleep(RECOVERY_S)

    def _turns(self, end: float) -> Iterator[PlannedFault]:
        """Yield each trial when the one before it is over."""
        yield from (fault for fault in self._plan if fault.trial == "once")
        for number, fault in enumerate(cycle(self._repeated)):
            if trio.current_time() >= end:
                break
            yield _again(fault, number // len(self._repeated)) if number else fault.fixed()
        yield from (_again(self._named[kind], 0) for kind in self._kinds_not_injected())
        # A shard may lack a leader, so the attempts are limited.
        for attempt in range(2 * len(self._shards()) + _TRIALS_MIN):
            for kind in self._kinds_lacking():
                yield _again(self._named[kind], -1 - attempt)

    def _kinds_not_injected(self) -> list[str]:
        """Return the other named kinds, whose time a long failover may have taken."""
        faults = self._target.fault_stats.faults
        if not (self._extends_load and faults):
            return []
        return [kind for kind in self._named if kind not in (*faults, *self._on_leaders)]

    def _kinds_lacking(self) -> list[str]:
        """Return the named faults on the leader that need another trial."""
        faults = self._target.fault_stats.faults
        cluster = self._target.cluster
        has_leaders = not isinstance(cluster, SystemCluster) or cluster.has_leaders
        if not (self._extends_load and faults and has_leaders):
            return []

        def is_lacking(kind: str) -> bool:
            results = self._progress.results.get(kind, {})
            if not results.keys() >= {*self._shards()}:
                return True
            is_counted = bool(self._repeated) and "missing" not in results.values()
            return is_counted and faults.get(kind, 0) < _TRIALS_MIN

        return [kind for kind in self._on_leaders if is_lacking(kind)]

    def _end_of_share(self) -> float:
        """Return when a wait must end, so that each named kind gets its turn before a time limit."""
        if self._extends_load:
            return inf
        waiting = self._named.keys() - self._target.fault_stats.faults.keys()
        now = trio.current_time()
        return now + max(self.end - now, 0) / (len(waiting) + 1)

    async def _rest(self) -> bool:
        """Let the cluster become whole, and serve for a moment. Return False if a node stays out."""
        with trio.move_on_at(self._end_of_share()):
            if out := await self._wait_whole(trio.current_time() + _REJOIN_MAX_S, "rejoin"):
                self._target.fault_stats.caveats[NOT_REJOINED] = (
                    f"{self._names(out[:1])} had not rejoined {_REJOIN_MAX_S:.0f} s after a fault "
                    "was healed, so gong injected no further faults; look at its log"
                )
                return False
            await trio.sleep(_GAP_S)
        self._note_wait("")
        return True

    async def _wait_whole(self, deadline: float, verb: str) -> list[int]:
        """Wait for each node in turn, and return those that remain at the deadline."""
        out = [*self._target.hosts]
        with trio.move_on_at(deadline):
            while out:
                if await self._has_rejoined(out[0]):
                    del out[0]
                else:
                    self._note_wait(f"{self._names(out[:1])} to {verb}")
                    await trio.sleep(_LOOK_AGAIN_S)
        self._note_wait("")
        return out

    async def _has_rejoined(self, node: int) -> bool:
        cluster = self._target.cluster
        if not (cluster.is_up(node) and self._target.barrier.steering.is_playing):
            return True  # no wait would help, and other checks report a node that has exited
        if isinstance(cluster, SystemCluster) and not await cluster.is_healthy(node):
            return False
        return node not in self._serving or await self._serves(node)

    async def _serves(self, node: int) -> bool:
        target = self._target
        clients = range(target.hosts.index(node), target.clients, len(target.hosts))
        answer = await target.barrier.steering.order(clients, None, is_read=False)
        return answer is not None and is_served(answer.response)

    def _leads(self, node: int) -> bool:
        return any(map(self._target.cluster.leads, self._target.on_hosts_of([node])))

    def _shards(self) -> Collection[str]:
        cluster = self._target.cluster
        return cluster.leadership(*cluster.nodes).shards or ("",)

    def _names(self, nodes: Collection[int]) -> str:
        named = self._target.cluster.named
        return ", ".join(str(named(node).get("node", f"n{node}")) for node in nodes)


def _again(fault: PlannedFault, turn: int) -> PlannedFault:
    """Return a trial that is due at once, and has another seed in each turn."""
    return replace(fault.fixed(), trial="once", start_s=0.0, seed=abs(fault.seed + turn))
