"""Measure what the start of the cluster costs, and size the runs of a search so that it starts seldom."""

from collections import deque
from dataclasses import dataclass, field
from math import inf
from statistics import median_low
from typing import Final, NamedTuple

from gong.harness.planning.costs import (
    COSTLY_START_S,
    LOAD_PER_START,
    NOTABLE_START_S,
    USUAL_LENGTH_S,
    Room,
)
from gong.harness.run.result import RunResult

_RECENT: Final = 9
_SHARE_MAX: Final = 0.25
_OF_THE_REST: Final = 0.6
"""A run is planned for at most this share of what is left. It may well cost twice the estimate."""
_USEFUL: Final = 1.5
"""No run begins unless this multiple of its start is left."""


class _Start(NamedTuple):
    cpu_s: float
    seconds: float
    nodes: int
    is_virtual: bool


class Rest(NamedTuple):
    """What is left of the limits of a search."""

    cpu_s: float = inf
    seconds: float = inf


@dataclass(slots=True)
class Starts:
    """The starts of the finished runs."""

    _recent: deque[_Start] = field(default_factory=lambda: deque(maxlen=_RECENT))
    _starting_cpu_s: float = 0.0
    _starting_s: float = 0.0
    finished_cpu_s: float = 0.0
    _finished_s: float = 0.0
    _has_exceeded_share: bool = False
    """It stays set, because short runs at the end of a search would raise the share again."""

    def add(self, result: RunResult) -> None:
        """Count a run. One that has served no request has no measurement."""
        if result.start_s and result.cluster_size:
            is_virtual = result.virtual_time is not None
            self._recent.append(
                _Start(result.start_cpu_s, result.start_s, result.cluster_size, is_virtual)
            )
        self._starting_cpu_s += result.start_cpu_s
        self._starting_s += result.start_s
        self.finished_cpu_s += result.cpu_s
        self._finished_s += result.start_s + result.seconds + result.healing_s
        self._has_exceeded_share |= self.share > _SHARE_MAX

    @property
    def node_cpu_s(self) -> float:
        """The CPU time for each node."""
        return median_low([each.cpu_s / each.nodes for each in self._recent] or [0.0])

    @property
    def _seconds(self) -> float:
        return median_low([each.seconds for each in self._recent] or [0.0])

    @property
    def _cpu_s(self) -> float:
        return median_low([each.cpu_s for each in self._recent] or [0.0])

    @property
    def _is_real_time(self) -> bool:
        return bool(self._recent) and not self._recent[-1].is_virtual

    @property
    def _is_slow(self) -> bool:
        """Whether the start takes over a quarter of a usual run in real time, even if it only waits."""
        return self._is_real_time and 3 * self._seconds > USUAL_LENGTH_S

    @property
    def are_costly(self) -> bool:
        """Whether the start is worth longer runs."""
        limit_s = NOTABLE_START_S if self._has_exceeded_share else COSTLY_START_S
        return self._is_slow or self._cpu_s > limit_s

    @property
    def share(self) -> float:
        """The share of the finished runs that went into starting, in real time if that is slow."""
        if self._is_slow:
            return self._starting_s / self._finished_s
        return self._starting_cpu_s / self.finished_cpu_s if self.finished_cpu_s else 0.0

    def lack_time(self, rest: Rest) -> bool:
        """Return whether another run would end during its costly start, or soon after it."""
        is_short = rest.cpu_s < _USEFUL * self._cpu_s or rest.seconds < _USEFUL * self._seconds
        return self.are_costly and is_short

    def room(self, rest: Rest) -> Room:
        """Return what the next run should know."""
        if not self.are_costly:
            return Room()
        rest_cpu_s, length_max_s = rest.cpu_s, inf
        if self._is_real_time:
            length_max_s = max(_OF_THE_REST * rest.seconds - self._seconds, 1)
            if rest.seconds < inf or rest.cpu_s == inf:  # the length matters more than the CPU time
                if self._is_slow:
                    length_s = min(LOAD_PER_START * self._seconds, length_max_s)
                    rest_s = _OF_THE_REST * rest_cpu_s - self._cpu_s
                    return Room(is_slow=True, length_max_s=length_s, rest_s=rest_s)
                if rest.cpu_s == inf:
                    return Room()
        elif self._cpu_s:  # on a busy machine, a second buys less than a second of CPU time
            rest_cpu_s = min(rest_cpu_s, rest.seconds * min(1, self._cpu_s / self._seconds))
        load_s = self.finished_cpu_s - self._starting_cpu_s
        return Room(
            node_start_s=self.node_cpu_s,
            owed_s=max(LOAD_PER_START * self._starting_cpu_s - load_s, 0),
            rest_s=_OF_THE_REST * rest_cpu_s - self._cpu_s,
            length_max_s=length_max_s,
        )
