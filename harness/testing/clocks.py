"""Clock faults that a test injects by hand."""

from collections.abc import Mapping

import trio

from gong.harness.cluster.clocks import Clock, Skew
from gong.harness.testing.errors import Misuse
from gong.harness.testing.recording import SharedRecording


class SkewedClocks:
    """The clocks of a running system, and the tasks that keep them wrong."""

    def __init__(self, clocks: Mapping[int, Clock], nursery: trio.Nursery | None) -> None:
        self.clocks = clocks
        self._nursery = nursery
        self._moving: dict[int, tuple[str, trio.CancelScope]] = {}

    def skew(self, node: int, skew: Skew, recording: SharedRecording) -> None:
        """Replace the node's skew. `Skew()` is the true time."""
        if self._nursery is None or not self.clocks:
            raise Misuse("clock faults must be enabled: use system(Adapter, clocks=True)")
        if node not in self.clocks:
            raise Misuse(f"there is no node {node}: the nodes are numbered 1 to {len(self.clocks)}")
        if skew.rate < 0 or (skew.strobe_s is not None and skew.strobe_s <= 0):
            raise Misuse(f"expected a rate of at least 0 and a positive strobe_s, but got {skew}")
        if node in self._moving:
            name, scope = self._moving.pop(node)
            scope.cancel()
            recording.mark(f"heal-{name}", {"ends": f"clock {node}"}, node=f"n{node}")
        self.clocks[node].set(skew.offset_s)
        if skew != Skew():
            name = "clock-strobe" if skew.strobe_s else "clock-jump"
            name = "clock-drift" if skew.rate != 1 else name
            self._moving[node] = name, trio.CancelScope()
            self._nursery.start_soon(_follow, self.clocks[node], skew, self._moving[node][1])
            recording.mark(name, {**skew.details, "starts": f"clock {node}"}, node=f"n{node}")


async def _follow(clock: Clock, skew: Skew, scope: trio.CancelScope) -> None:
    with scope:
        await trio.lowlevel.checkpoint()  # another skew may have replaced this one already
        await clock.follow(skew)
