"""The events that a run has seen and tried, and which of them to try next."""

from collections import Counter
from collections.abc import Callable, Iterable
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
_SIGNATURES_MAX: Final = 500


@dataclass(slots=True)
class EventCoverage(PointCoverage):
    """The events of all nodes, by their signatures."""

    kind = "event"
    log_offsets: dict[int, int] = field(default_factory=dict)
    """How far each node's log has been counted."""
    logged_at: dict[tuple[int, str], float] = field(default_factory=dict)
    """When each node last logged each line, as far as gong was watching for changes of role."""
    listeners: list[Callable[[int, int, str], None]] = field(default_factory=list)
    """They get the node, the peer and the text of each message that a storm numbers."""
    returning: dict[int, float] = field(default_factory=dict)
    """The nodes that a storm has brought back, and the time until which each counts as returning."""
    leaders: set[int] = field(default_factory=set)
    """The hosts that led when the large messages were last counted."""
    faults: dict[str, set[str]] = field(default_factory=dict)
    """The faults that this run may inject at the events of each source."""
    met: Counter[tuple[str, str]] = field(default_factory=Counter)
    """How often it has injected each fault at each event."""
    met_earlier: Counter[tuple[str, str]] = field(default_factory=Counter)

    def add(self, events: Counter[str]) -> Counter[str]:
        """Count these events, and return those for which the table has room."""
        added = Counter[str]()
        for signature, count in events.items():
            if signature in self.seen or len(self.seen) < _SIGNATURES_MAX:
                self.seen[signature] += count
                added[signature] = count
        return added

    def offer(self, fault: str, *sources: str) -> None:
        """Note that the run may inject a fault at the events of these sources."""
        for source in sources:
            self.faults.setdefault(source, set()).add(fault)

    def note_fault(self, fault: str, signature: str) -> None:
        """Count a fault at an event."""
        self.offer(fault, signature.partition(":")[0])
        self.tried[signature] += 1
        self.met[fault, signature] += 1

    def tries_of(self, fault: str, signature: str) -> int:
        """Return how often this run and the earlier runs of its search have had a fault at an event."""
        return self.met[fault, signature] + self.met_earlier[fault, signature]

    def weight(self, signature: str, misses: int = 0) -> float:
        """Return how much an event deserves the next fault. The exponent has not been tuned."""
        return 1 / (1 + self.tries(signature) + misses) ** 2

    def remember(self, already_tried: Iterable[str]) -> None:
        """Take the events and their faults from `RunOptions.already_tried`."""
        names = list(already_tried)
        PointCoverage.remember(self, names)
        cells = (name.partition(f" at {self.kind}: ") for name in names)
        self.met_earlier = Counter((fault, event) for fault, _, event in cells if event)

    def tried_names(self) -> list[str]:
        """Return an entry for each try of an event, and another that also names the fault."""
        cells = [f"{fault} at {self.kind}: {event}" for fault, event in self.met.elements()]
        return [*PointCoverage.tried_names(self), *cells]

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
            {
                "event": event,
                "seen": count,
                "tried": self.tried[event],
                "actions": {
                    fault: self.met[fault, event]
                    for fault in sorted(self.faults.get(event.partition(":")[0], ()))
                },
            }
            for event, count in reversed((self.seen | self.tried).most_common())
        ]
        return {"seen": len(events), "tried": len(self.tried), "events": events} if events else None
