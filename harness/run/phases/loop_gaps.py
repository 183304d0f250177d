"""Notice when gong's own event loop does not run, so that no server is blamed for that time.

A suspended process, a throttled container and a machine that swaps all look like an outage in a history.
"""

import time
from typing import Final

import trio
lazy from trio.testing import MockClock

lazy from gong.harness.virtual.supervisor import is_supervised
lazy from gong.history.analysis import NS_PER_S

_TICK_S: Final = 0.05
_GAP_MIN_S: Final = 0.15
"""This is less than the shortest outage, and more than the usual delay of a tick under load."""


class LoopGaps:
    """The periods between two ticks that were too far apart, on the clock of the history."""

    def __init__(self) -> None:
        self._last: int | None = None
        self._gaps: list[tuple[int, int]] = []

    async def watch(self) -> None:
        """Tick until cancelled. A simulated clock stands still together with gong, and needs no ticks."""
        if is_supervised() or isinstance(trio.lowlevel.current_clock(), MockClock):
            return
        self._last = time.monotonic_ns()
        while True:
            await trio.sleep(_TICK_S)
            self._tick()

    def until_now(self) -> list[tuple[int, int]]:
        """Return the gaps, including one from which the loop has only just returned."""
        self._tick()
        return [*self._gaps]

    def _tick(self) -> None:
        if self._last is not None:
            last, self._last = self._last, time.monotonic_ns()
            if self._last - last > _GAP_MIN_S * NS_PER_S:
                self._gaps.append((last, self._last))
