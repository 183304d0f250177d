"""Perform steps, and record them: wait for the moment, choose the targets, and call the action.

The steps of a strategy come from `Strategy.propose`, or from the plan if that already has them. Only
this module knows the difference. A step begins to wait as soon as the previous action is in place.
That action is undone after its length, but if the next moment comes first, both are undone together.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from functools import partial
from math import inf
from random import Random
from typing import Final

import trio
from msgspec import UNSET
from msgspec.structs import replace

from gong.harness.concurrency.waiting import notify, until
from gong.harness.errors import StartError
from gong.harness.faults.control import ELECTION_TIMEOUT_S, ClusterControl
from gong.harness.faults.execution.methods import Methods
from gong.harness.faults.fault import Fault, Role, instance_of, is_built_in
from gong.harness.faults.interface import ActiveFault, Target
from gong.harness.faults.kinds import KINDS, action_of
from gong.harness.faults.moments.sources import SOURCES, watching
from gong.harness.faults.moments.watch import Choice, Event, Watch, at_once
from gong.harness.faults.plan import REPLAY_WAIT_S, Aim, Moment, Step
from gong.harness.faults.rotation import next_leader, note_turn
from gong.harness.streams import stream
from gong.harness.virtual.supervisor import is_supervised
from gong.node.runtime.nursery import bare_errors

_HOLD_MAX_S: Final = 1.0
"""How long a node is held at its event for a fault, whose `inject` may itself wait for that node."""


def default_aim(fault: Fault) -> Aim:
    """Return the target that a fault's role implies."""
    return "leader" if fault.role in {Role.LEADER, Role.ELECTION} else None


@dataclass(slots=True)
class _Injected:
    """A fault that a step has injected. It must not take the nodes of other steps for its own."""

    methods: Methods
    targets: list[int]
    affected: Sequence[int] = ()


class Executor:
    """Performs one entry of a plan, and its steps if it is a strategy."""

    def __init__(
        self, name: str, entry: Methods, cluster: ClusterControl, run: Target, state: ActiveFault
    ) -> None:
        self._name, self._entry = name, entry
        self._cluster, self._run, self._state = cluster, run, state
        self._stored = run.planned.steps if run.planned else UNSET
        self._recorded: list[Step] = []
        self._unhealed: list[_Injected] = []
        self._undo_at = inf
        """When the actions that are in place are due to be undone."""
        self._is_undoing = False
        cluster.perform = self._perform_all

    async def perform_entry(self, step: Step) -> None:
        """Perform the entry itself. The caller keeps it in place, and heals it."""
        cluster = self._cluster
        if step.at and isinstance(step.target, int):
            cluster.targets = [step.target]
        async with self._reaching(step) as watch:
            if self._is_due(step):
                await self._inject(self._entry, step.target, self._run.random, watch)

    async def heal(self) -> None:
        """Call `heal` of the faults that the steps have injected."""
        while self._unhealed:
            with self._acting_as(last := self._unhealed[-1]):
                await last.methods.heal()
            self._unhealed.pop()

    @contextmanager
    def _acting_as(self, fault: _Injected) -> Iterator[None]:
        cluster, targets = self._cluster, self._cluster.targets
        cluster.targets, cluster.affected = fault.targets, fault.affected
        try:
            yield
        finally:
            fault.targets, fault.affected = cluster.targets, cluster.affected
            cluster.targets, cluster.affected = targets, self._state.nodes

    async def _perform_all(self, proposals: Iterable[Step | Choice]) -> list[Event]:
        cluster, events = self._cluster, list[Event]()
        length_s = cluster.length_s
        for proposal in proposals if self._stored is UNSET else self._stored[len(self._recorded) :]:
            # A step is recorded even if its event does not occur, because its wait takes time too.
            step = self._record(proposal) if isinstance(proposal, Step) else None
            async with self._reaching(proposal) as watch:
                if watch and watch.event:
                    events.append(watch.event)
                    if isinstance(proposal, Choice):
                        step = self._record(_decided(proposal, watch.event, watch.spared_s))
                    elif step and step.at and step.at.among:
                        self._recorded.pop()
                        step = self._record(replace(step, at=_named(step.at, watch.event)))
                    if step and step.at:
                        cluster.stats.reached.add(step.at.place)
                if step and self._is_due(step):
                    await self._act(step, watch)
            if trio.current_time() >= cluster.deadline:
                break
        rest = (self._stored or ())[len(self._recorded) :]
        late = [s.at for s in rest if s.at and s.at.point and not s.at.is_optional]
        cluster.stats.note_missed(self._name, late, is_late=True)
        if self._undo_at < inf:
            await trio.sleep_until(self._undo_at)
        cluster.length_s = length_s
        return events

    def _record(self, step: Step) -> Step:
        if self._stored is UNSET and not step.seed:
            step = replace(step, seed=self._run.random.randrange(1, 1_000_000))
        self._recorded.append(step)
        # A replay writes the plan too. In virtual time, it would otherwise take another course.
        self._run.store_steps(self._stored or tuple(self._recorded))
        return step

    def _is_due(self, step: Step) -> bool:
        """Return whether to act, now that the wait of a step is over."""
        if step.at and self._cluster.event:
            return True
        is_in_time = trio.current_time() < self._cluster.deadline
        return is_in_time and (not step.at or step.at.is_optional)

    @asynccontextmanager
    async def _reaching(self, step: Step | Choice) -> AsyncIterator[Watch | None]:
        """Wait for the moment of a step, and set `cluster.event`. The block performs the action."""
        cluster, at = self._cluster, step.at
        if at or len(self._recorded) > 1:  # a first step keeps the event of its strategy
            cluster.event = None
        if at and at.recovery == "after":
            await self._undo()
        delay_s = step.start_s if isinstance(step, Step) else 0.0
        if not at:
            if delay_s:
                await self._undo_during(partial(cluster.sleep, delay_s))
            yield None
            return
        spares, also = (step.delay_s, step.also) if isinstance(step, Choice) else (at_once, ())
        async with watching(
            self._run,
            at,
            previous=cluster.targets,
            delay_s=lambda each: delay_s + spares(each),
            also=also,
        ) as watch:
            if cluster.on_watch:
                cluster.on_watch(watch)
            await self._undo_during(partial(watch.wait, self._deadline(at, delay_s)), watch)
            cluster.event = watch.event
            if watch.event is None or not _named(at, watch.event).holds_node:
                watch.sources.cancel()
            if watch.event is None and at.point and not at.is_optional:
                cluster.stats.note_missed(self._name, [at])
            elif watch.event is None and (at.pattern or isinstance(step, Step)):
                cluster.stats.not_injected[self._name] = SOURCES[at.source].missing
            yield watch

    def _deadline(self, at: Moment, delay_s: float) -> float:
        if at.within_s is None:
            return self._cluster.deadline
        end = trio.current_time() + delay_s + at.within_s
        return end if at.outlasts_load and is_supervised() else min(end, self._cluster.deadline)

    async def _undo_during(
        self, wait: Callable[[], Awaitable[object]], watch: Watch | None = None
    ) -> None:
        """Wait, and meanwhile undo the previous actions when they are due."""

        async def undo() -> None:
            await self._undo()
            if watch and watch.moment.recovery == "during":
                watch.is_over.set()

        def has_launched() -> bool:
            is_up = self._run.cluster.is_up
            return not self._unhealed and all(map(is_up, self._state.restarted))

        with bare_errors(StartError):
            async with trio.open_nursery() as undoing:
                undoing.start_soon(undo)
                await wait()
                # An action may interrupt a recovery, but neither a `heal` nor the launch of a server.
                interrupts = watch is None or watch.event is not None
                if watch and not interrupts:
                    watch.sources.cancel()
                await until(lambda: not self._is_undoing or (interrupts and has_launched()))
                undoing.cancel_scope.cancel()

    async def _undo(self) -> None:
        if self._undo_at == inf:
            return
        await trio.sleep_until(self._undo_at)
        self._is_undoing = True
        try:
            await self.heal()
            await self._cluster.undo()
            self._undo_at = inf
        finally:
            self._is_undoing = False
            notify()

    async def _act(self, step: Step, watch: Watch | None) -> None:
        cluster, random = self._cluster, stream(step.seed)
        action = action_of(self._entry.fault, step)
        cluster.length_s = step.length_s
        if self._is_left_out(step):
            cluster.stats.caveats[self._name] = (
                f"{self._name} did not perform its step {step.kind}, which --faults leaves out"
            )
            await cluster.sleep(step.length_s)
            return
        if isinstance(action, Fault | type):
            methods = Methods(instance_of(action), cluster, self._name)
            began = await self._inject(
                methods, step.target or default_aim(methods.fault), random, watch
            )
        else:
            has_targets = await self._choose(step.target, random, _at_once)
            began = trio.current_time()
            if has_targets:
                await action(cluster, random, **step.options or {})
        self._undo_at = inf if step.stays else min(began + step.length_s, cluster.deadline)

    def _is_left_out(self, step: Step) -> bool:
        """Return whether a user's strategy has proposed a kind that the run must not inject."""
        strategy, kind = self._entry.fault, KINDS.get(step.kind)
        if kind is None or is_built_in(strategy) or step.kind in getattr(strategy, "actions", ()):
            return False
        return any(map(self._cluster.leaves_out, (kind.name, kind.variant_of)))

    async def _inject(
        self, methods: Methods, aim: Aim, random: Random, watch: Watch | None
    ) -> float:
        """Inject a fault unless it has no targets, and return the time at which it began."""
        cluster, is_entry = self._cluster, methods is self._entry
        if watch:
            watch.sources.deadline = trio.current_time() + _HOLD_MAX_S
        if not (aim or cluster.event or cluster.targets) and methods.fault.role is Role.NODE:
            aim = random.choice(self._run.hosts)
        wait = partial(methods.call, "wait") if is_entry and not cluster.event else _at_once
        has_targets = await self._choose(aim, random, wait)
        began = trio.current_time()
        if has_targets and is_entry:
            await methods.inject(random)
        elif has_targets:
            self._unhealed.append(_Injected(methods, cluster.targets))
            with self._acting_as(self._unhealed[-1]):
                await methods.inject(random)
        return began

    async def _choose(self, aim: Aim, random: Random, wait: Callable[[], Awaitable[None]]) -> bool:
        """Set the targets, and call `wait`. Return False if there are none to hit."""
        run, cluster = self._run, self._cluster
        if aim == "leader-or-any":
            aim = "leader" if any(map(cluster.leads, run.hosts)) else random.choice(run.hosts)
        if aim == "leader":
            run.fault_stats.not_injected[self._name] = "gong found no leader in time"
            is_first = True
            with trio.move_on_at(min(run.end, trio.current_time() + ELECTION_TIMEOUT_S)) as looking:
                while True:
                    leader = await run.cluster.wait_leader()
                    if run.cluster.leadership(leader).shards:
                        leader = await next_leader(run, self._name, random) or leader
                    cluster.targets = [leader]
                    if is_first:  # a slow election must not take the time of the fault's own wait
                        looking.deadline = min(run.end, trio.current_time() + ELECTION_TIMEOUT_S)
                        is_first = False
                    await wait()
                    if run.cluster.leads(leader):
                        note_turn(run, self._name, leader)
                        return True
                    await trio.lowlevel.checkpoint()
            return False
        if aim == "others":
            hit = run.on_hosts_of(node for fault in run.active for node in fault.nodes)
            cluster.targets = [node for node in run.hosts if node not in hit]
        elif aim == "follower":
            cluster.targets = [min(random.sample(run.hosts, len(run.hosts)), key=cluster.leads)]
        elif aim:
            cluster.targets = [aim]
        elif cluster.event:
            cluster.targets = [run.host_of(cluster.event.node)]
        with trio.move_on_at(run.end):
            await wait()
            return bool(cluster.targets) or aim is None
        return False


async def _at_once() -> None:
    """Take the place of a fault's `wait`, because the step has chosen the moment."""


def _named(at: Moment, event: Event) -> Moment:
    """Return the moment with the one of its several events that has occurred."""
    return replace(at, source=event.source, point=event.point) if at.among else at


def _decided(choice: Choice, event: Event, start_s: float) -> Step:
    """Return the step for an event, with a moment that waits for the same point again."""
    within_s = choice.at.within_s and max(choice.at.within_s, REPLAY_WAIT_S)
    at = replace(
        choice.at,
        source=event.source,
        point=event.point,
        pattern="",
        within_s=within_s,
        idle_s=None,
        skips_empty=event.stop is not None and event.stop.is_poll_with_work,
    )
    return replace(choice.step(event), at=at, start_s=start_s)
