"""Find the period in which clients sent the load. Healing and the final reads come after it."""

from typing import Final, NamedTuple, Self

lazy from gong.history import History
lazy from gong.history.analysis import NS_PER_S, Timings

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


def load_of(history: History, timings: Timings) -> Load:
    """Return the period of a history's load."""
    ends = [e.time for e in history.annotations if e.f == LOAD_ENDS and e.time is not None]
    if not (timings.calls and ends):
        return Load.of_all(timings)
    return Load(timings.calls[0], max(timings.calls[0], ends[-1]), is_of_run=True)
