"""Keep a minority of the nodes broken until the majority has served a write.

Healing hides a liveness bug, because the nodes that return set the system in motion again. This
module only gives the system the time to show progress. `gong.harness.run.checks.progress` judges it.
"""

from collections.abc import Callable
from typing import Final

import trio

from gong.harness.concurrency.waiting import until
from gong.harness.faults.interface import ActiveFault, Target

BOUND_DEFAULT_S: Final = 10.0
"""The bound for a system that promises none. Exceeding it is only a warning."""
PATIENCE_S: Final = 1.0
"""A request that has had no response for this long counts as not served."""
_LONG_S: Final = 2.5
"""Shorter faults are meant to end during the election, so only a promise prolongs them."""
_BRIEF_S: Final = 0.5
"""Shorter faults are never prolonged, so that quick restarts are still tested."""


class ProgressWait:
    """Prolongs the faults of one run."""

    def __init__(
        self,
        writes: Callable[[], int],
        *,
        promised_s: float | None,
        timeout_s: float,
        spare_nodes: Callable[[int], int],
    ) -> None:
        """`writes` counts the successful writes, and clients give up a request after `timeout_s`.

        `spare_nodes` returns how many of a number of nodes the system can do without.
        """
        self._writes, self._spare_nodes = writes, spare_nodes
        self._length_min_s = _LONG_S if promised_s is None else _BRIEF_S
        # After the bound, every client must have the chance to send a new request.
        self._length_max_s = (promised_s or BOUND_DEFAULT_S) + timeout_s + 2 * PATIENCE_S
        self._has_stalled = False

    async def hold(
        self, target: Target, fault: ActiveFault, began: float, has_time: Callable[[], bool]
    ) -> None:
        """Wait for the next successful write if only this fault is in place, and hits a minority.

        The wait ends when `has_time` returns False. After one stall, no more faults are prolonged.
        """
        broken, before = {*map(target.host_of, fault.nodes)}, self._writes()
        if (
            self._has_stalled
            or not before
            or not (fault.causes_failover or fault.set_links)
            or not 0 < len(broken) <= self._spare_nodes(len(target.hosts))
            or trio.current_time() < began + self._length_min_s
        ):
            return
        with trio.move_on_at(began + self._length_max_s) as waiting:
            await until(
                lambda: self._writes() != before or target.active != [fault] or not has_time()
            )
        self._has_stalled = waiting.cancelled_caught
