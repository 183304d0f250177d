"""Run callbacks at precise times, using Linux's timerfd when Trio's clock is the real one.

   call(due, what) ──▶ heap ──▶ one task, woken at the earliest due time ──▶ what()

Trio waits in epoll_wait, whose timeout is rounded up to whole milliseconds, so it wakes half a
millisecond late on average. For a delay that models a fast network, that error is 10 to 25 % of the
time being measured.
"""

import heapq
import os
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from itertools import count
from math import inf
from typing import Final, Protocol

import trio

HAS_TIMERFD: Final = sys.platform == "linux"

_NS: Final = 1_000_000_000


class Alarm(Protocol):
    """Wakes one task."""

    def ring_at(self, due: float) -> None:
        """Set the alarm to this time on Trio's clock, replacing any earlier setting."""

    async def wait(self) -> None:
        """Wait until the alarm rings."""


class Later:
    """Schedules callbacks. They are called only while `run` is active."""

    def __init__(self) -> None:
        self._alarm: Alarm | None = None
        self._due: list[tuple[float, int, Callable[[], None]]] = []
        self._numbers = count()

    def call(self, due: float, what: Callable[[], None]) -> None:
        """Schedule `what`, which must not block. Callbacks with equal times run in call order."""
        if self._alarm is not None and (not self._due or due < self._due[0][0]):
            self._alarm.ring_at(due)
        heapq.heappush(self._due, (due, next(self._numbers), what))

    async def run(
        self, open_alarm: Callable[[], AbstractContextManager[Alarm]] | None = None
    ) -> None:
        """Run callbacks until cancelled. The default alarm is `exact_alarm`."""
        with (open_alarm or exact_alarm)() as alarm:
            self._alarm = alarm
            try:
                while True:
                    while self._due and self._due[0][0] <= trio.current_time():
                        heapq.heappop(self._due)[2]()
                    if self._due:
                        alarm.ring_at(self._due[0][0])
                    await alarm.wait()
            finally:
                # Tasks that end later than this one may still use `call`.
                self._alarm = None


@contextmanager
def exact_alarm() -> Iterator[Alarm]:
    """Open an alarm with its own timerfd, or a `TrioAlarm` on systems without timerfd."""
    if not HAS_TIMERFD:
        yield TrioAlarm()
        return
    alarm = _TimerAlarm()
    try:
        yield alarm
    finally:
        os.close(alarm.descriptor)


class TrioAlarm:
    """An alarm on Trio's clock. On the real clock, its resolution is one millisecond."""

    def __init__(self) -> None:
        self._due = inf
        self._waiting: trio.CancelScope | None = None

    def ring_at(self, due: float) -> None:
        """See `Alarm.ring_at`."""
        self._due = due
        if self._waiting is not None:
            self._waiting.deadline = due

    async def wait(self) -> None:
        """See `Alarm.wait`."""
        with trio.CancelScope(deadline=self._due) as self._waiting:
            await trio.sleep_forever()
        self._waiting = None
        self._due = inf


class _TimerAlarm:
    """Owned by `exact_alarm`, which closes its descriptor."""

    def __init__(self) -> None:
        self.descriptor = os.timerfd_create(
            time.CLOCK_MONOTONIC, flags=os.TFD_NONBLOCK | os.TFD_CLOEXEC
        )

    def ring_at(self, due: float) -> None:
        # Setting the timer also clears an unread expiration. A value of 0 would disarm it.
        left_ns = max(round((due - trio.current_time()) * _NS), 1)
        os.timerfd_settime_ns(self.descriptor, initial=left_ns)

    async def wait(self) -> None:
        await trio.lowlevel.wait_readable(self.descriptor)
        os.read(self.descriptor, 8)
