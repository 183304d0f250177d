"""Time faults so that they hit the jobs which start at a full minute of the wall clock."""

from random import Random
from typing import Final

_MINUTE_S: Final = 60.0
_FIRST_S: Final = (-3.0, 0.5)
"""When the first fault starts, relative to the full minute. It may then wait a second for requests."""
_LAST_S: Final = 10.0
"""Further faults may start for this long, while a job runs or is retried."""


def wait_for_full_minute_s(wall_clock_s: float, random: Random) -> float:
    """Return how long a fault has to wait, which is 0 around a full minute."""
    second = wall_clock_s % _MINUTE_S
    if not _LAST_S < second < _MINUTE_S + _FIRST_S[0]:
        return 0.0
    return _MINUTE_S + random.uniform(*_FIRST_S) - second
