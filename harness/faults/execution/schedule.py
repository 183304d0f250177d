"""Carry out a plan of faults against a running system.

Faults overlap exactly where the plan says so. If a fault ends late, for example because a node
restarts slowly, the next one waits for it. If a fault starts late, those that it overlaps stay in
place until it has started. A fault's length counts from its actual start. A schedule that is behind
catches up, except after a failover that it has measured: the next ones need their time too.

No fault starts after the time limit, and a fault that is in place then is healed. If delays would
push a required kind past the limit, the faults before it are shortened. The `trials` of a plan
come after this timetable, and do not follow these rules.

A plan assumes a failover time of `planning.FAILOVER_S`. If a system is still failing over when a
fault is about to end, the lengths of that fault and of everything after it are doubled, repeatedly
if necessary. Doubling is coarse on purpose: the usual variation of a failover does not change the
schedule. The stored plan has the final lengths, and a replay does not adjust them.

The faults of a search do not wait for their planned times either. See `PlannedFault.awaits_recovery`
and `ends_early`. The rest of the plan moves with them, and is stored with the actual times.
"""

import dataclasses
import time
from collections.abc import Callable, Collection, Mapping
from functools import partial
from math import floor, inf
from random import Random
from typing import Final

import trio
from msgspec import UNSET
from msgspec.structs import replace

from gong.harness.cluster.calls.tracking import Calls
from gong.harness.cluster.network.traffic import traffic_of
from gong.harness.concurrency.waiting import move_on_when, notify, until
from gong.harness.faults.cues import Cues
from gong.harness.faults.execution.downtime import Downtime, wait_change
from gong.harness.faults.execution.finished import redirected
from gong.harness.faults.execution.full_minutes import wait_for_full_minute_s
from gong.harness.faults.execution.injection import Injection
from gong.harness.faults.execution.progress import ProgressWait
from gong.harness.faults.execution.reconnection import Reconnection
from gong.harness.faults.execution.trials import Trials
from gong.harness.faults.execution.triggers import Triggers
from gong.harness.faults.fault import Kind, Need, Role
from gong.harness.faults.interface import ActiveFault, Target
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.plan import FaultTimes, Plan, PlannedFault
from gong.harness.faults.strategies.old_plans import upgraded
from gong.harness.faults.when import When, is_standing
from gong.harness.streams import stream

_FAILOVER_SHARE: Final = 0.75
"""The share of a fault within which the failover must be over. The new leader serves in the rest."""
_LENGTH_MAX_S: Final = 40.0
"""A system that has not failed over during a fault of this length is assumed never to do so."""
_LENGTH_MIN_S: Final = 0.25
"""A fault is left out if the time limit would cut it shorter than this."""
_GAP_MIN_S: Final = 0.5
_SETTLE_S: Final = 0.25
"""Writes that succeed this soon after the start of a fault may have been committed before it."""
_MARGIN_S: Final = 0.01
_SERVED_WRITES: Final = 3
"""So many writes show that a system has recovered, and give the next fault something to lose."""
_RECOVERY_MAX_S: Final = 3.0
_RECONNECTION_SHARE: Final = 0.15
"""The largest share of a run that one wait for the callers of a node may take."""


class Schedule:
    """One execution of a plan."""

    def __init__(
        self,
        target: Target,
        plan: Plan,
        *,
        required: Collection[str] = (),
        kinds: Mapping[str, Kind] = KINDS,
        writes: Callable[[], int],
        store: Callable[[Plan], None],
        progress: ProgressWait | None = None,
        successes: Callable[[], int] | None = None,
        cues: Cues | None = None,
        calls: Calls | None = None,
        trials: Trials | None = None,
    ) -> None:
        """Prepare to carry out `plan`.

        Args:
            target: the system into which the faults are injected.
            plan: the faults.
            required: the kinds for which a schedule that is behind makes room.
            kinds: the kinds that the plan names.
            writes: returns the number of successful writes so far. They show a failover if the
                fault is not aimed at a known leader.
            store: receives the plan whenever it has changed.
            progress: prolongs a fault until the other nodes serve.
            successes: returns the number of successful operations so far. If it is given, faults
                are delayed so that the system serves for half of the time.
            cues: what the system asks of the timing.
            calls: if they are given, a recovery lasts until the targets of the first fault receive
                their regular calls again.
            trials: performs the trials. Without it, they have fixed times like other faults.
        """
        self._target = target
        plan = upgraded(plan, kinds)
        standing = [fault for fault in plan if is_standing(kinds[fault.kind])]
        self._standing = standing
        timed = (f for f in plan if f not in standing and not (f.trial and trials))
        self._plan = sorted(timed, key=lambda f: f.start_s)
        self._trials = trials
        self._required = required
        self._kinds = kinds
        self._writes = writes
        self._store: Callable[[Plan], None] = lambda timed: store((*standing, *timed))
        self._progress = progress
        self._successes = successes
        self._cues = cues or Cues()
        self._calls = calls
        self._reconnection: Reconnection | None = None
        self._downtime: Downtime | None = None
        self._injections: list[Injection] = []
        self._running: list[int] = []
        """The indexes of the faults that have been started and are not over."""
        self._triggers = Triggers(
            self._injections, lambda: (kinds[self._plan[each].kind] for each in self._running)
        )
        self._origin = 0.0
        """The moment from which planned times count. It is later while the schedule is behind."""
        self._delay_s = 0.0
        """How much later than planned the faults are due, because of the failovers so far."""
        self._has_failed_over = False
        """Whether the latest fault has waited for a new leader to serve."""
        self._next = 0
        """The index of the first fault that has been neither injected nor left out."""
        self._length_max_s = _LENGTH_MAX_S
        self._startup_s = 0.0
        self._has_ended = False

    async def run(self, end: float, *, startup_s: float = 0.0) -> None:
        """Inject the faults that are due before the time `end`, and wait until they are healed.

        `startup_s` is how long the system took to start. It is the estimate for the first restart.
        """
        self._startup_s = startup_s
        self._target = dataclasses.replace(self._target, end=end)
        try:
            await self._inject_all(end)
        finally:  # after a restart that has failed, `end_early` must not wait for its fault
            self._running.clear()
            notify()

    async def _inject_all(self, end: float) -> None:
        began = self._origin = trio.current_time()
        self._length_max_s = min(_LENGTH_MAX_S, (end - began) / 2)
        async with trio.open_nursery() as faults:
            for fault in self._standing:
                when = self._kinds[fault.kind]
                assert isinstance(when, When)
                faults.start_soon(self._triggers.run, when, fault, self._target)
            if self._trials:
                faults.start_soon(self._trials.survey)
            async with trio.open_nursery() as measuring:
                if self._successes is not None:
                    self._downtime = Downtime(self._successes, end)
                    measuring.start_soon(self._downtime.measure)
                for index in range(len(self._plan)):
                    is_due = await self._wait_turn(index, began, end)
                    if is_due and self._target.at_full_minutes:
                        is_due = await self._wait_full_minute(index, end)
                    is_due = is_due and await self._wait_cue(end)
                    if is_due and not self._has_ended and self._find_target(index):
                        self._running.append(index)
                        faults.start_soon(self._inject, index, began)
                    else:
                        self._next = index + 1
                        notify()
                        missed, stats = self._plan[index], self._target.fault_stats
                        stats.note_missed(missed.kind, missed.points, is_late=True)
                measuring.cancel_scope.cancel()
            if self._trials:
                await until(lambda: not self._running)
                await self._trials.run(partial(self._inject_trial, self._trials, began), began, end)

    async def _inject_trial(self, trials: Trials, began: float, fault: PlannedFault) -> None:
        """Add a trial to the plan, with its actual start, and perform it."""
        self._target, index = dataclasses.replace(self._target, end=trials.end), len(self._plan)
        if await self._wait_cue(trials.end) and not self._has_ended:
            self._plan.append(fault)
            self._amend(index, start_s=_rounded_down(trio.current_time() - began))
            if self._find_target(index):
                self._running.append(index)
                await self._inject(index, began)

    async def end_early(self) -> None:
        """Start no more planned faults, and wait until those that are in place have been healed."""
        self._has_ended = True
        notify()
        await until(lambda: not self._running)

    def redraw(self, random: Random) -> None:
        """Give each fault that has not started a new seed, and let it choose its moment again."""
        for index in range(self._next, len(self._plan)):
            if index not in self._running:
                chosen = dict.fromkeys(("steps", "crashes", "event", "call"), UNSET)
                self._plan[index] = replace(
                    self._plan[index], seed=random.randrange(2**31), **chosen
                )
        self._store(tuple(self._plan))

    async def heal(self) -> None:
        """Undo every fault that is still in place. Nodes restart last, on a healed network."""
        for injection in sorted(self._injections, key=lambda each: each.state.keeps_down):
            await injection.heal()

    async def _wait_turn(self, index: int, began: float, end: float) -> bool:
        """Wait until a fault is due, and return False if it is too late for it."""
        while True:
            fault, now = self._plan[index], trio.current_time()
            latest = end - min(fault.length_s / 2, _LENGTH_MIN_S)
            if now >= latest:
                return False
            if not self._running:
                return await self._wait_gap(index, began, latest)
            overlaps = all(self._plan[other].end_s > fault.start_s for other in self._running)
            if overlaps and self._next == index and now >= self._origin + fault.start_s:
                if all(map(self._is_background, self._running)):
                    return self._admit(index)
                return self._affords_restart(fault)
            due = self._origin + fault.start_s if overlaps and self._next == index else inf
            with trio.move_on_at(min(due, latest)):
                await self._wait_start_or_end()

    async def _wait_full_minute(self, index: int, end: float) -> bool:
        """Wait until a periodic job is about to start. Return False if that is after `end`."""
        now_s = time.time()  # noqa: TID251 - in virtual time, the nodes have the same wall clock
        fault = self._plan[index]
        wait_s = wait_for_full_minute_s(
            now_s, self._kinds[fault.kind], stream(fault.seed, "minute")
        )
        if trio.current_time() + wait_s >= end - _LENGTH_MIN_S:
            return False
        await trio.sleep(wait_s)
        return True

    async def _wait_cue(self, end: float) -> bool:
        """Wait until the system is busy and allows faults. Return False if that is after `end`."""
        cues = self._cues
        while cues.quiet_until < end:
            if cues.is_quiet():
                await trio.sleep_until(cues.quiet_until)
            await cues.wait_busy()
            if not cues.is_quiet():
                return True
        return False

    def _find_target(self, index: int) -> bool:
        """Redirect a fault whose target has finished. Return False if it must be left out."""
        fault = self._plan[index]
        is_named = fault.kind in self._required
        substitutes = () if is_named else dict.fromkeys(each.kind for each in self._plan)
        found = redirected(fault, self._target.cluster, self._kinds, substitutes=substitutes)
        if found is None:
            self._target.fault_stats.not_injected[fault.kind] = "its target had already finished"
        elif found is not fault:
            self._amend(index, kind=found.kind, target=found.target)
        return found is not None

    async def _wait_start_or_end(self) -> None:
        before = self._next, len(self._running)
        await until(lambda: (self._next, len(self._running)) != before)

    async def _wait_gap(self, index: int, began: float, latest: float) -> bool:
        """Wait out the quiet time before a fault, and return False if the fault must be left out."""
        fault, now, downtime = self._plan[index], trio.current_time(), self._downtime
        if fault.awaits_recovery:
            with trio.move_on_at(min(latest, now + self._share_s(index, now) / 4)):
                if self._reconnection:
                    await self._reconnection.wait(_RECONNECTION_SHARE * (self._target.end - began))
                await self._wait_served()
            self._move(index, trio.current_time() - began - fault.start_s)
            return trio.current_time() < latest
        # A schedule that is behind catches up by shortening the gaps, but not to nothing.
        gap_s = fault.start_s - max((each.end_s for each in self._plan[:index]), default=0)
        due = max(began + self._delay_s + fault.start_s, now + min(gap_s, _GAP_MIN_S))
        if downtime is None and self._has_failed_over:
            self._delay_s = due - began - fault.start_s
        if downtime is not None:
            await downtime.wait_recovered()
            due = max(due, trio.current_time() + min(gap_s, _GAP_MIN_S), downtime.rested_at)
        due = min(due, now + self._share_s(index, due) / 4)
        if due >= latest:
            return False
        await trio.sleep_until(due)
        return self._admit(index)

    async def _wait_served(self) -> None:
        """Wait for a few successful writes. If the load is too slow for that, ask for one."""
        before, target = self._writes(), self._target
        with trio.move_on_after(_SETTLE_S):
            await until(lambda: self._writes() >= before + _SERVED_WRITES)
        if self._writes() == before:
            clients = range(target.clients)
            burst = target.barrier.steering.send(clients, 1, is_read=False, retries=_SERVED_WRITES)
            with trio.move_on_after(_RECOVERY_MAX_S):
                await wait_change(self._writes, before)
            burst.unsent = burst.retries = 0

    def _move(self, index: int, by_s: float) -> None:
        """Move a fault and all later ones, but never into an earlier fault."""
        free_s = max((each.end_s for each in self._plan[:index]), default=0)
        if rest := self._plan[index:]:
            by_s = max(by_s, free_s - rest[0].start_s)
            self._plan[index:] = [replace(f, start_s=round(f.start_s + by_s, 3)) for f in rest]
        self._store(tuple(self._plan))

    def _admit(self, index: int) -> bool:
        """Return whether the run can afford the outage of a fault and of those that overlap it."""
        if (downtime := self._downtime) is None:
            return True
        episode = [] if self._is_background(index) else [self._plan[index]]
        for fault in self._plan[index + 1 :]:
            if any(fault.start_s < each.end_s for each in episode):
                episode.append(fault)
        stats = self._target.fault_stats
        kinds = tuple(f.kind for f in episode) or (self._plan[index].kind,)
        guess_s = sum(f.length_s + self._restart_s(f) for f in episode)
        is_owed = bool(self._plan[index].points or {*kinds} & {*self._required} - {*stats.faults})
        is_affordable = downtime.affords(kinds, guess_s) and (
            bool(stats.restarts_s) or self._affords_restart(self._plan[index])
        )
        if is_admitted := is_owed or is_affordable:
            downtime.note_faults(kinds)
        return is_admitted

    def _affords_restart(self, fault: PlannedFault) -> bool:
        """Return False if the restart after this fault would alone take too much of the run."""
        restart_s = self._restart_s(fault)
        return not (self._downtime and restart_s) or self._downtime.has_room(restart_s)

    def _restart_s(self, fault: PlannedFault) -> float:
        longest_s = max(self._target.fault_stats.restarts_s, default=self._startup_s)
        kind = self._kinds[fault.kind]
        restarts = 2 if kind.is_momentary else 1  # such faults crash a node again as it recovers
        return restarts * longest_s if Need.KILL in kind.needs else 0.0

    def _is_background(self, index: int) -> bool:
        return self._kinds[self._plan[index].kind].role is Role.BACKGROUND

    async def _inject(self, index: int, began: float) -> None:
        fault = self._plan[index] = self._without_leader(self._plan[index])
        await self._triggers.wait_turn(self._kinds[fault.kind])
        if self._calls and not self._reconnection:
            self._reconnection = Reconnection(self._calls, self._kinds[fault.kind])
        target = dataclasses.replace(self._target, random=stream(fault.seed), planned=fault)
        target.store_steps = lambda steps: self._amend(index, steps=steps)
        target.store_crashes = lambda crashes: self._amend(index, crashes=crashes)
        target.store_call = lambda call: self._amend(index, call=call)
        target.store_event = lambda event: self._amend(index, event=event)
        injection = Injection(self._kinds[fault.kind], target, aim=fault.target)
        self._injections.append(injection)
        start_s = round(trio.current_time() - began, 3)
        try:
            with move_on_when(self._cues.is_quiet) as interruption:
                await injection.run(partial(self._hold, index, target, injection.state))
            if interruption.cancelled_caught:
                await injection.heal()
        finally:
            if injection.state.began.is_set():
                end_s = round(trio.current_time() - began, 3)
                target.fault_stats.times.append(
                    FaultTimes(
                        kind=fault.kind, planned_s=fault.start_s, start_s=start_s, end_s=end_s
                    )
                )
        self._next = max(self._next, index + 1)  # the fault may have found no target
        self._running.remove(index)
        notify()

    def _without_leader(self, fault: PlannedFault) -> PlannedFault:
        """Aim a similar fault at any node if Maelstrom nodes turn out to have no leader."""
        traffic = traffic_of(self._target.cluster.network)
        if not traffic or traffic.has_leaders or fault.target != "leader":
            return fault
        needs = {*self._kinds[fault.kind].needs}
        like = [n for n, k in self._kinds.items() if k.role is Role.NODE and {*k.needs} <= needs]
        if not like or fault.kind in self._required:
            return fault
        self._target.fault_stats.not_injected[fault.kind] = "the nodes' messages showed no leader"
        return replace(fault, kind=like[0], target=None)

    def _amend(self, index: int, **fields: object) -> None:
        self._plan[index] = replace(self._plan[index], **fields)
        self._store(tuple(self._plan))

    async def _hold(self, index: int, target: Target, active: ActiveFault) -> None:
        """Wait until a fault that has just been injected is due to end."""
        began = trio.current_time()
        self._origin, self._next = began - self._plan[index].start_s, index + 1
        notify()
        as_planned = partial(self._hold_as_planned, index, active, began)
        with move_on_when(lambda: self._has_ended):
            if self._trials and self._plan[index].trial:
                await self._trials.hold(target, active, as_planned)
                self._amend(index, length_s=_rounded_down(trio.current_time() - began))
            elif self._progress and not self._is_background(index):
                has_time = self._has_spare_time
                await self._progress.hold(target, active, as_planned, has_spare_time=has_time)
                lost = self._plan[index].awaits_service and active.leadership
                self._has_failed_over = bool(lost and lost.has_successors())
            else:
                await as_planned()

    async def _hold_as_planned(self, index: int, active: ActiveFault, began: float) -> None:
        with trio.move_on_at(self._target.end):
            async with trio.open_nursery() as holding:
                if self._plan[index].ends_early and active.causes_failover:
                    holding.start_soon(self._end_when_served, index, active, holding.cancel_scope)
                is_on_time = self._share_s(index, began) == inf
                if self._plan[index].awaits_failover and active.causes_failover and is_on_time:
                    await self._await_failover(index, active, began)
                length_s = min(self._plan[index].length_s, self._share_s(index, began) / 2)
                await trio.sleep_until(began + length_s)
                holding.cancel_scope.cancel()
            await until(lambda: not self._overlaps_next(index))

    async def _end_when_served(
        self, index: int, active: ActiveFault, hold: trio.CancelScope
    ) -> None:
        began = trio.current_time()
        await self._watch_failover(index, active, trio.Event())
        await wait_change(self._writes, self._writes())
        await trio.sleep(_GAP_MIN_S)  # a read from the node that is out may now be stale
        fault, length_s = self._plan[index], round(trio.current_time() - began, 3)
        self._plan[index] = replace(fault, length_s=length_s)
        self._move(index + 1, length_s - fault.length_s)
        hold.cancel()

    def _has_spare_time(self) -> bool:
        """Return whether each required kind still gets its turn if the next fault starts now."""
        return self._share_s(self._next, trio.current_time()) == inf

    def _share_s(self, index: int, start: float) -> float:
        """Return the time that a fault and its gap may take, so that each required kind gets a turn.

        There is no limit if the rest of the plan fits when this fault starts at `start`.
        """
        rest, end = self._plan[index:], self._target.end
        kinds = [fault.kind for fault in rest]
        owed = {*self._required} & {*kinds} - {*self._target.fault_stats.faults}
        last = max(map(kinds.index, owed), default=None)
        if last is None:
            return inf
        if start + rest[last].start_s - rest[0].start_s + rest[last].length_s / 2 < end:
            return inf
        return (end - min(start, trio.current_time())) / (last + 1)

    def _overlaps_next(self, index: int) -> bool:
        """Return whether a fault that should start during this one is still to be injected."""
        plan = self._plan
        return self._next < len(plan) and plan[self._next].start_s < plan[index].end_s

    async def _await_failover(self, index: int, active: ActiveFault, began: float) -> None:
        """Lengthen the plan until the system fails over during this fault."""
        before = list(self._plan)
        failed_over = trio.Event()
        async with trio.open_nursery() as watching:
            watching.start_soon(self._watch_failover, index, active, failed_over)
            while True:
                length_s = self._plan[index].length_s
                await trio.sleep_until(began + _FAILOVER_SHARE * length_s)
                limit_s = min(self._length_max_s, self._target.end - began)
                if failed_over.is_set() or 2 * length_s > limit_s:
                    break
                self._double(index, rest=2)
            # A failover that comes too late for another doubling still justifies the earlier ones.
            with trio.move_on_at(began + self._undisturbed_s(index) - _MARGIN_S):
                await failed_over.wait()
            watching.cancel_scope.cancel()
        if self._plan == before:
            return
        if not failed_over.is_set():
            # Longer faults would be wasted on this system, so the rest keeps its lengths.
            self._plan, self._length_max_s = before, 0.0
            while self._plan[index].length_s < length_s:
                self._double(index, rest=1)
        self._store(tuple(self._plan))

    def _undisturbed_s(self, index: int) -> float:
        """Return the time from the start of a fault until it ends or the next one starts."""
        fault, *later = self._plan[index:]
        return min([fault.length_s, *(each.start_s - fault.start_s for each in later)])

    async def _watch_failover(self, index: int, active: ActiveFault, done: trio.Event) -> None:
        cluster = self._target.cluster
        if self._plan[index].target == "leader" or any(map(cluster.leads, active.nodes)):
            await cluster.leadership(*active.nodes).wait_successors()
        else:
            await trio.sleep(_SETTLE_S)
            await wait_change(self._writes, self._writes())
        done.set()

    def _double(self, index: int, *, rest: int) -> None:
        """Double the length of a fault, and multiply the times after its end by `rest`."""
        start_s, end_s = self._plan[index].start_s, self._plan[index].end_s

        def moved(time_s: float) -> float:
            return start_s + 2 * (min(time_s, end_s) - start_s) + rest * max(time_s - end_s, 0)

        self._plan[index:] = [
            replace(
                fault,
                start_s=round(moved(fault.start_s), 3),
                length_s=round(moved(fault.end_s) - moved(fault.start_s), 3),
            )
            for fault in self._plan[index:]
        ]


def _rounded_down(seconds: float) -> float:
    """Return a time for the stored plan, for which an exact repetition does not have to wait."""
    return floor(seconds * 1000) / 1000
