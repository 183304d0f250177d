"""Let several searches of one object take turns, until one of them has a result.

Turns are measured in counted work (`gong.checker.budget`), so the same search wins in every run. The search with the
least *debt* goes next. Work adds to its debt, at a lower price while it makes progress through the history.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple, Protocol

from gong.checker.linearizability.key_engine import Refuted
from gong.checker.linearizability.search.wing_gong import SearchAccepted, SearchStuck
lazy from gong.checker.limits import current_meter, spend
lazy from gong.checker.support.progress import note_reached

TURN: Final = 10_000
"""The work of one turn."""

_PER_RESPONSE: Final = 3_000
"""A search that gets past one more response for this much work pays half the price, and a faster one less."""

_MEMORY: Final = 0.7
"""The weight of the earlier turns in the progress of a search, which often comes in bursts."""

_PATIENCE: Final = 5_000_000
"""With each multiple of this work, a search that may never decide gets a smaller share."""

Result = SearchAccepted | SearchStuck | Refuted

Slices = Iterator[Result | None]


class Search(Protocol):
    """One way to decide an object."""

    @property
    def reached(self) -> int:
        """The last response that the search got to, or 0 if it does not look for an order."""

    def slices(self) -> Slices:
        """Yield None after at most about a turn of work, and at last the result. End without one to give up.

        The work is what `gong.checker.limits` counts. A search that waits for another yields without any.
        """


class Entry(NamedTuple):
    """A search, and how much it may work compared with the others."""

    search: Search
    share: float = 1.0
    is_complete: bool = False
    """Whether it decides every history in the end."""
    debt: float = 0
    """Its debt at the start. A search with long preparations can wait in this way until the others slow down."""
    abreast_share: float = 0
    """A larger share for as long as no other search has got twice as far."""


def take_turns(entries: Sequence[Entry]) -> Result:
    """Return the first result. Of searches with equal debts, the first in the list goes first.

    Raises:
        LimitReached: see `gong.checker.limits`.
    """
    assert any(entry.is_complete for entry in entries)
    running = [_Running(entry) for entry in entries]
    while True:
        one = min(running, key=lambda one: one.debt)
        furthest = max(entry.search.reached for entry in entries)
        # The other searches may guess, or count several passes through the history.
        note_reached(max(entry.search.reached for entry in entries if entry.is_complete))
        try:
            if (found := one.take_turn(furthest)) is not None:
                return found
        except StopIteration:
            running.remove(one)
        spend(0)


class _Running:
    def __init__(self, entry: Entry) -> None:
        self._entry, self._slices = entry, entry.search.slices()
        self._spent = self._reached = 0
        self.debt, self._speed = entry.debt, 0.0

    def take_turn(self, furthest: int) -> Result | None:
        meter, entry = current_meter(), self._entry
        start, before = meter.spent, -1
        while before < meter.spent < start + TURN:
            before = meter.spent
            if (found := next(self._slices)) is not None:
                return found
        work = max(TURN, meter.spent - start)
        # The first turn may be long because of preparations, which say nothing about the search.
        is_first, self._spent = self._spent == 0, self._spent + meter.spent - start
        gained = max(0, entry.search.reached - self._reached)
        self._reached += gained
        self._speed = _MEMORY * self._speed + (1 - _MEMORY) * gained / work
        price = 1 if entry.is_complete else 1 + self._spent / _PATIENCE
        share = max(entry.share, entry.abreast_share if 2 * self._reached > furthest else 0)
        self.debt += (
            (TURN if is_first else work) * price / share / (1 + _PER_RESPONSE * self._speed)
        )
        return None
