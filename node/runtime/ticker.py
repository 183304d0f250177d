"""Generate the ticks that give the core its logical time.

   busy    driver's turn ── due() ──▶ Tick            the alarm is postponed and never rings
   quiet   alarm ── due() ──▶ Tick ─▶ inbox ─▶ driver's turn
   idle    driver's turn ── slept() ──▶ Tick, Tick, …

An alarm costs more than a turn of the driver, so a turn that happens anyway also delivers any tick
that is due. An idle replica also sleeps through the ticks at which its core would only count. The
core gets them before its next event, so its timeouts expire at the same times.
"""

import math
import time
from collections.abc import Callable
from typing import Any, Final

import trio

from gong.node.core.interface import Tick
from gong.node.runtime.inbox import Inbox

_ROUNDING_S: Final = 1e-6
"""An alarm may ring this much too early, because the clock is rounded."""


class Ticker:
    """Produces one tick per interval, and skips the ticks that a stalled replica has missed.

    If missed ticks arrived in a burst, a follower would mistake its own pause for a silent leader.
    """

    def __init__(self, interval_s: float, on_tick: Callable[[], None] = lambda: None) -> None:
        self._interval_s = interval_s
        self._next_at = math.inf
        self._alarm = trio.CancelScope()
        self.idle_ticks = 0
        """How many of the next ticks need no alarm."""
        self._on_tick = on_tick
        """Called for every tick, regardless of which task delivers it."""

    def sleep_through(self, ticks: int) -> None:
        """Ring no alarm for this many ticks. This replaces the previous number."""
        if ticks != self.idle_ticks:
            self.idle_ticks = ticks
            self._set_alarm()

    def slept(self) -> list[Tick]:
        """Return the ticks that have passed without an alarm. Call this before `due`."""
        ticks = []
        now = trio.current_time()
        while self.idle_ticks and now >= self._next_at - _ROUNDING_S:
            self.idle_ticks -= 1
            self._next_at += self._interval_s
            self._on_tick()
            ticks.append(Tick(clock_ns()))
        return ticks

    def due(self) -> Tick | None:
        """Return the tick that is due, for the caller to deliver. It is None outside `run`."""
        now = trio.current_time()
        if self.idle_ticks or now < self._next_at - _ROUNDING_S:
            return None
        self._next_at = max(self._next_at, now - self._interval_s) + self._interval_s
        self._set_alarm()
        self._on_tick()
        return Tick(clock_ns())

    @property
    def _alarm_at(self) -> float:
        return self._next_at + self.idle_ticks * self._interval_s

    def _set_alarm(self) -> None:
        # Use a new scope to convert the time, so that Trio itself produces the deadline.
        self._alarm.deadline = trio.move_on_at(self._alarm_at).deadline

    async def run(self, inbox: Inbox[Any]) -> None:
        """Post the ticks that no turn of the driver has taken, until cancelled."""
        self._next_at = trio.current_time() + self._interval_s
        try:
            while True:
                with trio.move_on_at(self._alarm_at) as self._alarm:
                    await trio.sleep_forever()
                for passed in self.slept():
                    inbox.post(passed)
                tick = self.due()
                if tick is not None:
                    inbox.post(tick)
        finally:
            self._next_at = math.inf


_SINCE_BOOT: Final = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
"""Linux's monotonic clock, and with it Trio's, stands still while the machine is suspended."""


def clock_ns() -> int:
    """Return the time for leases. It advances while the process is paused or the host suspended."""
    return time.clock_gettime_ns(_SINCE_BOOT)
