"""Adaptive timeouts: when to repeat a request, and when to take over a coordinator's work.

If the timeouts are shorter than the actual latency, a replica suspects all its peers. Its
recoveries then delay instances that were nearly committed, and the extra messages increase the
latency further. Both timeouts therefore grow when they prove too short.
"""

from random import Random
from typing import Final

from gong.node.core.settings import Settings

_AGAIN_MAX: Final = 8
_TIMEOUT_MAX: Final = 8
"""The upper limits, as multiples of the initial timeout."""

_LONG: Final = 10
"""A timeout is halved after it has been unchanged for this many times its length."""


class RetryTimer:
    """A retry timer with exponential backoff, since the response may only be slow."""

    __slots__ = ("_at", "_longest", "_wait")

    def __init__(self, now: int, first: int) -> None:
        self._wait = first
        self._longest = _AGAIN_MAX * first
        self._at = now + first

    def is_due(self, now: int) -> bool:
        """Whether it is time to retry. If so, the next wait begins."""
        if now < self._at:
            return False
        self._wait = min(2 * self._wait, self._longest)
        self._at = now + self._wait
        return True


class RequestPacer:
    """Paces a request: a new request goes out immediately, and a repeated one with backoff."""

    __slots__ = ("_retry_timer", "_what")

    def __init__(self) -> None:
        self._what: object = None
        self._retry_timer: RetryTimer | None = None

    def may_send(self, what: object, now: int, first: int) -> bool:
        """Whether it is time to send `what`. If so, it counts as sent."""
        if self._retry_timer is None or what != self._what:
            self._what, self._retry_timer = what, RetryTimer(now, first)
            return True
        return self._retry_timer.is_due(now)


class ResponseTimer:
    """The timeout for a large response, which may take many heartbeats on a slow link.

    A needless retry puts another copy into the queue, which delays the next response further. So a
    doubled timeout stays until a request that was sent only once is answered (Karn's algorithm).
    """

    def __init__(self, settings: Settings) -> None:
        self._shortest = self.ticks = settings.heartbeat_ticks
        self._longest = _TIMEOUT_MAX * settings.election_timeout_ticks
        self._started_at = 0

    def start(self, now: int) -> None:
        """Begin to wait."""
        self._started_at = now

    def has_expired(self, now: int) -> bool:
        """Whether it is time to repeat the request."""
        return now - self._started_at >= self.ticks

    def back_off(self, now: int) -> None:
        """Begin to wait for twice as long, because the request is repeated."""
        self._started_at, self.ticks = now, min(2 * self.ticks, self._longest)

    def measured(self, round_trip: int) -> None:
        """Adapt to the round trip of a request that was sent only once."""
        self.ticks = min(self._shortest + 2 * round_trip, self._longest)


class CoordinatorTimeout:
    """How long a replica waits for the coordinator of an instance before it starts recovery."""

    def __init__(self, shortest: int, members: int, random: Random) -> None:
        self._shortest = shortest
        self._members = members
        self._random = random
        self._changed_at = 0
        self.ticks = shortest
        """The number of ticks after which a coordinator is suspected to have failed."""

    def wait(self, distance: int) -> int:
        """Return the ticks to wait for a coordinator that is `distance` rows before this replica.

        The next replica in cyclic order acts first, so that they do not all recover at once.
        """
        step = self.ticks // self._members + 1
        return self.ticks + (distance - 1) * step + self._random.randrange(step)

    def was_too_short(self, now: int) -> None:
        """Double the timeout: a suspected coordinator was alive, or a recovery did not finish."""
        if now - self._changed_at >= self.ticks:
            self._changed_at = now
            self.ticks = min(2 * self.ticks, _TIMEOUT_MAX * self._shortest)

    def relax(self, now: int) -> None:
        """Halve the timeout if it has been sufficient for a long time."""
        if now - self._changed_at > _LONG * self.ticks:
            self._changed_at = now
            self.ticks = max(self.ticks // 2, self._shortest)
