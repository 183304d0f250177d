"""Act as the operator in a scenario with deployments, and return the outcome.

After the faults, the operator repairs the cluster as the manual says. Every member must then become
ready and serve calls, and again after each of these steps:

- In some scenarios, the operator deploys once more, one member at a time.
- In a scenario with a canary, the operator upgrades one member, which fails under load. The operator
  rolls it back by doing what another member's `/ready` says, and nothing else.
"""

import re
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from typing import Final

import trio

from gong.harness.simulation.programs import Hung, Simulation, simulate
from gong.harness.simulation.programs.rates import SECOND
from gong.harness.simulation.programs.trace import Trace
from gong.harness.simulation.programs.watchdog import TooManyEvents
from gong.harness.store.simulation.event_limit import events_max
from gong.harness.store.simulation.judging.outcome import FailureKind, Outcome
from gong.harness.store.simulation.protocols import mutant_of
from gong.harness.store.simulation.replicas.decode_traffic import describe
from gong.harness.store.simulation.replicas.patches import log_in_trace, with_mutant
from gong.harness.store.simulation.replicas.releases.drawing import MAJORITY_WITHOUT_ONE
from gong.harness.store.simulation.replicas.releases.members import Members, on_simulated_hosts
from gong.harness.store.simulation.worlds.world import Fault, Kind, World
from gong.node import marks
from gong.node.replicated.core import PARTS
from gong.node.replicated.shortage import absence_of
from gong.node.types import ReplicaId

ENDS: Final = "a deployment ends"
BOUNDED: Final = "each member's log is bounded"
FORWARDS: Final = "a member with a full disk forwards its calls"

_LOG_SNAPSHOTS_MAX: Final = 3
"""The bound on a log, in intervals between snapshots. An outdated member truncates after two."""

_PATIENCE_S: Final = 3.0
"""How long the operator waits for a healthy member. That is 25 election timeouts."""

_AFTERMATH_S: Final = 0.12
"""How long the members are left alone after the last fault. That is one election timeout."""

_THOROUGH_EVERY: Final = 3
"""One run in this many has the last steps that vary little between seeds."""


def run_deployments(world: World, trace: Trace) -> Outcome:
    """Run a scenario that has releases. Do not call this from Trio."""
    marks.reset()
    bug = mutant_of(world)
    started: list[Members] = []
    undecided = ""

    async def main(simulation: Simulation) -> None:
        simulation.watchdog.events_max = events_max(world)
        simulation.describe = partial(describe, PARTS.peer_codec)
        started.append(Members(world, simulation))
        stack.enter_context(started[0].watching())
        with started[0].ending:
            await _Operator(started[0]).play()

    with with_mutant(bug), log_in_trace(), on_simulated_hosts(), ExitStack() as stack:
        try:
            simulate(main, seed=world.seed, rates=world.rates, trace=trace)
        except TooManyEvents as error:
            undecided = str(error)
        except Hung as error:
            started[0].fail("hangs", str(error), FailureKind.LIVENESS)
    [members] = started
    simulation = members.simulation
    effects = sum((host.stored.effects for host in members.hosts.values()), simulation.effects)
    return Outcome(
        world=world,
        failure=members.failure,
        undecided=undecided,
        trace_hash=trace.digest(),
        virtual=simulation.agenda.now,
        messages=simulation.network.messages,
        crashes=members.counts["crashes"],
        operations=members.counts["calls"],
        completed=members.counts["completed"],
        effects=dict(sorted(effects.items())),
        marks={name: count for name, count in marks.counts().items() if count},
    )


class _Operator:
    def __init__(self, members: Members) -> None:
        self._members = members
        self._world = members.world
        self._simulation = members.simulation
        self._ids = list(members.hosts)
        self._newest = 1
        self._held = Counter[int]()
        """The number of faults that keep each member down."""

    async def play(self) -> None:
        world, simulation = self._world, self._simulation
        if world.reseed:
            simulation.agenda.at(world.reseed_at, partial(simulation.reseed, world.reseed))
        for me in self._ids:
            self._members.start(me)
        self._members.client.start(self._members.run_client)
        with trio.move_on_at(world.horizon / SECOND):
            async with trio.open_nursery() as faults:
                for fault in world.faults:
                    faults.start_soon(self._inject, fault)
            await trio.sleep(_AFTERMATH_S)
        simulation.heal()
        self._members.on_result.clear()
        self._held.clear()
        for host in self._members.hosts.values():
            host.stored.is_full = False
        await self._repair()
        await self._require_service()
        is_thorough = simulation.stream("last steps").below(_THOROUGH_EVERY) == 0
        if is_thorough:
            await self._deploy_again()
        if any(fault.kind is Kind.CANARY for fault in world.faults) and len(self._ids) > 1:
            if is_thorough:
                await self._require_forwarding()
            await self._fail_canary()

    # ── Faults ───────────────────────────────────────────────────────────────────────────────

    async def _inject(self, fault: Fault) -> None:
        await trio.sleep_until(fault.at / SECOND)
        self._simulation.note("fault", fault.trace_text)
        members, me = self._members, fault.target
        match fault.kind:
            case Kind.DEPLOY:
                await self._deploy(fault)
            case Kind.DEPLOY_TOGETHER:
                await self._deploy_together(fault)
            case Kind.CANARY:
                self._newest += 1
                await self._restart(me, self._newest)
            case Kind.FILL_DISK:
                members.hosts[me].stored.is_full = True
                await trio.sleep_until(fault.until / SECOND)
                members.hosts[me].stored.is_full = False
            case Kind.LOSE_DISK:
                self._lose_disk(me)
                await self._keep_down(me, fault.until, is_clean=False)
            case Kind.CRASH | Kind.STOP:
                await self._keep_down(me, fault.until, is_clean=fault.kind is Kind.STOP)
            case Kind.CRASH_AT_RESULT:
                has_result = trio.Event()
                members.on_result[me] = has_result.set
                await has_result.wait()
                await self._keep_down(me, fault.until, is_clean=False)
            case Kind.REVERT:
                await self._restart(me, max(1, members.installed[me] - 1))
                await trio.sleep_until(fault.until / SECOND)
                await self._restart(me, self._newest)
            case Kind.ISOLATE | Kind.DEAFEN:
                await self._cut(fault)
            case _:
                self._ask_leader(fault)

    def _lose_disk(self, me: int) -> None:
        self._members.crash(me)
        self._members.hosts[me].stored.wipe()
        self._simulation.effects[Kind.LOSE_DISK.value] += 1

    async def _cut(self, fault: Fault) -> None:
        name = f"fault {fault.number}"
        target = self._members.hosts[fault.target]
        cut = partial(self._simulation.cut, name=name, kind=fault.kind.value)
        for other in self._simulation.hosts:
            if other is not target:
                cut(other.name, target.name, both_ways=fault.kind is Kind.ISOLATE)
        await trio.sleep_until(fault.until / SECOND)
        self._simulation.mend(name)

    def _ask_leader(self, fault: Fault) -> None:
        for inside in map(self._members.inside, self._ids):
            if inside is None or inside.replica is None or inside.token is None:
                continue
            self._simulation.effects[fault.kind.value] += 1
            if fault.kind is Kind.TRANSFER:
                inside.replica.transfer(ReplicaId(fault.target))
            else:
                assert fault.kind is Kind.SUSPECT, fault
                inside._caller.tell_all(absence_of(fault.target))  # noqa: SLF001 - a probe

    async def _keep_down(self, me: int, until: int, *, is_clean: bool) -> None:
        self._held[me] += 1
        if is_clean:
            await self._members.stop(me)
        else:
            self._members.crash(me)
        await trio.sleep_until(until / SECOND)
        self._held[me] -= 1
        self._start(me)

    def _start(self, me: int) -> None:
        if not self._held[me]:
            self._members.start(me)

    async def _restart(self, me: int, release: int) -> None:
        self._members.installed[me] = release
        await self._members.stop(me)
        self._start(me)

    def _begin_deployment(self, fault: Fault) -> list[int]:
        """Return the members that the operator can reach, in the order of their restarts."""
        self._newest += 1
        self._simulation.effects[fault.kind.value] += 1
        order = self._simulation.stream("order", fault.number).shuffled(self._ids)
        is_cut = {
            each.target: each.at <= fault.at < each.until
            for each in self._world.faults
            if each.kind is Kind.ISOLATE
        }
        return [me for me in order if me != fault.target and not is_cut.get(me)]

    async def _deploy(self, fault: Fault) -> None:
        for me in self._begin_deployment(fault):
            if fault.amount:
                self._members.crash(me)
            await self._restart(me, self._newest)
            await self._wait(lambda me=me: not self._members.obstacle(me), _PATIENCE_S / 3)  # type: ignore[misc]

    async def _deploy_together(self, fault: Fault) -> None:
        order = self._begin_deployment(fault)
        async with trio.open_nursery() as stops:
            for me in order:
                self._members.installed[me] = self._newest
                stops.start_soon(self._members.stop, me)
                await trio.sleep(fault.amount / SECOND)
        await trio.sleep(0.1)
        for me in order:
            self._start(me)

    # ── After the faults ─────────────────────────────────────────────────────────────────────

    async def _wait(self, condition: Callable[[], bool], limit_s: float = _PATIENCE_S) -> bool:
        with trio.move_on_after(limit_s):
            while not condition():  # noqa: ASYNC110 - it takes virtual time
                await trio.sleep(0.01)
        return condition()

    def _are_ready(self) -> bool:
        return not any(map(self._members.obstacle, self._ids))

    def _is_decided(self) -> bool:
        return self._are_ready() or all(map(self._members.needed_by, self._ids))

    async def _repair(self) -> None:
        """Finish the deployment, and run each older release that the members ask for."""
        members = self._members
        for me in self._ids:
            inside = members.inside(me)
            if inside is None or inside.state.releases.own != self._newest:
                await self._restart(me, self._newest)
        # Most operators follow the advice when they see it. The others first wait for a recovery.
        is_patient = self._simulation.stream("operator").below(4) == 0
        for attempt in range(self._newest * len(self._ids)):
            await self._wait(self._are_ready if is_patient else self._is_decided, _PATIENCE_S / 2)
            if self._are_ready():
                return
            me = self._ids[attempt % len(self._ids)]
            if needed := members.needed_by(me):
                self._simulation.effects["older-release-needed"] += 1
                await self._restart(me, needed)
                await self._wait(self._are_ready, _PATIENCE_S / 2)
                await self._restart(me, self._newest)

    async def _require_service(self) -> None:
        members = self._members
        await self._wait(self._are_ready)
        for me in self._ids:
            for is_read in (False, True):
                # A ready member may still learn that it is absent or outdated, and need a round trip.
                await self._wait(lambda me=me: not members.obstacle(me))  # type: ignore[misc]
                problem = members.obstacle(me)
                problem = problem or await members.call(members.running[me], me, is_read=is_read)
                if problem:
                    members.fail(ENDS, f"member {me}: {problem}", FailureKind.LIVENESS)
        bound = _LOG_SNAPSHOTS_MAX * self._world.snapshot_slots
        for me in self._ids if bound else ():
            if not await self._wait(lambda me=me: members.log_length(me) <= bound):  # type: ignore[misc]
                members.fail(BOUNDED, f"member {me} keeps {members.log_length(me)} slots")
        await trio.lowlevel.checkpoint()  # the run ends here after a failure

    async def _deploy_again(self) -> None:
        self._newest += 1
        for me in self._ids:
            await self._restart(me, self._newest)
            await self._require_service()

    async def _require_forwarding(self) -> None:
        """Fill the disk of a follower, whose calls must go on."""
        members = self._members
        me = next(me for me in self._ids if members.running[me].leader != me)
        members.hosts[me].stored.is_full = True
        for is_read in (False, False, True, False):
            if problem := await members.call(members.running[me], me, is_read=is_read):
                members.fail(FORWARDS, f"member {me}: {problem}", FailureKind.LIVENESS)
        members.hosts[me].stored.is_full = False
        await self._require_service()

    async def _fail_canary(self) -> None:
        """Let one upgraded member execute many calls and fail, and then roll it back."""
        members, draw = self._members, self._simulation.stream("last canary")
        canary, *others = draw.shuffled(self._ids)
        await self._restart(canary, self._newest + 1)
        await self._require_service()
        for _ in range((_LOG_SNAPSHOTS_MAX + 1) * self._world.snapshot_slots):
            await members.call(members.running[canary], canary, is_read=False)
        await self._require_service()
        ending = draw.choice((Kind.CRASH, Kind.STOP, Kind.FILL_DISK, Kind.LOSE_DISK))
        if ending is Kind.LOSE_DISK and len(self._ids) >= MAJORITY_WITHOUT_ONE:
            self._lose_disk(canary)
        elif ending is Kind.CRASH:
            members.crash(canary)
        members.hosts[canary].stored.is_full = ending is Kind.FILL_DISK
        await members.stop(canary)
        members.hosts[canary].stored.is_full = False
        # Without a majority, the member reports only that it has no leader.
        if not await self._wait(lambda: "release=" in members.obstacle(others[0])):
            members.start(canary)
        else:
            await self._roll_back(members.obstacle(others[0]), draw.shuffled(self._ids))
        await self._require_service()

    async def _roll_back(self, advice: str, order: list[int]) -> None:
        """Do what the advice says."""
        members = self._members
        self._simulation.effects["advice-followed"] += 1
        release = int(re.findall(r"release=(\d+)", advice)[-1])
        if needed := re.search(r"first run a member with release (\d+)", advice):
            await self._restart(order[-1], int(needed[1]))
            await self._wait(lambda: not members.obstacle(order[-1]))
        for me in order:
            await self._restart(me, release)
            await self._wait(lambda me=me: not members.obstacle(me))  # type: ignore[misc]
