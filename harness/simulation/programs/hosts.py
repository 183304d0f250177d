"""Simulated hosts, and the incarnations of the programs that run on them.

    Host    has a name, a disk and clocks, and outlasts crashes
    Life    one incarnation: a program from its start until it returns, is killed or crashes

A crash first marks the incarnation as ended, and then cancels its tasks. Cancelled tasks still run
their `finally` blocks, which a machine without power would not do. An ended incarnation can
therefore change nothing: its calls to the network, disk or clock raise `HostCrashed`, except for
calls that close something, which are ignored.
"""

from collections import Counter
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from enum import Enum
from typing import Final, Protocol

import trio

from gong.harness.simulation.programs.agenda import Agenda
from gong.harness.simulation.programs.clocks import HostClock
from gong.harness.simulation.programs.disks import LifeDisk
from gong.harness.simulation.programs.draws import Stream
from gong.harness.simulation.programs.durability import SimulatedDisk
from gong.harness.simulation.programs.rates import Rates, sync_time
from gong.harness.simulation.programs.scheduling import creation
from gong.harness.simulation.programs.trace import Trace

CURRENT: Final[ContextVar[Life | None]] = ContextVar("CURRENT", default=None)
"""The incarnation that the current task belongs to, or None outside a simulation."""

OUTSIDE: Final = "outside"
"""The name of the host that runs `main`. It never suffers faults."""


class Job(Protocol):
    """The part of `jobs.Job`, a call in a thread, that hosts use."""

    def pause(self, duration: int, /) -> None:
        """Let virtual time pass."""

    def pause_later(self, duration: int, /) -> None:
        """Let virtual time pass at the next pause or at the end of the call."""

    def outside(self, action: Callable[[], None], /) -> None:
        """Run `action` in the Trio thread."""


JOB: Final[ContextVar[Job | None]] = ContextVar("JOB", default=None)
"""The threaded call that the current code runs in, if any."""


class HostCrashed(BaseException):
    """The host that ran this code has crashed, or its process has been killed.

    This is not an `Exception`, so that programs do not catch it.
    """


class Ending(Enum):
    """How an incarnation ended."""

    RETURNED = "end"
    """The program returned, or raised."""
    KILLED = "kill"
    """The process was killed; the operating system closed its connections and kept its writes."""
    CRASHED = "crash"
    """The power failed. Unsynced writes may be lost, and peers are not notified."""


class Life:
    """One incarnation of a program on a host. The program receives it as its argument."""

    def __init__(self, host: Host, number: int) -> None:
        self.host: Final = host
        self.number: Final = number
        """The number of this incarnation on its host, starting from 1."""
        self.disk: Final = LifeDisk(self, host.stored)
        """The host's simulated disk, on which a crash can lose or tear unsynced writes."""
        self.ending: Ending | None = None
        self.scopes: Final[dict[trio.CancelScope, None]] = {}
        """The scopes of shielded waits, which are cancelled when the incarnation ends."""
        self.at_end: Final[dict[object, Callable[[Ending], None]]] = {}
        """Callbacks that release open resources at the end, as the kernel would."""
        self._held: list[trio.lowlevel.Task] = []
        self._is_releasing = False

    @property
    def name(self) -> str:
        """The name of the host."""
        return self.host.name

    @property
    def is_over(self) -> bool:
        """Whether the incarnation has ended, for any reason."""
        return self.ending is not None

    def check(self) -> None:
        """Raise `HostCrashed` if the incarnation has ended."""
        if self.ending is not None:
            raise HostCrashed(f"{self.name}, incarnation {self.number}: {self.ending.value}")

    def sync(self, action: Callable[[], None]) -> None:
        """Call `action`, which makes something durable, and let the duration of a sync pass.

        In a thread, only that call waits, and most of the time passes before `action`, so a crash
        during the sync usually prevents it. In a task, the whole host stalls.
        """
        total, stalls = sync_time(self.host.disk_draws, self.host.world.rates)
        if stalls:
            self.host.count_effect("sync-stall")
        before, after = total - total // 8, total // 8
        self.check()
        job = JOB.get()
        if job is None:
            action()
            self.host.stall(before + after)
        else:
            job.pause(before)
            action()
            job.pause_later(after)

    def end(self, ending: Ending) -> None:
        """End the incarnation. Call this only once, and cancel its tasks afterwards."""
        assert self.ending is None, f"{self.name} has ended"
        self.ending = ending
        for close in list(self.at_end.values()):
            close(ending)
        self.at_end.clear()
        for scope in list(self.scopes):
            scope.cancel()
        self.release()

    # Pauses and slowdowns.

    def divert(self, task: trio.lowlevel.Task) -> bool:
        """Hold back a runnable task if the host is paused or slow. Return whether it was held."""
        if self.ending is not None or not (self.host.is_paused or self.host.slowness):
            return False
        self._held.append(task)
        if self.host.slowness and not self.host.is_paused:
            self._release_later()
        return True

    def release(self) -> None:
        """Release the held tasks: all at once, or one at a time if the host is slow."""
        if self.ending is None and self.host.is_paused:
            return
        if self.ending is None and self.host.slowness and self._held:
            self._release_later()
            return
        held, self._held = self._held, []
        for task in held:
            self.host.world.make_ready(task)

    def _release_later(self) -> None:
        if not self._is_releasing:
            self._is_releasing = True
            self.host.world.agenda.after(self.host.slowness, self._release_one)

    def _release_one(self) -> None:
        self._is_releasing = False
        if self._held and not self.host.is_paused and self.ending is None:
            # Sort first, because tasks that are cancelled together arrive in arbitrary order.
            self._held.sort(key=creation)
            self.host.world.make_ready(self._held.pop(self.host.slow_draws.below(len(self._held))))
            self.host.count_effect("slow")
            self.release()


Program = Callable[[Life], Awaitable[object]]
"""An async function that runs on a host."""


class SimulatedWorld(Protocol):
    """The part of `Simulation` that hosts and the network use."""

    rates: Rates
    is_over: bool
    make_ready: Callable[[trio.lowlevel.Task], None]
    describe: Callable[[bytes], str]

    @property
    def agenda(self) -> Agenda: ...  # noqa: D102
    @property
    def trace(self) -> Trace: ...  # noqa: D102
    @property
    def effects(self) -> Counter[str]: ...  # noqa: D102

    def stream(self, *name: str | int) -> Stream:
        """Return a random stream that depends only on the seed and `name`."""

    def find(self, name: str, /) -> Host | None:
        """Return the named host, or None if it does not exist."""

    def begin(
        self, life: Life, program: Program, run: Callable[[Life, Program], Awaitable[None]], /
    ) -> None:
        """Start an incarnation, with `run` as its first task."""

    def cancel(self, life: Life, /) -> None:
        """Cancel all tasks of an incarnation that has ended."""


class Host:
    """A simulated machine. Create one with `Simulation.host`."""

    def __init__(self, world: SimulatedWorld, name: str) -> None:
        self.world: Final = world
        self.name: Final = name
        self.stored: Final = SimulatedDisk(world.stream("disk", name))
        """The host's disk, which outlasts incarnations."""
        self.disk_draws: Final[Stream] = world.stream("disk time", name)
        self.slow_draws: Final[Stream] = world.stream("slow", name)
        self.clock: Final = HostClock(world.effects)
        self.life: Life | None = None
        """The incarnation that is running now, if any."""
        self.has_power = True
        self.is_out_of_files = False
        """Whether the host is out of file descriptors, so that it cannot open or accept
        connections. Disk access is not affected, because it waits for a descriptor.
        """
        self.slowness = 0
        """Nanoseconds that each step of a task takes."""
        self.lives = 0
        self._program: Program | None = None
        self._paused_by: dict[str, None] = {}

    @property
    def is_up(self) -> bool:
        """Whether a program is running on the host."""
        return self.life is not None

    def start(self, program: Program) -> Life:
        """Run `program(life)` on this host, and return the new incarnation.

        An exception that the program raises before it is crashed or killed ends the simulation.
        """
        assert self.life is None, f"{self.name} is already running a program"
        self._program = program
        self.has_power = True
        self.lives += 1
        life = self.life = Life(self, self.lives)
        self.note("start" if life.number == 1 else "restart", f"life {life.number}")
        self.world.begin(life, program, self._live)
        return life

    def crash(self, why: str = "crash") -> None:
        """Cut the power immediately. Unsynced writes may be lost, and peers are not notified.

        If this is called from a thread of the host, that thread's call ends too.
        """
        job = JOB.get()
        if job is not None:
            job.outside(lambda: self.crash(why))
            return
        self.has_power = False
        self._end(Ending.CRASHED, why)
        rates = self.world.rates
        self.stored.crash(tear=rates.tear, survive=rates.survive)

    def kill(self) -> None:
        """Kill the process immediately. Its connections are closed and its writes are kept."""
        self._end(Ending.KILLED, "kill")

    def restart(self) -> Life:
        """Start the most recent program again, and return the new incarnation."""
        assert self._program is not None, (
            f"{self.name} cannot restart because it has never run a program"
        )
        return self.start(self._program)

    @property
    def is_paused(self) -> bool:
        """Whether the host is paused, so that none of its tasks runs."""
        return bool(self._paused_by)

    def pause(self, why: str = "pause") -> None:
        """Suspend the host, as SIGSTOP does. Incoming data is buffered, and timers keep running."""
        self._paused_by[why] = None
        self.note("pause", why)

    def resume(self, why: str = "pause") -> None:
        """Undo the pause named `why`. The host continues unless another pause is in effect."""
        if why in self._paused_by:
            del self._paused_by[why]
            self.note("resume", why)
            if self.life is not None:
                self.life.release()

    def slow(self, step: int) -> None:
        """Make each step of the host's tasks take `step` nanoseconds. Pass 0 for full speed."""
        self.slowness = step
        self.note("slow", str(step))
        if self.life is not None:
            self.life.release()

    def stall(self, duration: int) -> None:
        """Pause the host for `duration` nanoseconds, as a blocking call in a task would."""
        if "stall" not in self._paused_by:
            self.pause("stall")
            self.world.agenda.after(duration, lambda: self.resume("stall"))

    def note(
        self,
        kind: str,
        text: str = "",
        *,
        message: int = -1,
        peer: str = "",
        detail: Callable[[], str] | None = None,
    ) -> None:
        """Record an event of this host in the trace."""
        self.world.trace.add(
            self.world.agenda.now,
            self.name,
            kind,
            text,
            message=message,
            peer=peer,
            detail=detail,
        )

    def count_effect(self, kind: str) -> None:
        """Count that a fault of this kind took effect."""
        self.world.effects[kind] += 1

    def _end(self, ending: Ending, why: str) -> None:
        self.note(ending.value, why)
        life, self.life = self.life, None
        self._paused_by.clear()
        self.slowness = 0
        if life is not None:
            self.count_effect(why)
            life.end(ending)
            life.disk.close_all()
            self.world.cancel(life)

    async def _live(self, life: Life, program: Program) -> None:
        try:
            await program(life)
        finally:
            if self.life is life and not self.world.is_over:
                self.note(Ending.RETURNED.value)
                self.life = None
                life.end(Ending.RETURNED)
                life.disk.close_all()
