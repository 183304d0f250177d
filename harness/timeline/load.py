"""Find the period in which clients sent the load. Healing and the final reads come after it."""

from bisect import bisect_left
from typing import Final, NamedTuple, Self

from gong.history import History
from gong.history.analysis import NS_PER_S, Timings

LOAD_ENDS: Final = "load-ends"
"""The annotation with which a run records that its clients send no more requests."""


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


def load_of(history: History, timings: Timings, *, time_limit_s: float | None = None) -> Load:
    """Return the period of a history's load. `time_limit_s` is that of its run, if it is known."""
    if not timings.calls:
        return Load.of_all(timings)
    start = timings.calls[0]
    last = {event.f: event.time for event in history.annotations if event.time is not None}
    if LOAD_ENDS in last:
        return Load(start, max(start, last[LOAD_ENDS]), is_of_run=True)
    if "heal" in last and time_limit_s is not None and timings.ok_returns:
        # Runs up to version 0.5.0 did not record the end. The limit counts from the first success.
        last_request = timings.calls[max(bisect_left(timings.calls, last["heal"]) - 1, 0)]
        limit = min(timings.ok_returns[0] + time_limit_s * NS_PER_S, last["heal"])
        return Load(start, max(limit, last_request), is_of_run=True)
    return Load.of_all(timings)
