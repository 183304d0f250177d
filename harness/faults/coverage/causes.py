"""Which steps of a storm have led to which kinds of event, so that a later trial can repeat them."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from math import sqrt
from random import Random
from typing import Final

from msgspec import Struct

from gong.harness.faults.coverage.events import EventCoverage
from gong.harness.faults.plan import Seconds, Step

_EVENTS_MAX: Final = 500
"""Each run stores the causes with its options."""


class Odds(Struct, frozen=True, array_like=True):
    """How one kind of event has fared in the storms of a search."""

    seen: int = 0
    """The number of steps that it has followed."""
    misses: int = 0
    """How often a step has waited for it in vain."""
    is_doubtful: bool = False
    """Whether it did not follow when its cause was last repeated."""


class Cause(Struct, frozen=True):
    """Some consecutive steps, and the events that have followed the last one."""

    steps: tuple[Step, ...]
    within_s: Seconds
    """The events occurred within this time of the last step."""
    events: dict[str, Odds]


@dataclass(slots=True)
class Causes:
    """One cause for each signature. It is kept for as long as it works."""

    _causes: dict[str, Cause] = field(default_factory=dict)
    routine: frozenset[str] | None = None
    """The events that were frequent before the run's first fault. They need no cause."""

    def take_over(self, causes: Sequence[Cause]) -> None:
        """Begin with the causes of an earlier run."""
        for each in causes:
            own = Cause(each.steps, each.within_s, dict(each.events))
            self._causes |= dict.fromkeys(own.events, own)

    def distinct(self) -> tuple[Cause, ...]:
        """Return each cause once."""
        return tuple({id(cause): cause for cause in self._causes.values()}.values())

    def add(self, steps: Sequence[Step], within_s: float, events: Iterable[str]) -> None:
        """Note that these kinds of event have occurred after these steps."""
        new = Cause(tuple(steps), round(within_s, 3), {})
        for signature in events:
            cause = self._causes.get(signature)
            is_full = cause is None and len(self._causes) >= _EVENTS_MAX
            if is_full or signature in (self.routine or ()):
                continue
            odds = cause.events.pop(signature) if cause else Odds()
            if cause is None or odds.is_doubtful:
                cause = self._causes[signature] = new
            cause.events[signature] = Odds(odds.seen + 1, odds.misses)

    def note_miss(self, signature: str) -> None:
        """Note that an event has not followed its cause. The next steps that lead to it replace that."""
        events = self._causes[signature].events
        odds = events[signature]
        events[signature] = Odds(odds.seen, odds.misses + 1, is_doubtful=True)

    def rarities(self) -> dict[str, float]:
        """Return how many times rarer each event is than the most frequent one.

        The events that have first occurred together share that figure. Otherwise one of the many lines
        that a server logs when it starts would end every wait.
        """
        seen = {
            signature: cause.events[signature].seen for signature, cause in self._causes.items()
        }
        most = max(seen.values(), default=0)
        return {s: most / max(1, seen[s]) / len(self._causes[s].events) for s in seen}

    def choose(
        self, coverage: EventCoverage, source: str, allows: Callable[[Step], bool], random: Random
    ) -> tuple[str, Cause] | None:
        """Return an event of this source whose cause has only steps that the run `allows`, if there is one.

        Rare events with few tries are preferred. The many lines that a server logs when it starts have
        one cause, and must not crowd out the others.
        """
        weights = {}
        for signature, cause in self._causes.items():
            if signature.startswith(f"{source}:") and all(map(allows, cause.steps)):
                odds = cause.events[signature]
                weight = coverage.weight(signature, misses=odds.misses)
                weights[signature] = weight / sqrt(odds.seen * len(cause.events))
        if not weights:
            return None
        (signature,) = random.choices([*weights], [*weights.values()])
        return signature, self._causes[signature]
