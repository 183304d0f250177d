"""What a recipe is, and what it decides. `gong.harness.planning.recipes` has the recipes."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from gong.harness.faults.selection import SWARM
from gong.harness.planning.draft import Step
from gong.harness.planning.options import FaultOrder, Stage
from gong.harness.planning.situation import Situation


@dataclass(frozen=True, slots=True)
class Fixed:
    """A fraction of a search's CPU time, which does not depend on the other recipes."""

    fraction: float


@dataclass(frozen=True, slots=True)
class OfTheRest:
    """A part of the CPU time that the fixed shares leave over."""

    weight: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Drawn:
    """The fields of `RunOptions` that a recipe has decided. None leaves an option as it is."""

    drawn_faults: tuple[str, ...]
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


class Recipe(ABC):
    """One kind of run of a search. Its docstring names the kind of bug that it is for.

    A recipe chooses faults by their traits and never by their names, so it also draws users' faults.
    Only the recipe of a drill knows its fault.
    """

    name: ClassVar[str]
    """The name under which a search counts and reports the runs."""
    after_runs: ClassVar[int] = 0
    """The recipe waits for so many runs, because cheaper runs find more at first."""

    @abstractmethod
    def suits(self, situation: Situation) -> bool:
        """Return whether the system, the machine and the user's options allow such a run."""

    @abstractmethod
    def share(self, situation: Situation) -> Fixed | OfTheRest:
        """Return how much of a search's CPU time the recipe should get."""

    @abstractmethod
    def draw(self, situation: Situation) -> Drawn:
        """Draw the faults, the load and the settings of one run."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Repertoire:
    """How a search varies the runs of one kind of system."""

    steps: Sequence[Step]
    """They draw the options that do not depend on the recipe."""
    recipes: Sequence[Recipe]
    """In every situation, a recipe that has a part of the rest and does not wait must suit."""
    opening: Sequence[Recipe] = ()
    """The recipes of the first runs of a search, in their order."""
    mix: str = SWARM
    """The mix from which the recipes take their faults."""
