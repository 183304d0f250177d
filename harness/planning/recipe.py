"""The form of a recipe, and of a table of them. `gong.harness.planning.recipes` has the tables."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal

from gong.harness.faults.choices import SWARM
from gong.harness.faults.fault import Kind
from gong.harness.planning.draft import Draft, Step
from gong.harness.planning.episodes.plans import Planner
from gong.harness.planning.memory import recipe_of
from gong.harness.planning.options import PartialOptions, RunOptions
from gong.harness.planning.situation import Situation

type Faults = Callable[[Situation], Sequence[str] | None]
type Pick = Callable[[Sequence[str], Situation], Sequence[str]]
type DrawLoad = Callable[[Sequence[str], Situation], PartialOptions]
TIMING: Final = ("fault_interval_s", "max_unavailable_s")
"""The options that leave no room for faults with a timing of their own."""


@dataclass(frozen=True, slots=True, eq=False)
class Recipe:
    """One kind of run of a search, which reports it under its `name`."""

    name: str
    faults: Faults
    """Returns the kinds that a run may inject, or None if the recipe does not suit. It draws nothing."""
    load: DrawLoad = lambda _faults, _situation: {}
    """Draws the options that suit the run's faults, such as its rate and its length."""
    pick: Pick = lambda faults, _: faults
    """Draws the kinds of one run. If there are none, the run injects whatever `faults` says."""
    schedule: Planner | None = None
    """Puts the faults in order. By default, they take turns."""
    options: PartialOptions = field(default_factory=PartialOptions)
    """Further options of each run, unless the user has given them."""
    requires: Callable[[Situation], bool] = lambda _: True
    conflicts: Sequence[str] = TIMING
    length_min_s: float = 0.0
    """Any of the `conflicts` among the options rules the recipe out, and so does a shorter time limit."""
    named: Callable[[Situation], Sequence[Kind]] = lambda _: ()
    named_max: int = 1
    """The named faults that the recipe can inject, and how many of them one run of a search gets."""
    omitted: Callable[[Situation], Mapping[str, str]] = lambda _: {}
    """The faults that the recipe omits although the options allow them, each with the remedy."""

    def suits(self, situation: Situation) -> bool:
        """Return whether the system, the machine and the user's options allow such a run."""
        has_conflict = any(getattr(situation.options, name) for name in self.conflicts)
        if has_conflict or situation.length_max_s < self.length_min_s:
            return False
        return self.requires(situation) and self.faults(situation) is not None


def only(*names: str) -> Faults:
    """Return the `faults` of a recipe that needs all of these kinds."""
    return lambda situation: names if situation.allows(*names) else None


def any_that(belongs: Callable[[Kind], bool]) -> Faults:
    """Return the `faults` of a recipe that needs at least one kind from a group."""
    return lambda situation: situation.in_mix(belongs) or None


@dataclass(frozen=True, slots=True, kw_only=True)
class Repertoire:
    """How a search varies the runs of one kind of system."""

    steps: Sequence[Step]
    """They draw the options that do not depend on the recipe."""
    table: Sequence[Recipe]
    """In every situation, some recipe must suit."""
    round: Literal["servers", "stacks"] = "servers"
    """The list of obligations in `gong.harness.search.rounds` that is written for this table."""
    mix: str = SWARM
    """The mix from which the recipes take their faults."""
    commands: Callable[[Draft], Sequence[str]] = lambda _: ()
    """Returns the commands of test templates among which the steps draw."""

    def schedule_of(self, options: RunOptions) -> Planner | None:
        """Return the schedule of the recipe that has drawn the faults of a run, if it has one."""
        name = recipe_of(dict(options.choices)) if options.drawn_faults else None
        return next((recipe.schedule for recipe in self.table if recipe.name == name), None)
