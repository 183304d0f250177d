"""An explanation of a violation, in the form that every display shows."""

from dataclasses import dataclass
from enum import StrEnum

lazy from gong.checker.support.indices import index_of


class Anomaly(StrEnum):
    """The name of a kind of violation. Each is equal to its name in `gong check --json`.

    `docs/concepts.md` defines them.
    """

    STALE_READ = "stale read"
    LOST_WRITE = "lost write"
    LOST_UPDATE = "lost update"
    NEVER_WRITTEN = "read of a value never written"
    FUTURE_READ = "read from the future"
    DUPLICATE_WRITE = "duplicate write"
    REORDERED_WRITES = "reordered writes"
    OVERCOUNT = "overcount"
    DUPLICATE_DELIVERY = "duplicate delivery"
    LOST_MESSAGE = "lost message"
    OUT_OF_ORDER_DELIVERY = "out-of-order delivery"
    FALSE_EMPTY = "false empty result"
    LOCK_HELD_TWICE = "lock held twice"
    INVALID_RELEASE = "release of a lock not held"
    SESSION_GAP = "gap in a session"
    ORDERING_CYCLE = "ordering cycle"
    NO_VALID_ORDER = "no valid order"
    """The fallback, for a violation that has no more specific name."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TimelineStep:
    """One operation in an explanation."""

    text: str
    """The sentence that is displayed, which includes the process, the node and the place."""
    operation: int
    """The index of the operation in the history."""
    process: int | str
    node: str | None
    """The node that received the request, if the history records it."""
    line: int | None
    """The line of the invocation, or None if the history was not read from a file."""

    def __post_init__(self) -> None:
        """Accept an operation in place of its index."""
        object.__setattr__(self, "operation", index_of(self.operation))


@dataclass(frozen=True, slots=True, kw_only=True)
class Explanation:
    """Names the anomaly, lists the operations in time order, and gives the reason."""

    anomaly: Anomaly | str
    """An `Anomaly`, or a name that a `GuaranteeModel` defines."""
    headline: str
    """The first line: the anomaly, the key and a summary."""
    steps: tuple[TimelineStep, ...] = ()
    """The operations, in the order in which they started."""
    reason: str = ""
    """Why no correct system can have behaved in this way."""
    culprit: int | None = None
    """The index of the operation that the headline is about, if it is about one."""

    def __str__(self) -> str:
        """Return the whole text, with one line for each step."""
        steps = (f"  {number}. {step.text}" for number, step in enumerate(self.steps, start=1))
        return "\n".join(filter(None, (self.headline, *steps, self.reason)))


def unexplained(anomaly: Anomaly | str = Anomaly.NO_VALID_ORDER) -> Explanation:
    """Return what stands for the explanation of a violation if a bug in gong has prevented it."""
    title = anomaly[:1].upper() + anomaly[1:]
    headline = f"{title}: a bug in gong has prevented the explanation."
    return Explanation(anomaly=anomaly, headline=headline)
