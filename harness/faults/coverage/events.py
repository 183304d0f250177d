"""The events that a run has seen and tried, and which of them to try next."""

from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from typing import Any, Final

from gong.harness.faults.coverage.points import PointCoverage
from gong.harness.formatting.plurals import count_of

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
    logged_at: dict[tuple[int, str], float] = field(default_factory=dict)
    """When each node last logged each line, as far as gong was watching for changes of role."""

    def chooser(self, random: Random) -> Callable[[str], float]:
        """Return a function that says for which share of a wait a signature is spared.

        Some of the rare events that have been tried least qualify at once. The others follow.
        """
        salt, tries = random.random(), [self.tries(signature) for signature in self.seen] or [0]
        least = min(tries)
        share = max(_WANTED_SHARE, _CHOICES_MIN / tries.count(least))

        def spared(signature: str) -> float:
            if self.tries(signature) > least:
                return 0.9
            if self.seen[signature] >= _COMMON:
                return 0.8
            return 0.0 if Random(f"{salt} {signature}").random() < share else 0.6

        return spared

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
