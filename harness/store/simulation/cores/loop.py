"""A discrete-event loop in virtual time. Simultaneous events run in scheduling order."""

import heapq
from collections.abc import Callable
from math import inf
from typing import Any

from gong.harness.simulation.programs.watchdog import TooManyEvents


class Loop:
    """Runs scheduled calls in time order.

    Calls cannot be cancelled. Instead, each callback checks whether it is still relevant.
    """

    def __init__(self) -> None:
        self.now = 0
        self._heap: list[tuple[int, int, Callable[..., None], tuple[Any, ...]]] = []
        self._count = 0
        self.events_max: float = inf
        """The limit on the calls that are ever scheduled."""

    def at(self, time: int, call: Callable[..., None], *arguments: object) -> None:
        """Call at `time`, or at once when that has passed."""
        self._count += 1
        heapq.heappush(self._heap, (max(time, self.now), self._count, call, arguments))

    def after(self, delay: int, call: Callable[..., None], *arguments: object) -> None:
        """Call `delay` nanoseconds from now."""
        self.at(self.now + delay, call, *arguments)

    def run_until(self, end: int, *, unless: Callable[[], bool]) -> None:
        """Advance time to `end`, or until `unless()` is true. Raises TooManyEvents."""
        heap = self._heap
        while heap and heap[0][0] <= end and not unless():
            if self._count >= self.events_max:
                raise TooManyEvents(self._count, at=self.now)
            self.now, _, call, arguments = heapq.heappop(heap)
            call(*arguments)
        if not unless():
            self.now = max(self.now, end)
