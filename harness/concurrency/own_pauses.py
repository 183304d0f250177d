"""Keep the time in which gong itself does not run from using up the time that it allows a server.

After Ctrl-Z or a suspended machine, each deadline would expire at once, and a healthy server would be
stuck. The clients of the load need the true time, for example for leases, so the clock stands still
only on request.
"""

import time
from collections.abc import Iterator
from typing import Final

import trio

_STEP_MAX_S: Final = 1.0
"""How much of a pause counts. An adapter that blocks the loop in each call must still reach its limits."""
_SLEEP_MAX_S: Final = _STEP_MAX_S / 2
"""An idle loop looks at the clock this often, so that a longer step is a pause."""


class PauseAwareClock(trio.abc.Clock):
    """A monotonic clock that notices gong's own pauses, and can leave them out."""

    def __init__(self) -> None:
        self.skips_pauses = False
        self.counted_s = self.skipped_s = 0.0
        """The total length of the pauses that the time includes, and of those that it leaves out."""
        self._last = time.perf_counter()

    def start_clock(self) -> None:
        """Begin to look for pauses."""
        self._last = time.perf_counter()

    def current_time(self) -> float:
        """Return the time, without the skipped pauses."""
        last, self._last = self._last, time.perf_counter()
        if (pause_s := self._last - last - _STEP_MAX_S) > 0:
            if self.skips_pauses:
                self.skipped_s += pause_s
            else:
                self.counted_s += pause_s
        return self._last - self.skipped_s

    def deadline_to_sleep_time(self, deadline: float) -> float:
        """Return for how long the loop may sleep."""
        return min(deadline - self.current_time(), _SLEEP_MAX_S)


def _clock() -> PauseAwareClock | None:
    """Return the loop's clock once it has seen the latest pause. Virtual time has no pauses."""
    if not isinstance(clock := trio.lowlevel.current_clock(), PauseAwareClock):
        return None
    clock.current_time()
    return clock


def skip_pauses() -> None:
    """Let the clock stand still during all further pauses."""
    if clock := _clock():
        clock.skips_pauses = True


def skipped_s() -> float:
    """Return by how much the clock lags because of that."""
    return clock.skipped_s if (clock := _clock()) else 0.0


def extended_by_pauses(limit_s: float) -> Iterator[float]:
    """Yield a time limit, and then whatever part of the last one a pause has used up."""
    clock = _clock()
    while limit_s > 0:
        before_s = clock.counted_s if clock else 0.0
        yield limit_s
        if (clock := _clock()) is None:
            return
        # Each round takes at least a step, so an adapter that blocks cannot extend the wait forever.
        limit_s = min(clock.counted_s - before_s, limit_s - _STEP_MAX_S)
