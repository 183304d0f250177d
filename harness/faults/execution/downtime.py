"""Space faults out so that a system serves for at least half of a run.

A system that is down shows no bug. How long a fault keeps it down depends on its elections and
restarts, which a plan cannot know, so the run measures it.
"""

from collections.abc import Callable
from typing import Final

import trio

from gong.harness.concurrency.waiting import notify, until
from gong.history.analysis import UNAVAILABLE_S

_SHARE_MAX: Final = 0.47
"""This is less than half, because the cost of the next fault is only an estimate."""
_CREDIT_S: Final = 15.0
"""This much downtime may be made up for later, while faults that cause none are injected."""
_MARGIN: Final = 1.25
"""A fault may cost this many times as much as expected."""
_RECOVERY_MAX_S: Final = 15.0
"""After this long without a fault or a success, the load has ended or the system is stuck."""
_RESOLUTION_S: Final = 0.05
"""Successes that follow each other more closely than this are noted together."""

type Kinds = tuple[str, ...]
"""The kinds of some faults that overlap."""


async def wait_change(count: Callable[[], int], before: int) -> None:
    """Wait until a count of operations has changed."""
    await until(lambda: count() != before)


class Downtime:
    """The time without successful operations that faults have caused."""

    def __init__(self, successes: Callable[[], int], end: float) -> None:
        self._successes = successes
        self._began = self._served_at = trio.current_time()
        self._end = end
        self._total_s = self._latest_s = 0.0
        self._worst_s: dict[Kinds, float] = {}
        self._kinds: Kinds | None = None
        """The faults from which the system has yet to recover."""

    async def measure(self) -> None:
        """Add up the outages until this is cancelled."""
        while True:
            seen = self._successes()
            await trio.sleep(_RESOLUTION_S)
            await wait_change(self._successes, seen)
            gap_s, self._served_at = trio.current_time() - self._served_at, trio.current_time()
            if self._kinds is not None and gap_s > UNAVAILABLE_S:
                self._total_s += gap_s
                self._latest_s += gap_s
            notify()

    async def wait_recovered(self) -> None:
        """Wait for the first success after a fault has been healed."""
        if (kinds := self._kinds) is None:
            return
        healed = trio.current_time()
        with trio.move_on_at(min(self._end, healed + _RECOVERY_MAX_S)):
            await until(lambda: self._served_at > healed)
        self._worst_s[kinds] = max(self._worst_s.get(kinds, 0.0), self._latest_s)
        self._kinds, self._latest_s = None, 0.0

    @property
    def rested_at(self) -> float:
        """The time at which the system will have served for long enough to take another fault."""
        return self._began + (self._total_s - _CREDIT_S) / _SHARE_MAX

    def affords(self, kinds: Kinds, guess_s: float) -> bool:
        """Return whether these faults may start now. Until they are measured, they cost `guess_s`."""
        outage_s = self._worst_s.get(kinds, guess_s)
        return not outage_s or not self._total_s or self.has_room(outage_s)

    def has_room(self, outage_s: float) -> bool:
        """Return whether the system would still serve for long enough if this outage began now."""
        cost_s = min(_MARGIN * outage_s, self._end - trio.current_time())
        return self._total_s + cost_s <= _SHARE_MAX * (self._end - self._began)

    def note_faults(self, kinds: Kinds) -> None:
        """Count outages from now on. Those between faults are only pauses of a slow load."""
        self._kinds = kinds
