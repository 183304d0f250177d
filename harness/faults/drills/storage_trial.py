"""The actions of one trial of a storage drill. Each works without the earlier ones, for shrinking.

The victim is the only node that belongs both to the majority that writes and to the one that reads:

    writing   n1 n2 | n3        then n2 crashes, or its disk fails, and it restarts
    reading   n1 | n2 n3
"""

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import permutations
from math import inf
from random import Random
from typing import Any, Final, Literal

import trio

from gong.harness.cluster.disk.failures import DiskFault
from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.partitions import Cut, apart, cut_links
from gong.harness.errors import StartError
from gong.harness.faults.actions.crashes import crash
from gong.harness.faults.actions.partition_steps import partition_step
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.drill import Drill
from gong.harness.faults.drills.tour import HAND_OVER
from gong.harness.faults.drills.work import BATCH, IDLE, WRITES, Background, Work
from gong.harness.faults.fault import Actions
from gong.harness.streams import stream

_ERRORS: Final[Mapping[str, DiskFault]] = {
    "disk-write-error": "write-error",
    "disk-sync-error": "sync-error",
    "disk-read-error": "read-error",
    "disk-full": "full",
}
_HOLD_SHARE: Final = 0.01
"""Before a crash, the disk stalls for up to this share of the client's timeout. The server's other threads
go on meanwhile, and may acknowledge what it has not stored."""
_SETTLE_SHARE: Final = 0.1
"""A server gets this share of the client's timeout for the background work that requests have caused."""


class StorageTrial(Drill):
    """The base class of the storage drills, which propose these actions."""

    affects = "crash point"
    _work: Work
    _background: Background | None = None
    _interrupted: tuple[str, float] = WRITES, BATCH
    """The kind and the amount of work to repeat after an error."""
    _writers: Sequence[int] = ()
    """The nodes other than the victim that have the writes, if the others were cut off."""
    _resets = _is_failing = False

    @property
    def actions(self) -> Actions:
        """The steps of a trial, in their usual order."""
        return {
            "survey": self._survey,
            "cut-off": self._cut_off,
            "work": self._begin_work,
            "crash": self._crash,
            "fail": self._fail,
            "restart": self._restart,
        }

    async def perform_trial(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps, restart the victim, and read new and old data."""
        reading = stream(random.random(), "trial")  # a replay draws nothing for its steps
        self._work = Work(cluster, self.ledger, cluster.nodes[0])
        coverage = cluster.stats.crash_points
        struck_before = coverage.met.total()
        await super().perform_trial(cluster, random)
        # Neither the survey nor a plain restart is what the drill is meant to test.
        cluster.count_effect(coverage.met.total() - struck_before)
        is_restarting = self._background is not None
        await self._finish_background()
        if not is_restarting and not cluster.running(self._work.victim):
            await self._swap_sides(cluster)
            await self._start(cluster)
        keys, reader = self.ledger.sample(reading, 2 * BATCH), None
        if self._writers:
            await self._isolate(cluster, self._writers)
            reader = await self._visit_victim(cluster, self._writers, reading, keys)
        if reader is None:
            await cluster.undo()
            reader = await self._visit_victim(cluster, (), reading, keys)
            cluster.stats.survey.victim = reader or self._work.victim  # only its damage shows
        cluster.stats.crash_points.unrecovered = ""
        await cluster.events.learn_crash_points()

    async def _visit_victim(
        self, cluster: ClusterControl, outside: Sequence[int], random: Random, keys: Sequence[Any]
    ) -> int | None:
        if not cluster.running(victim := self._work.victim):
            return None
        majority = self._work.majority(outside)
        return await self.tour.visit(majority, random, witness=victim, keys=keys)

    def _victim(self, cluster: ClusterControl) -> int:
        """Return the target of the current step."""
        if cluster.targets and (victim := cluster.host_of(cluster.targets[0])) != self._work.victim:
            self._work = Work(cluster, self.ledger, victim)
        return self._work.victim

    async def _survey(
        self,
        cluster: ClusterControl,
        random: Random,
        *,
        work: str,
        amount: float = 1,
        drops_cache: bool = False,
    ) -> None:
        """Perform work without a fault, and note the crash points that it reaches."""
        victim, survey = self._victim(cluster), cluster.stats.survey
        cluster.note("list-crash-points", victim, work=work, amount=amount)
        await self._prepare(cluster, random, work, drops_cache=drops_cache)
        disk = cluster.disks(victim)[0]
        before = await disk.crash_points()
        await self._perform(cluster, work, amount, random)
        survey.points[work] += await disk.crash_points() - before
        survey.amounts[work] += amount
        await self._work.read(round(amount / 2) if work == WRITES else BATCH, random)

    async def _prepare(
        self, cluster: ClusterControl, random: Random, work: str, *, drops_cache: bool
    ) -> None:
        if not self._writers:
            await self._work.find_server(random)
        if work == WRITES:  # the first of these may already reach the point
            await self._work.write(BATCH // 4, random)
        else:
            await self._perform(cluster, WRITES, BATCH, random)
        if drops_cache:
            for disk in cluster.disks(self._work.victim):
                await disk.drop_cache()

    async def _perform(
        self, cluster: ClusterControl, work: str, amount: float, random: Random
    ) -> None:
        await self._work.perform(work, amount, random)
        await cluster.sleep(_SETTLE_SHARE * self.ledger.timeout_s)

    async def _cut_off(self, cluster: ClusterControl, random: Random, *, resets: bool) -> None:
        """Leave the victim in a bare majority. If that does not serve, go on with all nodes."""
        victim = self._victim(cluster)
        if not cluster.supports(Ability.CUT):
            return
        others = [node for node in cluster.nodes if node != victim]
        random.shuffle(others)
        minority = len(others) // 2
        self._resets = resets and cluster.supports(Ability.BREAK)
        await self._isolate(cluster, others[:minority])
        if await self._work.find_server(random, outside=others[:minority]):
            self._writers = others[len(others) - minority :]
        else:
            await cluster.undo()

    async def _isolate(self, cluster: ClusterControl, nodes: Sequence[int]) -> None:
        await partition_step(
            cluster, "one" if len(nodes) == 1 else "half", (), _cuts(cluster, nodes)
        )

    async def _swap_sides(self, cluster: ClusterControl) -> None:
        """Cut off the writers. The history shows that only after the victim's recovery."""
        if not self._writers:
            return
        if self._resets:  # the data that the cut has held back would repair the damage
            for link in permutations(cluster.nodes, 2):
                cluster.network.break_connections(*link)
        await cluster.set_links(partial(cut_links, _cuts(cluster, self._writers)))

    async def _begin_work(
        self,
        cluster: ClusterControl,
        random: Random,
        *,
        work: str,
        amount: float = 1,
        drops_cache: bool = False,
        has_writes: bool = False,
    ) -> None:
        """Lead the victim to a crash point. With `has_writes`, clients write at the same time."""

        async def perform() -> None:
            async with trio.open_nursery() as writing:
                if has_writes:
                    await self._work.write(BATCH // 4, random)  # the work finds them in memory
                    writing.start_soon(self._work.write, BATCH, random)
                await self._perform(cluster, work, amount, random)

        self._victim(cluster)
        await self._finish_background()
        await self._prepare(cluster, random, work, drops_cache=drops_cache)
        self._background = Background(cluster, perform)
        self._interrupted = work, amount / 2 if work == IDLE else min(amount, BATCH)

    async def _finish_background(self) -> None:
        if self._background:
            await self._background.finish()
        self._background = None

    async def _cancel_background(self) -> None:
        if self._background:
            self._background.cancel()
        await self._finish_background()

    async def _crash(
        self,
        cluster: ClusterControl,
        random: Random,
        *,
        how: Literal["kill", "power cut", "torn write"],
        survivors: int | None = None,
    ) -> None:
        """Crash the victim at the point at which it is held."""
        victim = self._victim(cluster)
        if how != "kill":
            self.ledger.hold.damaged.add(victim)
        await trio.sleep(random.uniform(0, _HOLD_SHARE * self.ledger.timeout_s))
        if self._background:
            self._background.cancel()
        await crash(cluster, random, how=how, survivors=survivors)
        await self._finish_background()

    async def _fail(
        self,
        cluster: ClusterControl,
        random: Random,
        *,
        fault: Literal["disk-write-error", "disk-sync-error", "disk-read-error", "disk-full"],
        times: int | None = 1,
        after: int = 0,
        is_short: bool = False,
        repeats: bool = True,
        takes_over: bool = False,
    ) -> None:
        """Fail the operation at which the victim is held, let it carry on, and then kill it.

        If the trial `repeats` the interrupted work, the server may take that attempt for a success. It
        gets no other work then, which could write again what the error has lost. Otherwise, new writes meet
        the state that the error has left. Without `times`, the disk fails until the first attempt has ended.
        With `takes_over`, a follower becomes the leader before it is read.
        """
        victim, coverage = self._victim(cluster), cluster.stats.crash_points
        point, error, disks = (
            cluster.event and cluster.event.text,
            _ERRORS[fault],
            cluster.disks(victim),
        )
        self.excuses_crashes = self._is_failing = True
        coverage.unrecovered = f"{fault} {point or ''}".strip()
        self.ledger.hold.damaged.add(victim)
        cluster.allow_exit(victim)
        cluster.begin(victim, details={"crash_point": coverage.unrecovered})
        for disk in disks:
            if await disk.reached() or not point:
                await disk.inject(error, times=times, after=after, is_short=is_short)
            await disk.aim(())
        with trio.move_on_after(self.ledger.timeout_s):
            await self._finish_background()
        await self._cancel_background()
        if sum([await disk.heal(error) for disk in disks]) and point:
            coverage.note_fault(fault, point)
        if cluster.running(victim):
            work, amount = self._interrupted if repeats else (WRITES, BATCH)
            await self._perform(cluster, work, amount, random)
        if cluster.running(victim):
            await self._read_survivor(cluster, random, takes_over=takes_over)
        await self._kill(cluster, victim)
        cluster.allow_exit(victim, is_allowed=False)
        self._is_failing = False

    async def _read_survivor(
        self, cluster: ClusterControl, random: Random, *, takes_over: bool
    ) -> None:
        """Read through a victim that has carried on, because its restart discards its memory."""
        victim = self._work.victim
        if takes_over and self._writers and victim not in await cluster.leaders():
            # This is no step of its own, because the victim must still be allowed to exit.
            cluster.note(HAND_OVER, victim)
            await self._swap_sides(cluster)
            await self._visit_victim(cluster, self._writers, random, self.ledger.written)
        else:
            await self.tour.read_in_place(victim, random)

    async def _kill(self, cluster: ClusterControl, victim: int) -> None:
        """Kill the victim, and empty its page cache, which still has the data of a failed sync."""
        await cluster.kill(victim)
        for disk in cluster.disks(victim):
            await disk.note_crash()
            await disk.repair()

    async def _restart(self, cluster: ClusterControl, _random: Random) -> None:
        """Restart the victim, even if no step has hit it. The next step may hit its recovery."""
        victim = self._victim(cluster)
        await self._finish_background()
        if cluster.running(victim):
            cluster.begin(victim, step="kill")
        await self._kill(cluster, victim)
        await self._swap_sides(cluster)
        self._background = Background(cluster, partial(self._start, cluster))
        self._interrupted = WRITES, BATCH

    async def _start(self, cluster: ClusterControl) -> None:
        """Start the victim. If it needs the nodes that are cut off, `undo` gives it another chance."""
        victim, limit_s = self._work.victim, inf
        if self._writers:
            cluster.allow_exit(victim)
            limit_s = self.ledger.patience_s + max(cluster.stats.restarts_s, default=0)
        try:
            with trio.fail_after(limit_s):
                await cluster.start(victim)
        except (StartError, trio.TooSlowError) as error:
            if not (self._writers or self._is_failing):
                raise
            reason = str(error) or f"it was not healthy within {limit_s:.0f} s"
            cluster.note("failed-to-start", victim, reason=reason)
            await cluster.kill(victim)
        else:
            cluster.allow_exit(victim, is_allowed=self._is_failing)


def _cuts(cluster: ClusterControl, nodes: Sequence[int]) -> Sequence[Cut]:
    return apart(nodes, [node for node in cluster.nodes if node not in nodes])
