"""Tell a broken invariant from a backlog, if the results of the final reads never stop changing.

A periodic job keeps changing the results, and so does a worker that is far behind. Only the backlog
makes complaints go away. A complaint is therefore believed if none has gone away for as long as
gong would otherwise wait for a change.

That needs complaints which are specific, because "some orders are missing" stays the same until a
backlog is done. One that names no request of the load is believed only if missing work cannot be its
cause: the results have only gained rows, and it does not arise with the results from before the load.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from gong.harness.run.checks.invariants import Complaint
from gong.history import Event, Ok


@dataclass(slots=True)
class Persistence:
    """Follows the complaints of the invariants through the wait after healing."""

    _complaints: frozenset[Complaint] = frozenset()
    _results: list[object] = field(default_factory=list)
    _specific_since: float = 0.0
    """When a specific complaint last went away, or the first one appeared."""
    _vague_since: float = 0.0
    """Likewise for any complaint. A row that disappears also counts."""

    def note(self, complaints: frozenset[Complaint], reads: Sequence[Event], now: float) -> None:
        """Note the latest results, and what the invariants say about them."""
        ordered = sorted((e for e in reads if isinstance(e, Ok)), key=lambda e: repr((e.f, e.key)))
        results: list[object] = [each.value for each in ordered]
        specific = {each for each in self._complaints if each.is_specific}
        if not specific or specific - complaints:
            self._specific_since = now
        has_only_grown = len(results) == len(self._results) and all(
            map(_is_extended, self._results, results)
        )
        if not self._complaints or self._complaints - complaints or not has_only_grown:
            self._vague_since = now
        self._complaints, self._results = complaints, results

    def lasting(self, since: float, without_work: Collection[Complaint] | None) -> list[Complaint]:
        """Return the complaints that are no backlog, because nothing has improved after `since`.

        `without_work` has the complaints about the results from before the load, if those are known.
        """
        found = [c for c in self._complaints if c.is_specific and self._specific_since <= since]
        if without_work is not None and self._vague_since <= since:
            excused = {each.invariant for each in without_work if not each.is_specific}
            found += (c for c in self._complaints if not (c.is_specific or c.invariant in excused))
        return found


def _is_extended(old: object, new: object) -> bool:
    """Return whether a result has kept all its rows and values."""
    if isinstance(old, list) and isinstance(new, list):
        return Counter(map(repr, old)) <= Counter(map(repr, new))
    if isinstance(old, dict) and isinstance(new, dict):
        return all(key in new and _is_extended(value, new[key]) for key, value in old.items())
    return old == new
