"""Find the period in which clients sent the load. Healing and the final reads come after it."""

from collections.abc import Iterable
from typing import Final, NamedTuple, Self

from msgspec import ValidationError, convert

lazy from gong.history import History
lazy from gong.history.analysis import NS_PER_S, Timings

LOAD_ENDS: Final = "load-ends"
"""The annotation with which a run records that its clients send no more requests."""
OWN_PAUSES: Final = "own-pauses"
"""The annotation with which a run ends if gong's own loop has had gaps."""
LOOP_GAPS: Final = "loop_gaps"
"""The field of that annotation with the start and the end of each period in which gong did not run."""


class Load(NamedTuple):
    """The period of the load, with the history's own times."""

    start: float
    """The time of the first call."""
    end: float
    is_of_run: bool
    """Whether a run has ended the load. Otherwise, it is the whole history."""

    @classmethod
    def of_all(cls, timings: Timings) -> Self:
        """Return the period of a whole history."""
        if not timings.calls:
            return cls(0, 0, is_of_run=False)
        return cls(timings.calls[0], timings.end, is_of_run=False)

    @property
    def seconds(self) -> float:
        """The length of the period."""
        return (self.end - self.start) / NS_PER_S


def loop_gaps_of(history: History) -> list[tuple[int, int]]:
    """Return the periods in which gong's own loop did not run."""
    values = (each.value for each in history.annotations if isinstance(each.value, dict))
    listed = next((each[LOOP_GAPS] for each in values if LOOP_GAPS in each), None)
    try:
        return convert(listed or [], list[tuple[int, int]])
    except ValidationError:  # an annotation may have any value, so this one is not gong's
        return []


def rounded_s(nanoseconds: float) -> float:
    """Return a length in seconds, with the precision at which results store it."""
    return round(nanoseconds / NS_PER_S, 3)


def overlap(gaps: Iterable[tuple[float, float]], start: float, end: float) -> float:
    """Return how much of a period these gaps cover."""
    return sum(max(min(right, end) - max(left, start), 0) for left, right in gaps)


def load_of(history: History, timings: Timings) -> Load:
    """Return the period of a history's load."""
    ends = [e.time for e in history.annotations if e.f == LOAD_ENDS and e.time is not None]
    if not (timings.calls and ends):
        return Load.of_all(timings)
    return Load(timings.calls[0], max(timings.calls[0], ends[-1]), is_of_run=True)
