"""Which work leads a server to which crash points, and which fault a drill should try at which of them."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Final, NamedTuple

from gong.harness.cluster.disk.tripwire import (
    IN_RECOVERY,
    follows_metadata,
    operations_at,
    uneventful,
)
from gong.harness.faults.coverage.crashes import CrashCoverage, faults_at, probe_operations
from gong.harness.faults.coverage.handover import Focus

CRASHES: Final = ("kill", "power-cut")
READ_ERROR: Final = "disk-read-error"
_RESEMBLING: Final = ("torn-write", "disk-write-error", "disk-full")
"""These all leave a write incomplete, so each gets only every second turn."""


class Cause(NamedTuple):
    """A way to reach a crash point."""

    work: str
    amount: float
    """How much of the work it has taken on average: writes, seconds or calls."""


@dataclass(slots=True)
class Survey:
    """What the drills of a run have learned about a server's housekeeping."""

    points: defaultdict[str, Counter[str]] = field(default_factory=lambda: defaultdict(Counter))
    """For each kind of work, how often it has reached each crash point."""
    amounts: defaultdict[str, float] = field(default_factory=lambda: defaultdict(float))
    """How much of each kind of work that has taken."""
    early: set[str] = field(default_factory=set)
    """The file operations that the first few writes have caused."""
    missed: set[str] = field(default_factory=set)
    """The points that a trial has tried to reach in vain."""
    turns: Counter[tuple[str, bool]] = field(default_factory=Counter)
    """How often each fault has been chosen for a recovery, and for other work, even if in vain."""
    writes: int = 0
    """The number of bulk writes so far, including those of the trials."""
    writes_max: int | None = None
    """The limit on the writes of the survey, if a search has chosen one."""
    maintenance: Sequence[str] = ()
    """The adapter's methods of maintenance. A subclass with another client inherits none."""
    maintained: set[str] = field(default_factory=set)
    maintenance_errors: dict[str, str] = field(default_factory=dict)
    """The methods that the run has called with success, and the last error of each in a drill."""
    presumes_snapshots: bool = False
    """Whether a drill has run that tests little unless the server takes and sends snapshots."""
    victim: int = 0
    focus: Focus | None = None
    hits: dict[str, int] = field(default_factory=dict)
    """For each target of the focus, how often this run has hit it."""

    def causes(self) -> dict[str, list[Cause]]:
        """Return the ways to reach each point."""
        found = defaultdict[str, list[Cause]](list)
        for work, counts in self.points.items():
            for point, count in counts.items():
                found[point].append(Cause(work, self.amounts[work] / count))
        return found

    def operations(self, work: str) -> set[str]:
        """Return the file operations that a kind of work has caused."""
        return {operations_at(point)[1] for point in self.points[work]}


class Cell(NamedTuple):
    """A fault at a crash point."""

    fault: str
    point: str
    accepts: Callable[[str], bool]
    """Whether another point is as good. Threads interleave, so the same pair may not occur again."""


def least_tried(
    coverage: CrashCoverage,
    turns: Counter[tuple[str, bool]],
    faults: Sequence[str],
    points: Collection[str],
    random: Random,
) -> Cell | None:
    """Return the next cell of the table of faults and points, or None if none of them fit together.

    A server may have hundreds of points, and a run has time for a few dozen cells. The faults therefore
    take turns, and each visits every file operation before it returns to one in another context.
    """
    seen = coverage.known
    met, dull = coverage.met + coverage.met_earlier, uneventful(seen)
    of_file, of_operation, writes = Counter[str](), Counter[object](), Counter[str]()
    for (fault, point), tries in met.items():
        of_file[_path(point)] += tries
        of_operation[_effect(fault, point)] += tries
    for point, count in seen.items():
        call, _, path = operations_at(point)[1].partition(" ")
        writes[path] += count if call == "write" else 0
    possible = {fault for point in points for fault in faults_at(point)}
    if not (fitting := [fault for fault in faults if fault in possible]):
        return None
    is_recovery = all(point.endswith(IN_RECOVERY) for point in points)
    had = {fault for fault, _ in coverage.met_earlier}
    fault = min(fitting, key=lambda each: (turns[each, is_recovery], each in had, random.random()))
    turns[fault, is_recovery] += 2 if fault in _RESEMBLING else 1
    probes = probe_operations(seen)
    at_probes = sum(n for (f, p), n in met.items() if f == fault and _effect(f, p)[1] in probes)

    def rank(point: str) -> tuple[float, ...]:
        # All probes share one turn, which comes after those of the other points.
        is_probe = _effect(fault, point)[1] in probes
        tries: float = at_probes if is_probe else met[fault, point]
        # A point that has come up only once may belong to the first use of the data directory.
        tries += seen[point] < 2
        # One point stands for all reads of a scan, and each try fails another.
        if fault == READ_ERROR:
            tries /= max(1, seen[point])
        # An error does the most harm in the files that hold the data, and those are written most.
        # Without the discount, each fault would spend its first turn on the log.
        promise = writes[_path(point)] / (1 + of_file[_path(point)]) ** 2
        if fault in CRASHES:
            promise = 0 if point in dull else 2 if follows_metadata(point) else 1
        return tries, is_probe, of_operation[_effect(fault, point)], -promise, random.random()

    chosen = min((point for point in points if fault in faults_at(point)), key=rank)

    unwanted = seen.keys() - points

    def accepts(point: str) -> bool:
        is_alike = _effect(fault, point) == _effect(fault, chosen) and fault in faults_at(point)
        if fault == READ_ERROR:
            return point == chosen
        return is_alike and point not in unwanted and met[fault, point] <= met[fault, chosen]

    return Cell(fault, chosen, accepts)


def _path(point: str) -> str:
    return operations_at(point)[1].partition(" ")[2]


def _effect(fault: str, point: str) -> tuple[str, str, bool]:
    """A crash is characterized by the last operation that happened, and an error by the one that fails."""
    previous, following = operations_at(point)
    return fault, previous if fault in CRASHES else following, point.endswith(IN_RECOVERY)
