"""Turn the focus that a search gives a storage drill into the faults and points of its next trial."""

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Final

from gong.harness.cluster.disk.tripwire import operations_at
from gong.harness.faults.coverage.crashes import faults_at, probe_operations
from gong.harness.faults.coverage.handover import Focus
from gong.harness.faults.coverage.housekeeping import CRASHES, READ_ERROR, Survey
from gong.harness.faults.drills.work import WRITES

_ERRORS: Final = (READ_ERROR, "disk-sync-error", "disk-write-error")
"""There is one for each kind of file operation. The other faults resemble a failed write."""


@dataclass(slots=True)
class Target:
    """Any of these faults at any of these points hits the target, if it comes during the `work`."""

    name: str
    work: str
    faults: list[str] = field(default_factory=list)
    points: list[str] = field(default_factory=list)


def next_target(
    survey: Survey, faults: Sequence[str], reachable: Collection[str], random: Random
) -> Target | None:
    """Return the open target that the run has hit least, if there is one. Note all in `survey.hits`."""
    if survey.focus is None:
        return None
    open_targets = []
    for target in _targets(survey.focus, survey, faults):
        survey.hits.setdefault(target.name, 0)
        target.points = [point for point in target.points if point in reachable]
        if target.points and target.name not in survey.focus.met:
            open_targets.append(target)
    random.shuffle(open_targets)
    return min(open_targets, key=lambda target: survey.hits[target.name], default=None)


def _targets(focus: Focus, survey: Survey, faults: Sequence[str]) -> list[Target]:
    work = focus.method or WRITES
    points = survey.points[work]
    probes = probe_operations(points)
    occurrences = defaultdict[str, int](int)
    for point, count in points.items():
        occurrences[operations_at(point)[0]] += count

    late = survey.operations(WRITES) - survey.early

    targets: dict[str, Target] = {}
    for point in points:
        previous, _ = operations_at(point)
        # What only the first writes have caused belongs to the first use of the data directory.
        is_first_use = not focus.method and occurrences[previous] < 2 and previous not in late
        if previous in probes or is_first_use:
            continue
        for fault in faults_at(point):
            if fault in faults and (name := _name_of(focus, fault, previous)):
                target = targets.setdefault(name, Target(name, work))
                target.points.append(point)
                if fault not in target.faults:
                    target.faults.append(fault)
    return list(targets.values())


def _name_of(focus: Focus, fault: str, previous: str) -> str | None:
    """Return the target that a fault hits after a file operation, if it hits one."""
    if fault in CRASHES:
        return "crash" if focus.method else previous
    return fault if focus.method and fault in _ERRORS else None
