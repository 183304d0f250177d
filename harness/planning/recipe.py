"""What a recipe is, and what it decides. `gong.harness.planning.recipes` has the recipes."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple, TypeAlias

from gong.harness.faults.fault import Kind
from gong.harness.faults.selection import SWARM
from gong.harness.planning.draft import Step
from gong.harness.planning.episodes.plans import Planner
from gong.harness.planning.memory import recipe_of
from gong.harness.planning.options import FaultOrder, RunOptions, Stage
from gong.harness.planning.situation import Situation

Faults: TypeAlias = Callable[[Situation], Sequence[str] | None]
TIMING: Final = ("nemesis_interval_s", "max_unavailable_s")
"""The options that leave no room for faults with a timing of their own."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Drawn:
    """The fields of `RunOptions` that a recipe has decided. None leaves an option as it is."""

    drawn_faults: tuple[str, ...] = ()
    """If there are none, the run injects whatever `nemesis` says."""
    fault_order: FaultOrder | None = None
    drill_writes: int | None = None
    trials: int | None = None
    replicas: int | None = None
    start_time: str | None = None
    start_from: Stage | None = None
    nemesis: tuple[str, ...] | None = None
    workload: str | None = None
    settings: tuple[str, ...] | None = None
    rate: float | None = None
    time_limit_s: float | None = None
    clients: int | None = None
    keys: int | None = None
    write_once_keys: int | None = None
    writes_per_key: int | None = None
    read_all_share: float | None = None
    maintenance: tuple[str, ...] | None = None
    maintenance_interval_s: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Recipe:
    """One kind of run of a search. Its docstring names the kind of bug that it is for."""

    name: str
    """The name under which a search counts and reports the runs."""
    faults: Faults
    """Returns the kinds from which a run draws, or None if the recipe does not suit. It draws nothing."""
    draw: Callable[[Sequence[str], Situation], Drawn]
    """Draws the faults of one run from those kinds, and its load and its settings."""
    schedule: Planner | None = None
    """Puts the faults in order. By default, they take turns."""
    conflicts: Sequence[str] = TIMING
    """The options that rule the recipe out."""
    length_min_s: float = 0.0
    """A shorter time limit rules it out too."""
    named: Callable[[Situation], Sequence[Kind]] = lambda _: ()
    named_max: int = 1
    """The named faults that the recipe can inject, and how many of them one run of a search gets."""

    def suits(self, situation: Situation) -> bool:
        """Return whether the system, the machine and the user's options allow such a run."""
        if any(getattr(situation.options, name) for name in self.conflicts):
            return False
        is_too_short = situation.length_max_s < self.length_min_s
        return not is_too_short and self.faults(situation) is not None


def only(*names: str) -> Faults:
    """Return the `faults` of a recipe that needs all of these kinds."""
    return lambda situation: names if situation.allows(*names) else None


class Weights(NamedTuple):
    """A recipe's part of the CPU time, for each kind of system. 0 means only a run in the opening."""

    leader: float
    leaderless: float
    single_node: float
    transactions: float

    def of(self, situation: Situation) -> float:
        """Return the weight that applies to a run."""
        if situation.has_transactions:
            return self.transactions
        if situation.options.replicas == 1:
            return self.single_node
        return self.leader if situation.has_leader else self.leaderless


@dataclass(frozen=True, slots=True, kw_only=True)
class Repertoire:
    """How a search varies the runs of one kind of system."""

    steps: Sequence[Step]
    """They draw the options that do not depend on the recipe."""
    table: Mapping[Recipe, Weights]
    """In every situation, some recipe with a weight must suit."""
    opening: Sequence[Recipe] = ()
    """The recipes of the first runs of a search, in their order."""
    opening_with_leader: Sequence[Recipe] = ()
    """The recipes that follow those if the system has a leader."""
    mix: str = SWARM
    """The mix from which the recipes take their faults."""

    def schedule_of(self, options: RunOptions) -> Planner | None:
        """Return the schedule of the recipe that has drawn the faults of a run, if it has one."""
        name = recipe_of(dict(options.choices)) if options.drawn_faults else None
        return next((recipe.schedule for recipe in self.table if recipe.name == name), None)
