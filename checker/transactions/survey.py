"""Decide the requested levels, and then as many of the other levels as a little effort allows."""

from collections.abc import Iterable, Sequence
from typing import Final

lazy from gong.checker.limits import LimitReached
lazy from gong.checker.models.isolation import (
    ANOMALIES,
    CYCLES,
    LEVELS,
    MISSED_WRITES,
    BaseLevel,
    CycleClass,
    Level,
    Ordering,
)
lazy from gong.checker.transactions.found import (
    Analysis,
    Effort,
    Occurrences,
    Scheduled,
    Unresolved,
)

SURVEYED_MAX: Final = 10_000
"""In a longer history, a check of levels that need no search does not look at stronger levels."""


def _may_search(level: Level) -> bool:
    return level.forbids("G-single-item")


class Survey:
    """The anomalies of a history, and the levels that it is proved to satisfy."""

    def __init__(
        self, analysis: Analysis, requested: Sequence[Level], *, has_real_time: bool
    ) -> None:
        """Run the analysis. If a limit is reached, what was found until then stands."""
        self.analysis = analysis
        self.levels = [one for one in LEVELS if has_real_time or one.ordering < Ordering.REALTIME]
        self.found: dict[str, Occurrences] = {}
        self.schedules: dict[Level, Scheduled] = {}
        self.unknown: dict[Level, str] = {}
        """What is unknown about each level for which only the search for a schedule did not end."""
        self.limit: str | None = None
        """The limit that was reached, if any."""
        self._write_cycles: set[str] | None = None
        """The cycles that also refute read uncommitted, once they have been sought."""
        try:
            self._run(requested)
        except LimitReached as why:
            self.limit = str(why)

    def _run(self, requested: Sequence[Level]) -> None:
        searched = list(filter(_may_search, requested))
        is_wide = bool(searched) or len(self.analysis.operations) <= SURVEYED_MAX
        self._note(self.analysis.anomalies(CycleClass.G2 if is_wide else CycleClass.G1C))
        self.unknown = dict.fromkeys(searched, "the search for a schedule did not end")
        for level in requested:
            if level not in searched:
                self._attempt(level, Effort.FULL)
        # A stronger level has more edges to guide the search, and its schedule is a proof too.
        guides = [one for one in self.levels if any(map(one.implies, searched))]
        for level in guides:
            if any(level.implies(one) and self.holds(one) is None for one in searched):
                self._attempt(level, Effort.GUIDE)
        implied = [one for one in self.levels if any(level.implies(one) for level in requested)]
        for level in searched:
            for weaker in implied:  # a refutation in polynomial time saves the long search
                if self.holds(level) is None and not _may_search(weaker):
                    self._attempt(weaker, Effort.EXTRA)
            self._attempt(level, Effort.FULL)
        has_given_up = False
        for level in self.levels if is_wide else implied:
            if level not in guides and not (has_given_up and _may_search(level)):
                self._attempt(level, Effort.EXTRA)
                has_given_up = has_given_up or self.holds(level) is None

    def _note(self, anomalies: Iterable[Occurrences]) -> set[str]:
        """Keep the anomalies, except those that need real time if there is none. Return their names."""
        names = set()
        for found in anomalies:
            if self.levels[0].forbids(found.name):
                self.found[found.name] = found
                names.add(found.name)
        return names

    def _attempt(self, level: Level, effort: Effort) -> None:
        if self.holds(level) is not None:
            return
        if level.base is BaseLevel.READ_UNCOMMITTED and self._write_cycles is None:
            self._write_cycles = self._note(self.analysis.write_cycles())
            if self.refutations(level):
                return
        match result := self.analysis.attempt(level, effort):
            case Scheduled():
                self.schedules[level] = result
            case Occurrences():
                for name, stronger in MISSED_WRITES.items():
                    if stronger.implies(level):  # report a missed write under one name only
                        self.found.pop(name, None)
                self.found[result.name] = result
            case Unresolved():
                self.unknown[level] = result.unknown

    def holds(self, level: Level) -> bool | None:
        """Return whether the history satisfies a level, or None if that is not decided."""
        return True if self.proof(level) is not None else False if self.refutations(level) else None

    def proof(self, level: Level) -> Level | None:
        """Return a level that has a schedule and implies this one."""
        return next((proved for proved in self.schedules if proved.implies(level)), None)

    def refutations(self, level: Level) -> list[Occurrences]:
        """Return the anomalies that rule out a level, the most serious first."""
        names = [name for name in ANOMALIES if name in self.found and level.forbids(name)]
        if level.base is BaseLevel.READ_UNCOMMITTED:
            unconfirmed = {*CYCLES, "cyclic-versions"}.difference(self._write_cycles or ())
            names = [name for name in names if name not in unconfirmed]
        return [self.found[name] for name in names]
