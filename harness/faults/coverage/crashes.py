"""The crash points that a run has seen and tried, and which of them to try next."""

from collections import Counter
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field
from random import Random
from typing import Any, Final

from gong.harness.cluster.disk.tripwire import (
    IN_RECOVERY,
    follows_metadata,
    operations_at,
    uneventful,
)
from gong.harness.faults.coverage.points import PointCoverage
from gong.harness.formatting.plurals import count_of

_CHOICES_MIN: Final = 4
"""A recovery aims at several points, because some come up only after certain crashes."""
_CREATIONS: Final = ("create", "mkdir", "link", "symlink", "fallocate")
_CHANGES: Final = (*_CREATIONS, "write", "fsync", "truncate", "remove", "rename")
_ON_PROBES: Final = ("create", "truncate", "remove")
"""A server truncates the probe that a crash has left behind."""
POINT_FAULTS: Final = {
    "kill": _CHANGES,
    "power-cut": _CHANGES,
    "torn-write": ("fsync",),
    "disk-write-error": ("write",),
    "disk-sync-error": ("fsync",),
    "disk-read-error": ("read",),
    "disk-full": (*_CREATIONS, "write"),
}
"""The faults that can strike at a crash point, each with the operations before which it has an effect."""


def faults_at(point: str) -> list[str]:
    """Return the faults that have an effect at a crash point."""
    call = operations_at(point)[1].partition(" ")[0]
    return [fault for fault, calls in POINT_FAULTS.items() if call in calls]


def probe_operations(points: Collection[str]) -> set[str]:
    """Return the operations on the files that a server creates, leaves empty, and removes at once.

    That is how servers check that a directory is writable, and a recovery hardly ever reads such a
    file. An empty file that exists during other operations is no probe: it may be a lock or a marker.
    """
    pairs = {operations_at(point) for point in points}
    used = {
        path
        for pair in pairs
        for call, _, path in (operation.partition(" ") for operation in pair)
        if call not in _ON_PROBES
    }
    return {
        f"{call} {path}"
        for first, second in pairs
        if (path := first.removeprefix("create ")) != first and path not in used
        if second == f"remove {path}"
        for call in _ON_PROBES
    }


def _after_probes(points: Collection[str]) -> set[str]:
    probes = probe_operations(points)
    return {point for point in points if operations_at(point)[0] in probes}


@dataclass(slots=True)
class CrashCoverage(PointCoverage):
    """The crash points of all nodes, by their signatures."""

    kind = "crash point"
    recoveries: int = 0
    unrecovered: str = ""
    """A description of the last crash, until its nodes are healthy again."""
    met: Counter[tuple[str, str]] = field(default_factory=Counter)
    """How often this run has injected each of the `POINT_FAULTS` at each point."""
    met_earlier: Counter[tuple[str, str]] = field(default_factory=Counter)
    seen_earlier: Counter[str] = field(default_factory=Counter)
    """What the run whose survey this one uses has seen."""

    @property
    def known(self) -> Counter[str]:
        """The points at which a drill can aim."""
        return self.seen | self.seen_earlier

    def note_fault(self, fault: str, point: str) -> None:
        """Count one of the `POINT_FAULTS` at a point."""
        self.tried[point] += 1
        self.met[fault, point] += 1

    def injected_errors(self) -> list[str]:
        """Return the kinds of `--faults all` that a drill's disk errors have stood in for."""
        errors = (fault for fault, _ in self.met if fault.startswith("disk-"))
        return sorted({fault if fault == "disk-full" else "disk-error" for fault in errors})

    def remember(self, already_tried: Iterable[str]) -> None:
        """Take the points and their faults from `RunOptions.already_tried`."""
        names = list(already_tried)
        PointCoverage.remember(self, names)
        cells = (name.partition(f" at {self.kind}: ") for name in names)
        self.met_earlier = Counter((f, point) for f, _, point in cells if f in POINT_FAULTS)

    def tried_names(self) -> list[str]:
        """Return an entry for each try of a point, and another that also names the fault."""
        cells = [f"{fault} at {self.kind}: {point}" for fault, point in self.met.elements()]
        return [*PointCoverage.tried_names(self), *cells]

    def delays_under_load_s(self) -> dict[str, float]:
        """Return `delays_s` for the known points outside recoveries."""
        known = [p.removesuffix(IN_RECOVERY) for p in (*self.seen, *self.earlier)]
        minor = uneventful(known) | _after_probes(known)
        return self.delays_s({point: self.seen[point] for point in known}, minor)

    @property
    def untried(self) -> int:
        """The number of eventful points outside recoveries at which no node has crashed."""
        eventful = self.seen.keys() - uneventful(self.seen) - _after_probes(self.seen)
        return sum(not (self.tries(point) or point.endswith(IN_RECOVERY)) for point in eventful)

    def spared_in_recovery(self, random: Random) -> list[str]:
        """Return the points to spare in one recovery. Every fourth one may repeat a point once."""
        allowed, known = 2 if self.recoveries % 4 == 3 else 1, self.seen | self.earlier | self.tried
        wanted = [p for p in known if p.endswith(IN_RECOVERY) and self.tried[p] < allowed]
        probes = _after_probes(known)
        # Probes come early, so they would get every crash for which they qualify. A run tries one.
        if allowed == 1 or any(self.tried[point] for point in probes):
            wanted = [point for point in wanted if point not in probes]
        # Aiming at all of them would spend a short run on the first steps of the recovery.
        random.shuffle(wanted)
        dull = uneventful(known)
        wanted.sort(
            key=lambda p: (self.earlier[p], p in probes, p in dull, not follows_metadata(p))
        )
        chosen = wanted[: max(_CHOICES_MIN, len(wanted) // 3)]
        return [point for point in known if point not in chosen]

    def sparing_in_recovery(self, random: Random) -> Callable[[str], bool]:
        """Return which points one recovery passes. Of the new ones, it passes only those of probes."""
        spared, known = {*self.spared_in_recovery(random)}, self.seen | self.earlier | self.tried

        def is_spared(point: str) -> bool:
            if point in known:
                return point in spared
            # The recovery itself may be the first to show a probe.
            return operations_at(point)[0] in probe_operations({*known, *self.seen, point})

        return is_spared

    def notes(self) -> list[str]:
        """Return the sentences that accompany a verdict."""
        if not self.seen:
            return []
        counts = (
            f"gong saw {count_of(len(self.seen), 'crash point')} and tried {len(self.tried)}. "
            "result.json lists them under crash_points."
        )
        last = f"The run ended without a recovery from the {self.unrecovered}."
        return [counts, last] if self.unrecovered else [counts]

    def as_json(self) -> dict[str, Any] | None:
        """Return the field `crash_points` of a result, with the rarest points first."""
        points = [
            {
                "point": point,
                "seen": count,
                "tried": self.tried[point],
                "actions": {fault: self.met[fault, point] for fault in faults_at(point)},
            }
            for point, count in reversed(self.seen.most_common())
        ]
        return {"seen": len(points), "tried": len(self.tried), "points": points} if points else None
