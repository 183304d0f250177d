"""Pace a loop that asks an adapter about its servers until something has changed."""

from typing import Final

import trio

_PAUSE_MAX_S: Final = 0.5


class Polling:
    """The pauses of one wait, which grow with the time that it has taken.

    A failover takes a few milliseconds in one system and half a minute in another, and each poll
    costs the servers CPU time. A change is noticed within `shortest_s` or this `share` of the wait.
    """

    def __init__(self, shortest_s: float, *, share: float = 0.02) -> None:
        self._shortest_s, self._share = shortest_s, share
        self._began = trio.current_time()

    async def pause(self) -> None:
        """Sleep until the next poll is due."""
        waited_s = trio.current_time() - self._began
        await trio.sleep(max(self._shortest_s, min(self._share * waited_s, _PAUSE_MAX_S)))
