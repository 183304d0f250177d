"""Clock faults: the wall clock of a node jumps, flips back and forth, or drifts.

When the fault ends, the clock is set to the true time, which is another jump.
"""

from random import Random
from typing import Final

import trio

from gong.harness.cluster.clocks.offsets import Clock, Skew
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Need, Role

_OFFSETS_S: Final = (2.0, 3600.0)
"""From the length of a short lease to that of a long one."""


class SkewedClock:
    """Keeps a clock wrong from now until `reset`, with a task in the nursery."""

    def __init__(self, clock: Clock, skew: Skew, nursery: trio.Nursery) -> None:
        self._clock, self._following = clock, trio.CancelScope()
        clock.set(skew.offset_s)
        nursery.start_soon(self._follow, skew)

    async def _follow(self, skew: Skew) -> None:
        with self._following:
            await trio.lowlevel.checkpoint()  # the clock may have been reset already
            await self._clock.follow(skew)

    def reset(self) -> bool:
        """Set the clock to the true time, and return whether the server has read the wrong one."""
        self._following.cancel()
        was_read = self._clock.was_read()
        self._clock.set(0)
        return was_read


class _OfClocks(Fault):
    """The base class of clock faults."""

    role, family = Role.NODE, "clock"
    needs = (Need.CLOCK,)
    marks_start = True
    # Many correct systems assume bounded clock error, and gong cannot move every clock.
    in_all = False

    def __init__(self, skew: Skew | None = None) -> None:
        """By default, the skew is random."""
        self._skew = skew

    def _draw(self, random: Random) -> Skew:
        raise NotImplementedError

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Move the targets' clocks."""
        skew = self._skew or self._draw(random)
        clocks = map(cluster.clock, cluster.targets)
        self._skewed = [SkewedClock(clock, skew, cluster.background) for clock in clocks]
        cluster.begin(*cluster.targets, details=skew.details)

    async def heal(self, cluster: ClusterControl) -> None:
        """Set the clocks to the true time."""
        were_read = [clock.reset() for clock in self._skewed]
        cluster.results["clock_was_read"] = any(were_read)


class ClockJump(_OfClocks):
    """Sets a clock forward or back."""

    def _draw(self, random: Random) -> Skew:
        return Skew(offset_s=_offset_s(random))


class ClockStrobe(_OfClocks):
    """Flips a clock between a wrong time and the true time, many times a second."""

    def _draw(self, random: Random) -> Skew:
        return Skew(offset_s=_offset_s(random), strobe_s=random.choice((0.02, 0.05, 0.2)))


class ClockDrift(_OfClocks):
    """Makes a clock run too fast or too slowly."""

    def _draw(self, random: Random) -> Skew:
        return Skew(rate=random.choice((0.25, 0.5, 0.9, 1.1, 2.0, 4.0)))


def _offset_s(random: Random) -> float:
    """Return an offset in either direction, uniform on a logarithmic scale."""
    low, high = _OFFSETS_S
    return round(float(random.choice((-1, 1)) * low * (high / low) ** random.random()), 1)
