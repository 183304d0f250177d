"""Bound the CPU time that the checks after each slot may take."""

import time
from typing import Final

SHARE: Final = 0.02
"""The share of the time that a check may take under a lasting load."""

BURST_S: Final = 0.5
"""How much unused time is saved up, so that a burst of calls is checked completely."""

PAUSE_S_MAX: Final = 0.01
"""A caller does not wait for a check that takes longer than this."""


class Allowance:
    """A token bucket of CPU time."""

    def __init__(self, free_s: float = 0.0) -> None:
        """A check that takes at most `free_s` is always allowed."""
        self._free_s = free_s
        self._left_s = BURST_S
        self._counted_at = time.monotonic()

    def take(self, cost_s: float) -> bool:
        """Pay for a check, or return False if it is too expensive now."""
        if cost_s <= self._free_s:
            return True
        now = time.monotonic()
        self._left_s = min(self._left_s + SHARE * (now - self._counted_at), BURST_S)
        self._counted_at = now
        if cost_s > min(self._left_s, PAUSE_S_MAX):
            return False
        self._left_s -= cost_s
        return True
