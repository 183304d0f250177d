"""One thing that a round owes, and what a run must have been seen to do in order to count towards it."""

from dataclasses import dataclass
from enum import Enum, auto
from math import ceil
from typing import Final, NamedTuple, assert_never

from gong.harness.planning.essentials import subject_of
from gong.harness.planning.memory import NAMED, Assignment, by_subject, recipe_of
from gong.harness.run.checks.evidence import operation_check
from gong.harness.run.result import RunResult
from gong.harness.run.rows import Due

WHOLE: Final = ""
"""The only target of an obligation that has no separate ones."""


class Measure(Enum):
    """What an obligation counts."""

    RUNS = auto()
    """Its own runs in which each of its `kinds` took effect."""
    REQUESTS = auto()
    """The successful requests of its own runs."""
    FAULTS = auto()
    """The faults of its `kinds` that took effect in its own runs."""
    POINTS = auto()
    """The hits at each target that its drill has observed."""
    KINDS = auto()
    """The faults of each of its `kinds` that took effect in any run."""
    ESSENTIALS = auto()
    """Any run that has tested the essential for which each of its `kinds` stands."""
    WORKLOAD = auto()
    """The successful requests of any run with its workload."""
    SETTINGS = auto()
    """Any run with each of the settings of its assignment."""
    COMMAND = auto()
    """Any run in which its command of a test template has succeeded."""
    NAMED = auto()
    """The runs that were required to inject its fault."""


OF_KINDS: Final = (Measure.KINDS, Measure.ESSENTIALS)
"""The measures whose targets are the `kinds` of their obligations."""
_OF_OWN_RUNS: Final = (Measure.RUNS, Measure.REQUESTS, Measure.FAULTS, Measure.POINTS)
_UNITS: Final = {
    Measure.RUNS: ("run", 1),
    Measure.REQUESTS: ("request", 800),
    Measure.FAULTS: ("fault", 6),
    Measure.POINTS: ("fault", 1),
    Measure.KINDS: ("kind", 1),
    Measure.ESSENTIALS: ("fault", 1),
    Measure.WORKLOAD: ("request", 1500),
    Measure.SETTINGS: ("value", 1),
    Measure.COMMAND: ("run", 1),
    Measure.NAMED: ("run", 1),
}
"""The noun of each measure, and how much of the amount a run of etcd does. Only estimates use that."""


class Shape(NamedTuple):
    """The size and the workload of a run."""

    nodes: int
    workload: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Obligation:
    """Something that each round must do."""

    name: str
    """It is unique within a round."""
    measure: Measure
    amount: int
    """How much each target needs."""
    assignment: Assignment
    shapes: tuple[Shape, ...]
    """The runs that can meet it, with the most promising first."""
    kinds: tuple[str, ...] = ()
    effects_min: int = 0
    """A run counts only if those kinds have had so many effects in it."""
    faults_min: int = 1
    """It also needs so many effective faults of each of those kinds."""
    carries_workloads: bool = False
    """Whether any workload is as good, so that its runs take the one that is least complete."""
    needs: tuple[str, ...] = ()
    """The faults of threads without which its recipe does not suit."""
    is_long: bool = False
    """Whether its run takes several allowances, so that it must not come early in a short search."""
    cpu_share: float = 0.0
    """Once it is met, it still gets the runs that keep it at this share of the round's CPU time."""

    @property
    def unit(self) -> str:
        """The noun for what is counted."""
        return _UNITS[self.measure][0]

    @property
    def usual_runs(self) -> int:
        """A guess at the number of runs that it needs."""
        return ceil(self.amount / _UNITS[self.measure][1])

    def is_continued_by(self, recipe: str | None) -> bool:
        """Return whether all runs of a recipe work through its points, whatever they are for.

        That holds if it owes all points of its `kinds`, and not just those of one method or size.
        """
        is_whole_drill = self.measure is Measure.POINTS and bool(self.kinds)
        return is_whole_drill and recipe == self.assignment.recipe

    def met_by_any(self, result: RunResult) -> dict[str, int]:
        """Return what a run that was for another obligation has done for each target of this one."""
        if self.measure is Measure.WORKLOAD and result.maintained:
            return {}  # under an adapter's own compactions, etcd refuses most watches
        if self.measure in _OF_OWN_RUNS and not self.is_continued_by(recipe_of(result.choices)):
            return {}
        return self.met_by_own(result)

    def met_by_own(self, result: RunResult) -> dict[str, int]:
        """Return what one of its own runs has done for each target."""
        choices = by_subject(result.choices)
        effective = {kind: _effective(kind, result) for kind in self.kinds}
        match self.measure:
            case Measure.POINTS:
                return dict(result.handover.hits) if result.handover else {}
            case Measure.KINDS:
                return effective
            case Measure.ESSENTIALS:
                return {kind: int(_has_tested(kind, result)) for kind in self.kinds}
            case Measure.SETTINGS:
                had = choices.get("setting", {})
                return {each: int(had.get(each, False)) for each in self.assignment.settings}
            case Measure.RUNS:
                effects = sum(result.effects.get(kind, 0) for kind in self.kinds)
                has_faults = all(each >= self.faults_min for each in effective.values())
                count = int(has_faults and effects >= self.effects_min)
            case Measure.REQUESTS:
                count = result.ok
            case Measure.FAULTS:
                count = sum(effective.values())
            case Measure.WORKLOAD:
                # A run makes no such choice if the test has only one workload.
                has_it = choices.get("workload", {}).get(self.shapes[0].workload, True)
                count = result.ok if has_it else 0
            case Measure.COMMAND:
                check = operation_check(str(self.assignment.command))
                count = int(result.checks.get(check) == "passed")
            case Measure.NAMED:
                count = int(choices.get(NAMED, {}).get(self.kinds[0], False))
            case _:
                assert_never(self.measure)
        return {} if self.lacks_maintenance(result) else {WHOLE: count}

    def lacks_maintenance(self, result: RunResult) -> bool:
        """Return whether the obligation needs maintenance, of which none has succeeded in a run."""
        methods = self.assignment.maintenance
        return bool(methods) and {*result.maintained}.isdisjoint(methods or ())


def _has_tested(kind: str, result: RunResult) -> bool:
    return any(row.is_done and row.key == (Due.ESSENTIAL, subject_of(kind)) for row in result.rows)


def _effective(kind: str, result: RunResult) -> int:
    """Return how many faults of a kind took effect. Only some kinds count their effects."""
    if kind in result.faults_without_effect:
        return 0
    injected = result.faults.get(kind, 0)
    return min(injected, result.effects.get(kind, injected))
