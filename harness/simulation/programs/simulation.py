"""Run Trio programs in a deterministic simulation: `simulate(main, seed=1)`.

    async def main(world):                          starts programs and injects faults
        server = world.host("server")
        server.start(serve)                         serve(life) is an ordinary Trio program
        ...
        server.crash(); await trio.sleep(1); server.restart()

`main` itself runs on a host called "outside", which never suffers faults.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from types import FunctionType
from typing import Final
from weakref import WeakKeyDictionary

import trio
from trio.testing import MockClock

from gong.checker.known.conclusion import Declared
from gong.checker.support.garbage import without_gc
from gong.findings import Finding, Kind
from gong.harness.simulation.programs.agenda import Agenda
from gong.harness.simulation.programs.boundary import Escapes, SharedStateWarning, watched
from gong.harness.simulation.programs.connecting import Connecting
from gong.harness.simulation.programs.draws import Draws, Stream
from gong.harness.simulation.programs.hosts import (
    CURRENT,
    OUTSIDE,
    Ending,
    Host,
    HostCrashed,
    Life,
    Program,
)
from gong.harness.simulation.programs.jobs import Threads
from gong.harness.simulation.programs.memory import Memory
from gong.harness.simulation.programs.network import Network
from gong.harness.simulation.programs.rates import MS, SECOND, US, Rates
from gong.harness.simulation.programs.scheduling import repeatable_scheduling, watch_ready_tasks
from gong.harness.simulation.programs.substitutes import substitutes
from gong.harness.simulation.programs.trace import Trace
from gong.harness.simulation.programs.watchdog import STEPS_MAX, STUCK_S, Hung, Watchdog
from gong.node.runtime.nursery import bare_errors

CALM: Final = Rates(delay_min=100 * US, delay_mean=400 * US, sync_mean=2 * MS)
"""A healthy network and healthy disks. A crash loses everything that was not synced."""

LIMIT_S: Final = 3600.0

_UNNAMED: Final = ("cut", "isolate")
"""The default names of cuts."""


class TooLongError(Exception):
    """`main` did not return within the limit on virtual time."""


class Simulation(trio.abc.Instrument):
    """The hosts, network and virtual time of one run. `simulate` passes it to `main`."""

    def __init__(self, seed: int, rates: Rates, trace: Trace, clock: MockClock) -> None:
        self.seed: Final = seed
        self.rates = rates
        """The current delays and fault rates. You can replace them at any time."""
        self.draws: Final = Draws(seed)
        self.trace: Final = trace
        self.effects: Final[Counter[str]] = Counter()
        """How often each kind of fault took effect."""
        self.describe: Callable[[bytes], str] = repr
        """Formats the bytes of a message for the trace."""
        self._streams: list[Stream] = []
        self._salts: list[int] = []
        self.memory: Final = Memory(self.stream("module-level generators"))
        """The module-level state of each incarnation."""
        self.agenda: Final = Agenda(clock, lambda: self.memory.enter(None))
        self.network: Final = Network(self)
        self.connecting: Final = Connecting(self, self.network)
        self.watchdog: Watchdog
        """Ends the run if virtual time stops advancing."""
        self.threads: Final = Threads(self.stream("threads"), self.spawn)
        self.is_over = False
        self.make_ready: Callable[[trio.lowlevel.Task], None]
        """Makes a task runnable again after it was held back."""
        self._hosts: dict[str, Host] = {}
        self.failure: BaseException | None = None
        """An error of the simulator that invalidates the run, whatever its result."""
        self._last_step: tuple[Life, object] | None = None
        """The incarnation and coroutine that took the last step, if the step was a host's."""
        self._tasks: Counter[Life] = Counter()
        self._scopes: dict[Life, list[trio.CancelScope]] = {}
        self._nursery: trio.Nursery
        self._outside = Life(self.host(OUTSIDE), 1)

    # Called by `main`.

    @property
    def now_s(self) -> float:
        """The virtual time since the start of the run, in seconds."""
        return self.agenda.now / SECOND

    def host(self, name: str) -> Host:
        """Return the named host, creating it on first use."""
        found = self._hosts.get(name)
        if found is None:
            found = self._hosts[name] = Host(self, name)
        return found

    def find(self, name: str) -> Host | None:
        """Return the named host, or None if it does not exist."""
        return self._hosts.get(name)

    @property
    def hosts(self) -> list[Host]:
        """All hosts except "outside", in the order of their creation."""
        return [host for name, host in self._hosts.items() if name != OUTSIDE]

    def cut(
        self,
        source: str,
        target: str,
        *,
        both_ways: bool = True,
        name: str = "cut",
        kind: str = "cut",
    ) -> None:
        """Block traffic between two hosts until `mend(name)`.

        With `both_ways=False`, only traffic from `source` to `target` is blocked. Blocked messages
        are counted in `effects` under `kind`.
        """
        ways = [(source, target), (target, source)] if both_ways else [(source, target)]
        for one, other in ways:
            self.note("cut", f"{one} > {other} {name}")
            self.network.cut(self.host(one), self.host(other), name, kind)

    def isolate(self, host: str, *, name: str = "isolate") -> None:
        """Cut the links between `host` and every other existing host."""
        for other in list(self._hosts):
            if other != host:
                self.cut(host, other, name=name, kind="isolate")

    def forget_connections(self, host: str) -> None:
        """Silently drop all traffic on the host's existing connections, as a firewall restart does.

        New connections still work.
        """
        self.note("forget", host)
        self.network.forget_connections(self.host(host))

    def mend(self, name: str | None = None) -> None:
        """Remove the cuts called `name`, or by default all unnamed cuts and isolations."""
        self.note("mend", name or "")
        for each in _UNNAMED if name is None else (name,):
            self.network.mend(each)

    def heal(self) -> None:
        """Remove all cuts, whatever their names."""
        self.note("heal")
        self.network.heal()

    def stream(self, *name: str | int) -> Stream:
        """Return a random stream that depends only on the seed and `name`."""
        stream = self.draws.stream(*name)
        for salt in self._salts:
            stream.rekey(salt)
        self._streams.append(stream)
        return stream

    def reseed(self, salt: int) -> None:
        """Change all later random draws, so that the run continues differently from this point."""
        self._salts.append(salt)
        for stream in self._streams:
            stream.rekey(salt)

    def note(self, kind: str, text: str = "") -> None:
        """Record an event that belongs to no host in the trace."""
        self.trace.add(self.agenda.now, "world", kind, text)

    # Called by hosts.

    def begin(
        self, life: Life, program: Program, run: Callable[[Life, Program], Awaitable[None]]
    ) -> None:
        """Start an incarnation, with `run` as its first task."""
        self.memory.start(life, program)
        self.network.flush(life.host)
        self.spawn(life, run, life, program)

    def spawn(self, life: Life, function: Callable[..., Awaitable[object]], *args: object) -> None:
        """Start a task of an incarnation.

        Errors that it raises after a crash or kill are dropped.
        """
        scope = trio.CancelScope()
        self._scopes.setdefault(life, []).append(scope)

        async def task() -> None:
            try:
                with scope:
                    if not life.is_over:
                        await function(*args)
            except BaseException as error:
                if life.ending in (None, Ending.RETURNED) or not _is_of_the_dead(error):
                    raise
            finally:
                self._tasks[life] -= 1
                if life.is_over and not self.is_over and not self._tasks[life]:
                    self.memory.forget(life)

        self._tasks[life] += 1
        token = CURRENT.set(life)
        try:
            self._nursery.start_soon(task, name=function.__qualname__)
        finally:
            CURRENT.reset(token)

    def cancel(self, life: Life) -> None:
        """Cancel all tasks of an incarnation that has ended."""
        for scope in self._scopes.pop(life, []):
            scope.cancel()

    def before_task_step(self, task: trio.lowlevel.Task) -> None:
        """Switch module-level state to that of the host whose task is about to run."""
        if task is self.agenda.task or self.failure is not None:
            return
        life = task.context.get(CURRENT)
        if life is self._outside:
            life = None
        try:
            if self._last_step is not None:
                self.memory.leave(*self._last_step)
            self._last_step = None if life is None else (life, task.coro)
            self.memory.enter(life)
        except BaseException as error:  # Trio would only log it and disable this instrument
            self.failure = error
            self.give_up(error)

    def divert(self, task: trio.lowlevel.Task) -> bool:
        """Hold back a runnable task if its host is paused or slow. Return whether it was held."""
        self.watchdog.on_ready(task)
        life = task.context.get(CURRENT)
        return life is not None and life.divert(task)

    async def run[T](self, main: Callable[[Simulation], Awaitable[T]], limit_s: float) -> T:
        """Run the whole simulation. This is the main task of `trio.run`."""
        self.make_ready = watch_ready_tasks(self.divert)
        result: list[T] = []
        with bare_errors(Hung):
            async with trio.open_nursery() as self._nursery:
                self._nursery.start_soon(self.agenda.run)
                CURRENT.set(self._outside)
                try:
                    with trio.move_on_after(limit_s):
                        result.append(await main(self))
                finally:
                    CURRENT.set(None)
                    self._end()
        if not result:
            raise TooLongError(f"the simulation did not finish within {limit_s} virtual seconds")
        return result[0]

    def give_up(self, why: BaseException) -> None:
        """End the run by raising `why` in the agenda's task."""

        def end() -> None:
            raise why

        self.agenda.at(self.agenda.now, end)

    def _end(self) -> None:
        """End all incarnations, so that their cleanup code has no effect."""
        self.is_over = True
        for host in self.hosts:
            if host.life is not None:
                life, host.life = host.life, None
                life.end(Ending.CRASHED)
        self._nursery.cancel_scope.cancel()


@dataclass(frozen=True, slots=True, kw_only=True)
class Simulated[T]:
    """The outcome of a finished simulation."""

    result: T
    """The value that `main` returned."""
    trace_hash: str
    """A hash of all events. Identical runs have the same hash."""
    virtual: int
    """The virtual duration of the run, in nanoseconds."""
    messages: int
    effects: dict[str, int]
    """How often each kind of fault took effect."""
    notes: tuple[str, ...] = ()
    """What the simulation could not isolate, and the doubts that `known_failure` has accepted."""


def simulate[T](
    main: Callable[[Simulation], Awaitable[T]],
    *,
    seed: int,
    rates: Rates = CALM,
    trace: Trace | None = None,
    limit_s: float = LIMIT_S,
    steps_max: int = STEPS_MAX,
    stuck_s: float | None = None,
    shared: Iterable[object] = (),
    known_failure: str | Sequence[str] | None = None,
) -> Simulated[T]:
    """Run `main(world)` in a deterministic simulation that is generated from `seed`.

    An exception from `main` or from a host's program propagates to the caller. Do not call this
    function from within Trio, or concurrently in one process.

    Each incarnation of a host has its own copy of the program's module-level state. List in
    `shared` the module-level objects that all hosts should have in common, such as a recorder or a
    list of acknowledged writes.

    Raises:
        SharedStateWarning: the run has the doubt "shared state", and `known_failure` does not name it.
        TooLongError: `main` did not return within `limit_s` virtual seconds.
        Hung: tasks took `steps_max` steps without virtual time advancing, or one step used
            `stuck_s` seconds of CPU time (10 by default; detected only in the main thread).
        SchedulingError: this version of Trio cannot be made deterministic.
    """
    declared, escapes = Declared.read(known_failure, None), Escapes()
    clock = MockClock(rate=0, autojump_threshold=0)
    world = Simulation(seed, rates, trace or Trace(), clock)
    world.watchdog = Watchdog(
        lambda: world.agenda.now, world.give_up, steps_max=steps_max, stuck_s=stuck_s or STUCK_S
    )
    with (
        without_gc(),
        repeatable_scheduling(world.stream("scheduling")),
        substitutes(world, world.connecting, world.threads, world.memory),
        watched(escapes),
    ):
        try:
            try:
                world.memory.begin(main, shared)
                run = partial(trio.run, world.run, main, limit_s, clock=clock, instruments=[world])
                result = world.watchdog.run(run)
                if world.failure is not None:
                    raise world.failure
            finally:
                world.memory.end(main)
                world.threads.close()
        except BaseException as error:
            shown = _cause_of(error)
            shown.add_note(f"in the simulation of seed {seed}, at {world.now_s:.6f} s")
            for hint in _notes(world.memory, escapes, of_main=world.memory.left_by_main):
                shown.add_note(hint)
            if shown is not error:
                raise shown from None
            raise
    way = world.trace.digest()
    divergence = _divergence(world.memory, is_unequal=_goes_another_way(main, (seed, rates), way))
    _reject_doubts(world.memory, escapes, declared)
    return Simulated(
        result=result,
        trace_hash=way,
        virtual=world.agenda.now,
        messages=world.network.messages,
        effects=dict(sorted(world.effects.items())),
        notes=_notes(world.memory, escapes, of_main=divergence),
    )


_ways: Final[WeakKeyDictionary[FunctionType, dict[tuple[int, Rates], str]]] = WeakKeyDictionary()
"""For each `main`, the latest trace hash of each seed and rates in this process."""


def _goes_another_way(main: object, world: tuple[int, Rates], way: str) -> bool:
    """Record the trace hash, and return whether the previous identical call had another."""
    if not isinstance(main, FunctionType):
        return False
    ways = _ways.setdefault(main, {})
    before, ways[world] = ways.get(world, way), way
    return before != way


def _cause_of(error: BaseException) -> BaseException:
    """If the watchdog interrupts Trio's own code, Trio reports an internal error."""
    cause = error.__cause__ if isinstance(error, trio.TrioInternalError) else None
    return cause if isinstance(cause, Hung) else error


def _notes(memory: Memory, escapes: Escapes, *, of_main: str) -> tuple[str, ...]:
    notes = memory.kept_apart, memory.in_common, memory.survived, of_main, *escapes.notes
    return tuple(filter(None, notes))


def _divergence(memory: Memory, *, is_unequal: bool) -> str:
    is_explained = is_unequal and memory.left_by_main
    return (
        f"a second run of this seed behaved differently. {memory.left_by_main}"
        if is_explained
        else ""
    )


def _reject_doubts(memory: Memory, escapes: Escapes, declared: Declared) -> None:
    """A run proves little if a crash loses nothing, or if a program checks data that it never gets."""
    texts = filter(None, (memory.survived, memory.never_seen, *escapes.doubts))
    doubts = [Finding.doubt(Kind.SHARED_STATE, text) for text in texts]
    if remaining := declared.sorted_out(doubts)[0]:
        raise SharedStateWarning(f"undecided: {declared.reason(remaining)}")


def _is_of_the_dead(error: BaseException) -> bool:
    """Whether an error of an ended incarnation may be dropped. Ctrl-C and exits may not."""
    if isinstance(error, BaseExceptionGroup):
        return all(_is_of_the_dead(inner) for inner in error.exceptions)
    return isinstance(error, Exception | HostCrashed | trio.Cancelled)
