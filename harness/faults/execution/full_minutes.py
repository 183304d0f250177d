"""Time faults so that they hit the jobs which start at a full minute of the wall clock."""

from random import Random
from typing import Final

from gong.harness.faults.fault import Kind, Need

_MINUTE_S: Final = 60.0
_BEFORE_S: Final = 3.0
_AFTER_S: Final = 5.0
"""Faults may start for this long around a full minute, while a job runs or is retried."""


def wait_for_full_minute_s(wall_clock_s: float, kind: Kind, random: Random) -> float:
    """Return how long a fault has to wait, which is 0 around a full minute.

    A crash comes within the first second of a job, and mostly early, because most jobs are short.
    Any other fault is in place when the job begins, or already waits for its calls.
    """
    second = wall_clock_s % _MINUTE_S
    if not _AFTER_S < second < _MINUTE_S - _BEFORE_S:
        return 0.0
    if Need.KILL in kind.needs and not kind.chooses_moment:
        return _MINUTE_S - second + random.random() ** 2
    return _MINUTE_S - second - random.uniform(0, _BEFORE_S)
