"""The time and memory limits of a check, and the meter that enforces them.

Reaching a limit results in the verdict "undecided", never in an exception or in the machine running
out of memory.
"""

import time
from typing import Final

from msgspec import Struct

from gong.history.memory import (
    MEGABYTE,
    limit_reason,
    peak_resident_mb,
    resident_bound_mb,
    resident_mb,
)

__all__ = ["Budget", "Meter", "is_resident_below", "peak_resident_mb", "resident_mb"]

_MEMORY_EVERY_S: Final = 0.002
"""The minimum interval between two memory readings. The meter is polled hundreds of times per
thousand operations, and reading the memory costs hundreds of times as much as reading the clock.
"""


class Budget(Struct, frozen=True, kw_only=True):
    """The limits of a check. None means no limit."""

    time_limit_s: float | None = None
    """Elapsed time in seconds. Work in progress, such as one step of a slow model, is not
    interrupted.
    """
    memory_limit_mb: float | None = None
    """Resident memory of the whole process, the loaded history included."""


class Meter:
    """Tracks the budget of one check. Callers should poll it every few milliseconds."""

    def __init__(self, budget: Budget, *, deadline: float | None = None) -> None:
        """Start the clock, or continue towards the `deadline` of a check that has already begun."""
        self._budget = budget
        limit = budget.time_limit_s
        if deadline is None and limit is not None:
            deadline = time.monotonic() + limit
        self._end = deadline
        self._deadline = deadline
        self._had_room_until = 0.0

    @property
    def budget(self) -> Budget:
        """The limits."""
        return self._budget

    @property
    def has_limits(self) -> bool:
        """Whether there is a time limit or a memory limit."""
        return self._end is not None or self._budget.memory_limit_mb is not None

    @property
    def deadline(self) -> float | None:
        """The time at which the whole budget ends, on the monotonic clock."""
        return self._end

    def left_s(self) -> float | None:
        """Return the seconds left in the current share, or None if there is no time limit."""
        return None if self._deadline is None else max(0.0, self._deadline - time.monotonic())

    def rest(self) -> "Meter":
        """Return a meter for all the remaining time. Its messages quote the original limits."""
        return Meter(self._budget, deadline=self._end)

    def share(self, parts_left: int) -> None:
        """Give the next of `parts_left` parts its fair share of the time that is left.

        This prevents one hard key from using up the time that the easy keys need.
        """
        if self._end is not None:
            now = time.monotonic()
            self._deadline = now + max(0.0, self._end - now) / max(1, parts_left)

    def is_over(self) -> bool:
        """Whether all of the time is used up, not only the current share."""
        return self._end is not None and time.monotonic() >= self._end

    def is_late(self) -> bool:
        """Whether the current share of the time is used up. This is cheaper than `exhausted`."""
        return self._deadline is not None and time.monotonic() >= self._deadline

    def exhausted(self) -> str | None:
        """Return a description of the limit that was reached, or None."""
        now = time.monotonic()
        if self._deadline is not None and now >= self._deadline:
            return f"the time limit of {self._budget.time_limit_s:g} s was reached"
        limit_mb = self._budget.memory_limit_mb
        if limit_mb is not None and now >= self._had_room_until:
            if not is_resident_below(limit_mb):
                return limit_reason(limit_mb)
            self._had_room_until = now + _MEMORY_EVERY_S
        return None

    def refuses(self, size: int) -> str | None:
        """Why `size` more bytes may not be allocated, or None if they fit under the memory limit."""
        limit_mb = self._budget.memory_limit_mb
        if limit_mb is None or is_resident_below(limit_mb - size / MEGABYTE):
            return None
        return limit_reason(limit_mb)


def is_resident_below(limit_mb: float) -> bool:
    """Whether resident memory is below the limit. A cheaper upper bound is tried first."""
    return resident_bound_mb() < limit_mb or resident_mb() < limit_mb
