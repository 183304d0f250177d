"""Match the requests of one kind with the IDs that a read of their effects has returned."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from gong.harness.formatting.json_values import as_json_value
from gong.history import Operation, Outcome

_PAGE_SIZES: Final = frozenset({10, 15, 20, 25, 30, 50, 100, 200, 250, 500, 1000, 5000, 10_000})
"""The default limits of common frameworks and APIs."""
_CUT_OFF_MIN: Final = 3
"""Fewer missing effects show no pattern."""


def id_text(known: object) -> str:
    """Return a form in which 7 equals "7" and 7.0, because a database may return any of them."""
    known = as_json_value(known)
    if isinstance(known, list):
        return f"[{', '.join(map(id_text, known))}]"
    return str(int(known) if isinstance(known, float) and known.is_integer() else known)


def outcome_of(*attempts: Operation) -> Outcome:
    """Return the outcome of a request. A result of False neither acknowledges nor refuses it."""
    outcomes = {Outcome.UNKNOWN if each.output is False else each.outcome for each in attempts}
    return next(each for each in (Outcome.OK, Outcome.UNKNOWN, Outcome.FAILED) if each in outcomes)


@dataclass(frozen=True, slots=True, kw_only=True)
class Counts:
    """The requests and the effects of one invariant, by their IDs."""

    read: Operation
    attempts: dict[str, list[Operation]]
    """The requests, in the order in which they were first sent."""
    listed: Counter[str]
    new: Counter[str]
    """What was listed in addition to the rows from before the load."""
    unmatched: Counter[str]
    """The new effects that have the ID of no request."""
    anonymous: int
    """The number of requests with neither a known outcome nor an ID. Each may explain an effect."""

    def with_outcome(self, outcome: Outcome) -> list[str]:
        """Return the IDs of the requests that have this outcome."""
        return [name for name, each in self.attempts.items() if outcome_of(*each) is outcome]

    @property
    def lost(self) -> list[str]:
        """The acknowledged requests without an effect, apart from those that are `masked`."""
        masked = {*self.masked}
        missing = (name for name in self.with_outcome(Outcome.OK) if not self.new[name])
        return [name for name in missing if name not in masked]

    @property
    def masked(self) -> list[str]:
        """The acknowledged requests without an effect whose IDs were listed before the load.

        The application may have taken them for repetitions, unless it has added a row for another
        request with an old ID.
        """
        if any(0 < self.new[name] < self.listed[name] for name in self.attempts):
            return []
        acknowledged = self.with_outcome(Outcome.OK)
        return [name for name in acknowledged if self.listed[name] and not self.new[name]]

    @property
    def has_page_size(self) -> bool:
        """Whether the list is exactly as long as a page usually is."""
        return self.listed.total() in _PAGE_SIZES

    @property
    def looks_cut_off(self) -> bool:
        """Whether the list has only the oldest or the newest effects, or a page in any order."""
        is_listed = [bool(self.listed[name]) for name in self.with_outcome(Outcome.OK)]
        if (lost := is_listed.count(False)) < _CUT_OFF_MIN or not self.listed:
            return False
        is_large_gap = self.has_page_size and 4 * lost >= self.listed.total()
        return is_large_gap or _ends_with_gap(is_listed) or _ends_with_gap(is_listed[::-1])


def _ends_with_gap(is_listed: Sequence[bool]) -> bool:
    """Allow for a few exceptions, because effects are not in exactly the order of their requests."""
    lost = is_listed.count(False)
    return 5 * sum(is_listed[-lost:]) <= lost
