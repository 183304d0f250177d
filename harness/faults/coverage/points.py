"""Count the points at which a fault can strike, and how often a run and its search have tried each.

A point is a crash point, an event or a call. Its name is the same in every run of one system.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import ClassVar, Final

_BETTER_S: Final = 4.0
"""How long a point is spared because a more promising one is known to be untried."""
_TRIED_S: Final = 4.0
"""How long a point is spared because it has been tried. A new one may need a quiet time to show."""
_WEAR_S: Final = 0.75
"""How much longer the most tried point is spared, and likewise the most common of the tried."""
DELAY_MAX_S: Final = _BETTER_S + _TRIED_S + 2 * _WEAR_S


@dataclass(slots=True)
class PointCoverage:
    """The points of one kind, by their names."""

    kind: ClassVar[str]
    """What precedes the names in `RunResult.tried` and `RunOptions.already_tried`."""
    seen: Counter[str] = field(default_factory=Counter)
    tried: Counter[str] = field(default_factory=Counter)
    earlier: Counter[str] = field(default_factory=Counter)
    """What the earlier runs of a search have tried."""

    def tries(self, point: str) -> int:
        """Return how often this run and the earlier runs of its search have tried a point."""
        return self.tried[point] + self.earlier[point]

    def delays_s(self, seen: Mapping[str, int], minor: Collection[str]) -> dict[str, float]:
        """Return for each of these points how long a fault waits before it accepts the point.

        A fault takes the first point that it accepts. That is any untried one, except that the
        `minor` ones wait for the others.
        """
        untried = [point for point, count in seen.items() if count and not self.tries(point)]
        has_major = any(point not in minor for point in untried)
        levels, most_seen = sorted({0, *map(self.tries, seen)}), max([1, *seen.values()])

        def delay_s(point: str) -> float:
            if not (tries := self.tries(point)):
                return _BETTER_S if has_major and point in minor else 0.0
            wear = levels.index(tries) / len(levels) + seen[point] / most_seen
            for_untried_s = _BETTER_S if untried else 0.0
            return for_untried_s + _TRIED_S + _WEAR_S * wear

        return {point: delay_s(point) for point in seen}

    def remember(self, already_tried: Iterable[str]) -> None:
        """Take the points of this kind from `RunOptions.already_tried`."""
        prefix = f"{self.kind}: "
        self.earlier = Counter(
            name.removeprefix(prefix) for name in already_tried if name.startswith(prefix)
        )

    def tried_names(self) -> list[str]:
        """Return this kind's part of `RunResult.tried`, with one entry for each try."""
        return [f"{self.kind}: {point}" for point in self.tried.elements()]
