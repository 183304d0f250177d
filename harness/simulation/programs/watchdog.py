"""The watchdog, which ends a run when a program loops without virtual time advancing.

    tasks that keep yielding     detected by counting the steps at one virtual instant
    code that never yields       detected by an operating-system timer on CPU time

The first check is deterministic. The timer can interrupt the loop anywhere: the step and the
virtual time are reproducible, but the progress of the loop is not. The timer is reset every
thousand steps, so it never fires in a run that makes progress. It works only in the main thread,
and does not detect code that blocks without using the CPU.
"""

import inspect
import signal
import threading  # noqa: TID251 - only to identify the main thread
from collections import Counter
from collections.abc import Callable
from types import FrameType
from typing import Final

import trio

from gong.harness.simulation.programs.hosts import CURRENT
from gong.harness.simulation.programs.rates import SECOND
from gong.harness.simulation.programs.scheduling import creation

STEPS_MAX: Final = 200_000
"""The limit on task steps at one virtual instant. Reaching it takes seconds of real time, and it is
a hundred times the most that we have seen.
"""

STUCK_S: Final = 10.0
"""The limit on CPU time between resets of the timer. A normal step takes microseconds."""

_LOOK_EVERY: Final = 1_000


class Hung(BaseException):
    """Virtual time has stopped advancing, because a program is in an endless loop.

    This is not an `Exception`, so that the loop does not catch it and continue.
    """

    def __init__(self, what: str, *, steps: int, at: int) -> None:
        super().__init__(f"at {at / SECOND:.6f} s {what}")
        self.steps: Final = steps
        """The number of task steps in the run so far."""
        self.at: Final = at
        """The virtual time, in nanoseconds."""


class TooManyEvents(Hung):
    """A run has reached its limit on events, although virtual time may still advance."""

    def __init__(self, events: int, *, at: int) -> None:
        what = f"the run reached its limit of {events:,} events, as a storm of messages would"
        super().__init__(what, steps=events, at=at)


class Watchdog:
    """Watches one run."""

    def __init__(
        self,
        now: Callable[[], int],
        end: Callable[[Hung], None],
        *,
        steps_max: int = STEPS_MAX,
        stuck_s: float = STUCK_S,
    ) -> None:
        """`end` must end the run, wherever it is called from."""
        self._now = now
        self._end = end
        self._looks_max = max(1, steps_max // _LOOK_EVERY)
        self._stuck_s = stuck_s
        self._steps = 0
        self._seen_at = -1
        self._looks = 0
        """The number of consecutive checks that saw the same virtual time."""
        self._busy: Counter[trio.lowlevel.Task] | None = None
        """The steps of each task, counted only when the limit is near."""
        self._hung: Hung | None = None
        self._has_alarm = False
        self.events_max: int | None = None
        """The limit on the task steps of the whole run."""

    def on_ready(self, task: trio.lowlevel.Task) -> None:
        """Count a step that `task` is about to take."""
        self._steps += 1
        if self._busy is not None:
            self._busy[task] += 1
        if self._steps % _LOOK_EVERY == 0:
            self._look()

    def run[T](self, call: Callable[[], T]) -> T:
        """Return the result of `call()`, interrupting any code in it that never yields."""
        if threading.current_thread() is not threading.main_thread():
            return call()
        before = signal.signal(signal.SIGVTALRM, self._on_alarm)
        try:
            self._has_alarm = True
            self._wind_up()
            return call()
        finally:
            # Do this first, so that a late signal cannot interrupt the cleanup.
            self._has_alarm = False
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)
            signal.signal(signal.SIGVTALRM, before)

    def _wind_up(self) -> None:
        if self._has_alarm:
            signal.setitimer(signal.ITIMER_VIRTUAL, self._stuck_s, self._stuck_s)

    def _look(self) -> None:
        self._wind_up()
        now = self._now()
        if self.events_max is not None and self._steps >= self.events_max:
            self.events_max = None  # ending the run takes further steps
            self._end(TooManyEvents(self._steps, at=now))
        if now != self._seen_at:
            self._seen_at, self._looks, self._busy = now, 0, None
            return
        self._looks += 1
        if self._looks == self._looks_max - 1:
            self._busy = Counter()
        elif self._looks >= self._looks_max and self._busy is not None:
            if self._hung is not None:
                # The loop has swallowed its cancellation. Raising here ends Trio but not its tasks,
                # about which Python warns when it collects them.
                raise self._hung
            self._looks = 0
            self._hung = Hung(
                f"virtual time has not advanced for {self._looks_max * _LOOK_EVERY:,} task steps; "
                f"the most active tasks were {_names(self._busy)}",
                steps=self._steps,
                at=now,
            )
            self._end(self._hung)

    def _on_alarm(self, _: int, frame: FrameType | None) -> None:
        if not self._has_alarm:
            return
        # The signal may have been pending for a while. Give the run a full period to end.
        self._wind_up()
        raise Hung(
            f"{_place(frame)} has not yielded for {self._stuck_s:g} s of CPU time",
            steps=self._steps,
            at=self._now(),
        )


def _names(busy: Counter[trio.lowlevel.Task]) -> str:
    """Describe the two tasks that took the most steps, and where they are waiting."""
    tasks = sorted(busy, key=lambda task: (-busy[task], creation(task)))[:2]
    return " and ".join(f"{_host(task)}: {task.name}{_await(task)}" for task in tasks)


def _host(task: trio.lowlevel.Task) -> str:
    life = task.context.get(CURRENT)
    return "the scenario" if life is None else f"{life.name}, incarnation {life.number}"


def _await(task: trio.lowlevel.Task) -> str:
    """Return the innermost location in the task that belongs to the user's program."""
    places = [
        f" ({frame.f_code.co_filename}:{line})"
        for frame, line in task.iter_await_frames()
        if not frame.f_globals.get("__name__", "").startswith(_NOT_PROGRAMS)
    ]
    return places[-1] if places else ""


def _place(frame: FrameType | None) -> str:
    """Describe the program's innermost coroutine. The frames below it differ between runs."""
    life, way = CURRENT.get(), ""
    host = "the scenario" if life is None else f"{life.name}, incarnation {life.number}"
    while frame is not None:
        module, code = frame.f_globals.get("__name__", ""), frame.f_code
        if module == "gong.harness.simulation.programs.jobs":
            way = "a call in a thread, from "
        elif code.co_flags & inspect.CO_COROUTINE and not module.startswith(_NOT_PROGRAMS):
            return f"{host}: {way}{code.co_qualname} ({code.co_filename}:{code.co_firstlineno})"
        frame = frame.f_back
    return host


_NOT_PROGRAMS: Final = ("gong.harness.simulation.programs.", "trio.")
