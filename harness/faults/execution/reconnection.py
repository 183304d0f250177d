"""Wait until the services of a stack use a role again as they did before its first outage.

Successful requests do not show that, because a queue accepts jobs while its workers are still away.
"""

from typing import Final

import trio

from gong.harness.cluster.calls.tracking import Call, Calls
from gong.harness.faults.fault import Kind

_REPEATS: Final = 2
"""A call that has come this often belongs to the regular work, and not to a new connection."""
_LOOK_S: Final = 0.25
"""The network counts calls in batches, so it cannot announce them."""


class Reconnection:
    """Learns the regular calls of some nodes, and waits for them after each outage."""

    def __init__(self, calls: Calls, outage: Kind) -> None:
        """Create this just before the first outage, which is aimed at a role or a link."""
        nodes = outage.among or [target for _, target in outage.links]
        self._calls = calls
        self._regular: list[Call] = [
            call
            for call, count in calls.seen.copy().items()
            if count >= _REPEATS and any(target in nodes for _, target in calls.links[call])
        ]

    async def wait(self, limit_s: float) -> None:
        """Wait for each regular call. One that does not come in time is not awaited again."""
        before, missing = self._calls.seen.copy(), self._regular
        with trio.move_on_after(limit_s):
            while missing:
                await trio.sleep(_LOOK_S)
                new = self._calls.seen - before
                missing = [call for call in missing if new[call] < _REPEATS]
        self._regular = [call for call in self._regular if call not in missing]
