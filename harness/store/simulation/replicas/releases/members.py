"""Run `open_replicated` and `connect_replicated` on simulated hosts, with callers in their blocks."""

import errno
import os
import re
from collections import Counter
from collections.abc import Callable
from contextlib import AbstractContextManager
from types import SimpleNamespace
from typing import Any, Final

import trio

from gong.clients.replicated import connect_replicated
from gong.harness.simulation.programs import Life, Simulation
from gong.harness.simulation.programs.draws import Stream
from gong.harness.simulation.programs.hosts import CURRENT
from gong.harness.simulation.programs.rates import MS, SECOND
from gong.harness.simulation.programs.streams import SimulatedStream
from gong.harness.store.simulation.judging.outcome import Failure, FailureKind
from gong.harness.store.simulation.judging.watching import Violation
from gong.harness.store.simulation.replicas.patches import patched
from gong.harness.store.simulation.replicas.releases.ledger import (
    RIGHT_RELEASE,
    Revealed,
    ledger_of,
)
from gong.harness.store.simulation.worlds.world import FIRST_CLIENT, World
from gong.node.errors import ClassMismatch, StorageError
from gong.node.outcomes import Indeterminate, Rejected
from gong.node.replicated import host, open_replicated, opening
from gong.node.replicated.member import Callee, Member
from gong.node.replicated.state import ObjectState
from gong.node.runtime import replica
from gong.node.runtime.bootstrap import starting
from gong.node.runtime.monitoring import status
from gong.node.runtime.network import shared_port
from gong.node.settings import Snapshots, Timing

_READS_EVERY: Final = 8

_NEAR: Final = 80 * MS
_QUIET: Final = 32
"""Unless a fault is near, only one in this many calls is made. Calls take most of a run's time."""


_TIMING: Final = Timing(tick_ms=30, election_timeout_ticks=4, heartbeat_ticks=2)


def on_simulated_hosts() -> AbstractContextManager[None]:
    """Within the block, a member uses its simulated host instead of the real process."""

    def disk() -> object:
        life = CURRENT.get()
        assert life is not None
        return life.disk

    no_exit = SimpleNamespace(register=lambda _: None, unregister=lambda _: None)
    users = (host, opening, replica, starting)
    disks = [(module, "OsDisk", disk) for module in users]
    return patched(
        (opening, "atexit", no_exit),
        (shared_port, "_peek", _peek),
        (status, "resident_bytes", lambda: 0),  # the real size would change the trace
        *disks,
    )


async def _peek(stream: SimulatedStream) -> bytes:
    """Return the first bytes of a connection, and leave them to be read."""
    try:
        data = await stream.receive_some()
    except trio.BrokenResourceError:
        return b""
    stream.peer.outstanding += len(data)
    stream.on_arrival(data)
    return data


class Members:
    """The members of one run, and what their callers have learned."""

    def __init__(self, world: World, simulation: Simulation) -> None:
        self.world: Final = world
        self.simulation: Final = simulation
        ids = range(1, world.replicas + 1)
        self.hosts: Final = {me: simulation.host(f"replica {me}") for me in ids}
        self.client: Final = simulation.host(f"client {FIRST_CLIENT}")
        self._addresses = {me: f"{host.name}:1" for me, host in self.hosts.items()}
        self.installed: Final = dict.fromkeys(ids, 1)
        """The release with which each member starts next."""
        self.running: Final[dict[int, Member]] = {}
        self.on_result: Final[dict[int, Callable[[], None]]] = {}
        """Called once, when that member next gets a result."""
        self._stops: dict[int, trio.Event] = {}
        self._refusals: dict[int, str] = {}
        self._revealed = Revealed()
        self.counts: Final = Counter[str]()
        self.failure: Failure | None = None
        self.ending: Final = trio.CancelScope()
        """Cancelled at the first failure."""

    def fail(self, rule: str, what: str, kind: FailureKind = FailureKind.INVARIANT) -> None:
        """Remember what went wrong first, and end the run."""
        if self.failure is None:
            self.failure = Failure(kind=kind, rule=rule, what=what, at=self.simulation.agenda.now)
            self.simulation.note("failure", f"{kind.value}: {rule}: {what}")
            self.ending.cancel()

    def inside(self, me: int) -> host.Host | None:
        """Return what runs behind a member, if its replica has started."""
        member = self.running.get(me)
        found = None if member is None else member._host  # noqa: SLF001 - a probe
        return found if found is not None and found.replica is not None else None

    def obstacle(self, me: int) -> str:
        """Return what the member's readiness probe would say."""
        inside = self.inside(me)
        return (
            "it is down" if inside is None or inside.replica is None else inside.replica.obstacle()
        )

    def needed_by(self, me: int) -> int:
        """Return the older release that a member asks for, or has asked for when it refused, or 0."""
        problem = self.obstacle(me) if me in self.running else self._refusals.get(me, "")
        advice = re.search(r"run release (\d+) on one member", problem)
        return int(advice[1]) if advice else 0

    def log_length(self, me: int) -> int:
        """Return the number of slots that a member keeps in memory and in its journal."""
        inside = self.inside(me)
        if inside is None or inside.replica is None:
            return 0
        found = inside.replica.core.status()
        return found.accepted_upto - found.truncated_upto

    def start(self, me: int) -> None:
        """Start a member with its installed release, unless it is up."""
        if self.hosts[me].is_up:
            return
        release = self.installed[me]
        self._stops[me] = trio.Event()

        async def serve(life: Life) -> None:
            await self._serve(me, release, life)

        self.hosts[me].start(serve)

    def crash(self, me: int) -> None:
        """Cut a member's power."""
        self.running.pop(me, None)
        self.counts["crashes"] += self.hosts[me].is_up
        self.hosts[me].crash()

    async def stop(self, me: int) -> None:
        """Let a member leave its block, and wait until its process has ended."""
        life = self.hosts[me].life
        self._stops[me].set()
        while life is not None and not life.is_over:  # noqa: ASYNC110 - it takes virtual time
            await trio.sleep(0.001)

    async def _serve(self, me: int, release: int, life: Life) -> None:
        life.host.note("note", f"it has release {release}")
        slots = self.world.snapshot_slots
        try:
            async with open_replicated(
                ledger_of(release),
                self._addresses,
                me=me,
                directory="/data",
                timing=_TIMING,
                snapshots=Snapshots(slots=slots, slots_kept=2) if slots else Snapshots(),
                timeout_s=self.world.client_timeout / SECOND,
                release=release,
                trusted_network=True,
            ) as member:
                self.running[me] = member
                async with trio.open_nursery() as callers:
                    callers.start_soon(self._keep_calling, member, me, life)
                    await self._stops[me].wait()
                    callers.cancel_scope.cancel()
        except Exception as error:
            # A refused release leaves the member down, until the operator starts another.
            if isinstance(error, ClassMismatch) and re.search("(moved to|run) release", str(error)):
                self._refusals[me] = str(error)
            elif isinstance(error, StorageError) and os.strerror(errno.ENOSPC) in str(error):
                self.simulation.effects["stopped-by-disk"] += 1
            elif not life.is_over:
                self.fail(f"{type(error).__name__} in the code", f"{life.name}: {error!r}")
        finally:
            if not life.is_over:
                self.running.pop(me, None)

    async def run_client(self, life: Life) -> None:
        """Call the object from a process that is not a member, and is never upgraded."""
        async with connect_replicated(ledger_of(1), list(self._addresses.values())) as client:
            await self._keep_calling(client, FIRST_CLIENT, life)

    async def _keep_calling(self, callee: Callee, me: int, life: Life) -> None:
        draw = self.simulation.stream("caller", me, life.number)
        while self.counts["calls"] < self.world.operations:
            await trio.sleep_until(self._time_of_next_call(draw) / SECOND)
            await self.call(callee, me, is_read=draw.below(_READS_EVERY) == 0)

    def _time_of_next_call(self, draw: Stream) -> int:
        at = self.simulation.agenda.now
        while True:
            at += draw.exponential(self.world.think_mean)
            is_near = any(abs(at - fault.at) < _NEAR for fault in self.world.faults)
            if is_near or draw.below(_QUIET) == 0:
                return at

    async def call(self, callee: Callee, me: int, *, is_read: bool) -> str:
        """Make one call and check its outcome. Return its error, or an empty string."""
        self.counts["calls"] += 1
        number = self.counts["calls"]
        note = self.hosts.get(me, self.client).note
        note("invoke", f"call {number}")
        try:
            problem = await self._call(callee, number, is_read=is_read)
        except Violation as violation:
            self.fail(violation.rule, violation.what)
            return violation.what
        note("done", f"call {number}: {problem or 'ok'}")
        if not problem and me in self.on_result:
            self.on_result.pop(me)()
        return problem

    async def _call(self, callee: Callee, number: int, *, is_read: bool) -> str:
        after = self._revealed.length
        try:
            if is_read:
                self._revealed.read(await callee.call("all"), after=after)
            else:
                place, release = await callee.call("append", number)
                self._revealed.appended(place, (number, release), after=after)
        except Rejected as error:
            self._revealed.rejected(number)
            return str(error)
        except Indeterminate as error:
            return str(error)
        self.counts["completed"] += 1
        return ""

    def watching(self) -> AbstractContextManager[None]:
        """Within the block, check the release at each execution, also if no caller gets its result."""
        execute = ObjectState.execute

        def checked(state: Any, body: bytes) -> bytes:  # noqa: ANN401 - it stands in for a method
            own, in_force = state.releases.own, state.releases.in_force
            if in_force not in (0, own):
                what = f"member {state.offers.me} has release {own}, but {in_force} is in force"
                self.fail(RIGHT_RELEASE, what)
            return execute(state, body)

        return patched((ObjectState, "execute", checked))
