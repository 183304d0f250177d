"""The time and memory limits of a check, and the meter that enforces them.

Reaching a limit results in the verdict "undecided", never in an exception or in the machine running
out of memory.

The stages of a check divide their effort by counted *work*, so that a busy machine gets the same verdict and
evidence. One unit is meant to take about a microsecond. Only the caller's time limit, the shares of it, and a
generous cap on each allowance depend on the clock.
"""

import copy
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from math import inf
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

lazy from gong.history.memory import (
    MEGABYTE,
    limit_reason,
    peak_resident_mb,
    resident_bound_mb,
    resident_mb,
    usable_mb,
)

__all__ = [
    "Budget", "Meter", "default_memory_limit_mb", "is_resident_below", "parallel_jobs",
    "peak_resident_mb", "resident_mb", "sharing_memory", "with_memory_limit",
]  # fmt: skip

WORK_PER_S: Final = 1_000_000

_CAP_S: Final = 10.0
"""An allowance also ends after this time plus twice what its work should take, because a model may be very slow."""

_MEMORY_SHARE: Final = 0.75
"""The share of the usable memory that all checks may take. "Undecided" is better than an OOM kill."""

_ROOM_MIN_MB: Final = 200
"""What the default limit leaves to a check if its process has already used up its share."""

_jobs: Final[ContextVar[int]] = ContextVar("jobs", default=1)

_MEMORY_EVERY_S: Final = 0.002
"""The minimum interval between two memory readings. The meter is polled hundreds of times per
thousand operations, and reading the memory costs hundreds of times as much as reading the clock.
"""


class Budget(Struct, frozen=True, kw_only=True):
    """The limits of a check."""

    time_limit_s: float | None = None
    """Elapsed time in seconds, by default without limit. Work in progress, such as one step of a
    slow model, is not interrupted.
    """
    memory_limit_mb: float | None = None
    """Resident memory of the whole process, the loaded history included. By default, it is 75% of
    the memory of the machine or container, divided among parallel jobs. `math.inf` removes the limit.
    """


@contextmanager
def sharing_memory(jobs: int) -> Iterator[None]:
    """Within this block, the default memory limit assumes that so many processes check at once."""
    token = _jobs.set(_jobs.get() * jobs)
    try:
        yield
    finally:
        _jobs.reset(token)


def parallel_jobs() -> int:
    """Return the number of processes that `sharing_memory` has announced."""
    return _jobs.get()


def default_memory_limit_mb() -> float:
    """Return this process's share of the memory. The workers of pytest-xdist count as jobs."""
    workers = os.environ.get("PYTEST_XDIST_WORKER_COUNT", "")
    jobs = parallel_jobs() * max(1, int(workers) if workers.isdecimal() else 1)
    share_mb = _MEMORY_SHARE * usable_mb() / jobs
    if not is_resident_below(share_mb - _ROOM_MIN_MB):
        used_mb = resident_mb()
        share_mb = max(share_mb, used_mb + min(_ROOM_MIN_MB, (usable_mb() - used_mb) / 2))
    return float(round(share_mb))


def with_memory_limit(budget: Budget | None) -> Budget:
    """Turn a caller's budget into one for a `Meter`, to which a memory limit of None means no limit."""
    budget = budget or Budget()
    if budget.memory_limit_mb is None:
        return replace(budget, memory_limit_mb=default_memory_limit_mb())
    return budget


class _Remainder(Budget, frozen=True, kw_only=True):
    meter: Meter


class _Tally:
    spent = 0


class Meter:
    """Tracks the budget of one check. Callers should poll it every few milliseconds."""

    def __init__(self, budget: Budget, *, deadline: float | None = None) -> None:
        """Start the clock, or continue towards the `deadline` of a check that has already begun."""
        self._budget = budget
        limit = budget.time_limit_s
        if deadline is None and limit is not None:
            deadline = time.monotonic() + limit
        self._end = self._share_end = deadline
        self._deadline = deadline
        """The earlier of the end of the share and the cap."""
        self._had_room_until = 0.0
        self._tally = _Tally()
        self._work_end = self._share_work_end = inf
        self._cap: float | None = None
        self.is_excerpt = False
        """Whether the stage checks only a part of the history, as shrinking does."""
        if isinstance(budget, _Remainder):
            vars(self).update(vars(budget.meter))

    @property
    def budget(self) -> Budget:
        """The limits."""
        return self._budget

    @property
    def has_limits(self) -> bool:
        """Whether there is a limit on time, memory or work."""
        return self._deadline is not None or self._budget.memory_limit_mb is not None

    @property
    def is_allowance(self) -> bool:
        """Whether this meter limits the work of one stage; see `allowing`."""
        return self._cap is not None

    @property
    def spent(self) -> int:
        """The work so far, including that under the meters that were derived from the same one."""
        return self._tally.spent

    def spend(self, work: int) -> bool:
        """Count some work, and return whether the current share of the work or the time is used up."""
        tally = self._tally
        tally.spent += work
        return tally.spent > self._share_work_end or (
            self._deadline is not None and time.monotonic() >= self._deadline
        )

    def allowing(self, work: float, *, is_excerpt: bool = True, most_s: float = inf) -> Meter:
        """Return a meter for one stage, which ends after this much work or time, or with the current share."""
        cap = min(self._cap or inf, time.monotonic() + min(most_s, _CAP_S + 2 * work / WORK_PER_S))
        narrow = self._narrowed(min(self._share_work_end, self.spent + work), cap)
        narrow.is_excerpt |= is_excerpt
        return narrow

    def part(self, parts: int) -> Meter:
        """Return a meter for one of so many equal parts of what is left."""
        whole = self.rest()
        whole.share(parts)
        return Meter(whole.as_budget())

    def as_budget(self) -> Budget:
        """Return a budget for a further check, which then counts against the current share."""
        memory_mb = self._budget.memory_limit_mb
        share = self._narrowed(self._share_work_end, self._cap)
        return _Remainder(memory_limit_mb=memory_mb, meter=share)

    def _narrowed(self, work_end: float, cap: float | None) -> Meter:
        """Return a meter whose whole time is the current share."""
        narrow = copy.copy(self)
        vars(narrow).update(_end=self._share_end, _work_end=work_end, _cap=cap)
        narrow.share(1)
        return narrow

    @property
    def deadline(self) -> float | None:
        """The time at which the whole budget ends, on the monotonic clock."""
        return self._end

    def left_s(self) -> float | None:
        """Return the seconds left in the current share, or None if there is no time limit."""
        return None if self._deadline is None else max(0.0, self._deadline - time.monotonic())

    def rest(self) -> Meter:
        """Return a meter for all the remaining time. Its messages quote the original limits."""
        whole = copy.copy(self)
        whole.share(1)
        return whole

    def share(self, parts_left: int) -> None:
        """Give the next of `parts_left` parts its fair share of the time and work that are left.

        This prevents one hard key from using up the time that the easy keys need.
        """
        self._share_end, self._share_work_end = self._end, self._work_end
        if parts_left > 1:
            self._share_work_end = min(
                self._work_end, self.spent + (self._work_end - self.spent) / parts_left
            )
            if self._end is not None:
                now = time.monotonic()
                self._share_end = now + max(0.0, self._end - now) / parts_left
        ends = [one for one in (self._share_end, self._cap) if one is not None]
        self._deadline = min(ends, default=None)

    def is_over(self) -> bool:
        """Whether all of the time or work is used up, not only the current share."""
        return self.rest().is_late()

    def is_late(self) -> bool:
        """Whether the current share is used up. This is cheaper than `exhausted`."""
        return self.spend(0)

    def exhausted(self) -> str | None:
        """Return a description of the limit that was reached, or None."""
        now = time.monotonic()
        if self._share_end is not None and now >= self._share_end:
            return f"the time limit of {self._budget.time_limit_s:g} s was reached"
        if self._cap is not None and (now >= self._cap or self.spent > self._share_work_end):
            return "the limit on the work of this stage was reached"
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


def meter_since(budget: Budget | None, started: float | None) -> Meter:
    """Return a meter for a caller's budget, which began to run at this `time.monotonic()`, or by default now."""
    budget = with_memory_limit(budget)
    limit = budget.time_limit_s
    return Meter(budget, deadline=None if limit is None or started is None else started + limit)


def is_resident_below(limit_mb: float) -> bool:
    """Whether resident memory is below the limit. A cheaper upper bound is tried first."""
    return resident_bound_mb() < limit_mb or resident_mb() < limit_mb
