"""Notice when gong's own event loop does not run, so that no server is blamed for that time.

A suspended process, a throttled container and a machine that swaps all look like an outage in a history,
and would let each deadline expire at once. The loop's clock records each such gap. Time limits leave out
these gaps and no other time, and so do the checks, which find them in the history.

The clients of a load need the true time, for example for leases, so the clock stands still only on request.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import trio

_NS_PER_S: Final = 10**9
_SLEEP_MAX_S: Final = 0.05
"""An idle loop reads the clock this often, so that a much longer step is a gap."""
_GAP_MIN_NS: Final = 150_000_000
"""This is less than the shortest outage, and more than the usual delay of a loop under load."""
_WHOLE_SKIPS_MAX: Final = 20
"""An adapter that blocks the loop in each call must still reach its limits. After this many gaps in
one wait, a gap therefore begins only after `_BLOCKING_NS`."""
_BLOCKING_NS: Final = _NS_PER_S
_EXTENSIONS_MAX: Final = 3
"""How often `extended_by_pauses` extends a limit, for the same reason."""


class PauseAwareClock(trio.abc.Clock):
    """A monotonic clock that records the gaps of its loop, and can leave them out."""

    def __init__(self) -> None:
        self.gaps: Final[list[tuple[int, int]]] = []
        """The start and the end of each, by `time.monotonic_ns`."""
        self.counted_ns = self.skipped_ns = 0
        """The total length of the gaps that the time includes, and of those that it leaves out."""
        self.waits = self.loads = 0
        """The numbers of open blocks of `skipping_pauses` and of `counting_pauses`."""
        self._skips = 0
        self._last = time.monotonic_ns()

    def start_clock(self) -> None:
        """Begin to look for gaps."""
        self._last = time.monotonic_ns()

    def current_time(self) -> float:
        """Return the time, without the skipped gaps."""
        last, self._last = self._last, time.monotonic_ns()
        if self.loads or not self.waits:
            self._skips = 0
            self.counted_ns += self._record(last)
        elif skipped := self._record(last + (0 if self._may_skip_whole else _BLOCKING_NS)):
            self._skips += 1
            self.skipped_ns += skipped
        return (self._last - self.skipped_ns) / _NS_PER_S

    @property
    def _may_skip_whole(self) -> bool:
        return self._skips < _WHOLE_SKIPS_MAX

    def _record(self, start: int) -> int:
        """Return the length of the time since `start` if that is a gap, and otherwise 0."""
        if self._last - start <= _GAP_MIN_NS:
            return 0
        self.gaps.append((start, self._last))
        return self._last - start

    def deadline_to_sleep_time(self, deadline: float) -> float:
        """Return for how long the loop may sleep."""
        return min(deadline - self.current_time(), _SLEEP_MAX_S)


def _clock() -> PauseAwareClock:
    """Return the loop's clock once it has seen the latest gap, or else one that has no gaps."""
    if not isinstance(clock := trio.lowlevel.current_clock(), PauseAwareClock):
        return PauseAwareClock()  # a simulated clock stands still together with gong
    clock.current_time()
    return clock


def loop_gaps() -> list[tuple[int, int]]:
    """Return the gaps so far, including one from which the loop has only just returned."""
    return [*_clock().gaps]


def skipped_s() -> float:
    """Return by how much the clock lags behind the true time."""
    return _clock().skipped_ns / _NS_PER_S


@contextmanager
def skipping_pauses() -> Iterator[None]:
    """Let the clock stand still in the gaps during the block, unless a load needs the true time."""
    _clock().waits += 1
    try:
        yield
    finally:
        _clock().waits -= 1


@contextmanager
def counting_pauses() -> Iterator[None]:
    """Keep the true time during the block, whatever other tasks wait for."""
    _clock().loads += 1
    try:
        yield
    finally:
        _clock().loads -= 1


def extended_by_pauses(limit_s: float) -> Iterator[float]:
    """Yield a time limit, and then whatever part of the last one the gaps have used up.

    This protects a wait during a load.
    """
    for _ in range(1 + _EXTENSIONS_MAX):
        before_ns = _clock().counted_ns
        yield limit_s
        if not (limit_s := min((_clock().counted_ns - before_ns) / _NS_PER_S, limit_s)):
            return
