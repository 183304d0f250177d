"""Why a fault was not tested, in a form that tells a search what may help."""

from typing import Self


class Obstacle(str):  # noqa: SLOT000 - it has attributes
    """A reason with the facts on which gong acts. It is a string, because users' faults give those."""

    needs_time: bool
    """Whether more time would help. The advice differs between a single run and a search."""
    place: str
    """The stored point that a replay has waited for in vain, if any."""

    def __new__(cls, text: str, *, needs_time: bool = False, place: str = "") -> Self:
        """Attach the facts to the text."""
        self = super().__new__(cls, text)
        self.needs_time, self.place = needs_time, place
        return self

    @classmethod
    def of(cls, reason: str) -> Obstacle:
        """Accept the plain string of a user's fault."""
        return reason if isinstance(reason, Obstacle) else cls(reason)

    def after(self, words: str) -> Obstacle:
        """Return the same obstacle, with these words before its text."""
        return Obstacle(words + self, needs_time=self.needs_time, place=self.place)


def advised(reason: str, more_time: str) -> str:
    """Return a reason, followed by the advice for a lack of time if that would help."""
    return f"{reason}; {more_time}" if Obstacle.of(reason).needs_time else str(reason)
