"""Clock faults: the wall clock of a node jumps, flips back and forth, or drifts.

When the fault ends, the clock is set to the true time, which is another jump.
"""

from random import Random
from typing import Final

import trio

from gong.harness.cluster.clocks import Clock, Skew
from gong.harness.faults.fault import Fault

_OFFSETS_S: Final = (2.0, 3600.0)
"""From the length of a short lease to that of a long one."""


class _OfClocks(Fault):
    """The base class of clock faults."""

    def _draw(self, random: Random) -> Skew:
        raise NotImplementedError

    async def strike(self) -> None:
        """Move the target's clock for the planned length."""
        nodes = await self._choose()
        if not nodes:
            return
        skew = self._draw(self._target.random)
        self._begin(nodes)
        async with trio.open_nursery() as moving:
            for clock in self._clocks():
                await moving.start(clock.follow, skew)
            self._annotate_start(self.name, nodes, skew.details)
            await self._hold()
            moving.cancel_scope.cancel()
        await self.heal()

    async def heal(self) -> None:
        """Set the clocks to the true time."""
        await trio.lowlevel.checkpoint()
        if self._fault is not None:
            self._effects = {"clock_was_read": any(clock.was_read() for clock in self._clocks())}
            for clock in self._clocks():
                clock.set(0)
            self._annotate_end(f"heal-{self.name}", self._fault.nodes)
            self._end()

    def _clocks(self) -> list[Clock]:
        assert self._fault is not None
        return [self._target.clocks[self._target.host_of(node)] for node in self._fault.nodes]


class ClockJump(_OfClocks):
    """Sets a clock forward or back."""

    name = "clock-jump"

    def _draw(self, random: Random) -> Skew:
        return Skew(offset_s=_offset_s(random))


class ClockStrobe(_OfClocks):
    """Flips a clock between a wrong time and the true time, many times a second."""

    name = "clock-strobe"

    def _draw(self, random: Random) -> Skew:
        return Skew(offset_s=_offset_s(random), strobe_s=random.choice((0.02, 0.05, 0.2)))


class ClockDrift(_OfClocks):
    """Makes a clock run too fast or too slowly."""

    name = "clock-drift"

    def _draw(self, random: Random) -> Skew:
        return Skew(rate=random.choice((0.25, 0.5, 0.9, 1.1, 2.0, 4.0)))


def _offset_s(random: Random) -> float:
    """Return an offset in either direction, uniform on a logarithmic scale."""
    low, high = _OFFSETS_S
    return round(float(random.choice((-1, 1)) * low * (high / low) ** random.random()), 1)
