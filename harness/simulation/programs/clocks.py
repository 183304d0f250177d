"""The clocks of a host: a monotonic clock that can drift, and a wall clock that can jump."""

from collections import Counter
from typing import Final

from gong.harness.simulation.programs.draws import MILLION

EPOCH_NS: Final = 1_700_000_000_000_000_000
"""The wall-clock time at the start of a run. The value is arbitrary but easy to recognise."""


class WallClock:
    """A clock that faults can shift. Such a fault takes effect each time the clock is read."""

    def __init__(self, effects: Counter[str]) -> None:
        self.offset = 0
        """How far the clock is ahead, in nanoseconds."""
        self._effects = effects
        self._turned: dict[str, int] = {}
        """The total shift for each kind of fault."""

    def turn(self, amount: int, kind: str = "clock-step") -> None:
        """Move the clock forward by `amount` nanoseconds, or back if `amount` is negative."""
        self.offset += amount
        self._turned[kind] = self._turned.get(kind, 0) + amount

    def read(self, true: int) -> int:
        """Return the time that the clock shows when the correct time is `true`."""
        for kind, amount in self._turned.items():
            self._effects[kind] += 1 if amount else 0
        return true + self.offset


class HostClock:
    """A host's monotonic clock, which runs at an adjustable rate, and its wall clock."""

    def __init__(self, effects: Counter[str]) -> None:
        self._rate = MILLION
        self._set_at = 0
        self._shown_then = 0
        self.wall_clock: Final = WallClock(effects)
        """Call `wall_clock.turn()` to make the host's time of day wrong."""

    @property
    def is_true(self) -> bool:
        """Whether the monotonic clock agrees with virtual time."""
        return self._rate == MILLION and self._set_at == self._shown_then

    def set_rate(self, now: int, rate: int) -> None:
        """Run at `rate` millionths of the normal speed from `now` on, without a jump."""
        assert rate > 0, "the rate of a clock must be positive"
        self._shown_then = self.monotonic(now)
        self._set_at = now
        self._rate = rate

    def monotonic(self, now: int) -> int:
        """Return the monotonic clock's reading at virtual time `now`."""
        return self._shown_then + (now - self._set_at) * self._rate // MILLION

    def wall(self, now: int) -> int:
        """Return the wall clock's reading at virtual time `now`, in nanoseconds since 1970."""
        return self.wall_clock.read(EPOCH_NS + self.monotonic(now))

    def when(self, shown: int) -> int:
        """Return the virtual time at which the clock will read `shown`, at its current rate."""
        return self._set_at + -(-(shown - self._shown_then) * MILLION // self._rate)

    def span(self, shown: int) -> int:
        """Return the virtual time that passes while the clock advances by `shown`."""
        return -(-shown * MILLION // self._rate)
