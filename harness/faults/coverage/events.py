"""The events that a run has seen and tried, and which of them to try next."""

from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from typing import Any, Final

from gong.harness.faults.coverage.points import PointCoverage
from gong.harness.plurals import count_of

_WANTED_SHARE: Final = 1 / 3
"""Aiming at all untried events would spend a short run on the first steps of each election."""
_CHOICES_MIN: Final = 4
_COMMON: Final = 30
"""An event that has come up this often probably belongs to the handling of every request."""


@dataclass(slots=True)
class EventCoverage(PointCoverage):
    """The events of all nodes, by their signatures."""

    kind = "event"
    log_offsets: dict[int, int] = field(default_factory=dict)
    """How far each node's log has been counted."""

    def chooser(self, random: Random) -> Callable[[str, float], bool]:
        """Return a test of whether a signature is worth a fault after some share of the wait.

        Some of the rare events that have been tried least qualify at once. The others follow.
        """
        salt, tries = random.random(), [self.tries(signature) for signature in self.seen] or [0]
        least = min(tries)
        share = max(_WANTED_SHARE, _CHOICES_MIN / tries.count(least))

        def is_wanted(signature: str, waited: float) -> bool:
            if self.tries(signature) > least:
                return waited >= 0.9
            if self.seen[signature] >= _COMMON:
                return waited >= 0.8
            return waited >= 0.6 or Random(f"{salt} {signature}").random() < share

        return is_wanted

    def notes(self) -> list[str]:
        """Return the sentences that accompany a verdict."""
        if not (known := self.seen | self.tried):
            return []
        counts = f"gong saw {count_of(len(known), 'distinct event')} and tried {len(self.tried)}."
        return [f"{counts} result.json lists them under events."]

    def as_json(self) -> dict[str, Any] | None:
        """Return the field `events` of a result, with the rarest events first."""
        events = [
            {"event": event, "seen": count, "tried": self.tried[event]}
            for event, count in reversed((self.seen | self.tried).most_common())
        ]
        return {"seen": len(events), "tried": len(self.tried), "events": events} if events else None
