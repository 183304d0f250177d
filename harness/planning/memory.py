"""What the earlier runs of a search have tried, and the choices that a run makes in view of that.

Options and results store a choice as the string `SUBJECT: VALUE`. Only this module builds and parses
these strings.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Final, NamedTuple

from gong.harness.faults.coverage.handover import Focus, Handover
from gong.harness.planning.costs import Costs

FAULT: Final = "fault"
"""The subject for the kinds of fault that a run has injected."""
DRAWN: Final = "drawn"
"""The kinds of fault that a run has drawn. One that never finds its moment has still had its turn."""
NAMED: Final = "named fault"
"""The faults that the user has named, and that a search spreads over its runs."""
RECIPE: Final = "focus"
"""The subject for recipes, under the name that stored runs and the JSON output have for it."""
LENGTHENED: Final = "length: extended for a costly start"
"""The choice of a run that is longer than its recipe asks for."""
_LINKS: Final = "links between nodes"
_FATIGUE: Final = 1 / 30
"""The factor by which a value becomes less likely for each round that it is ahead. A strict rotation
would give the same value to all runs that start at the same time."""
_ROUNDS_MAX: Final = 10
"""A value that is further ahead loses no more weight, so that no weight underflows to zero."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Assignment:
    """What a search needs from one run. The run draws whatever is left open."""

    recipe: str | None = None
    nodes: int | None = None
    workload: str | None = None
    maintenance: tuple[str, ...] | None = None
    settings: tuple[str, ...] = ()
    """The labels of declared settings. The run takes the first value of each name."""
    faults: tuple[str, ...] = ()
    """The kinds that the recipe takes first, if it has a choice."""
    excluded: frozenset[str] = frozenset()
    """The kinds that have turned out to be impossible on this machine, or useless."""
    variant: int | None = None
    """Which of its variants the recipe takes, if it has several."""
    earlier_rounds: int = 0
    command: str | None = None
    """A command of a test template that the run must have."""
    focus: Focus | None = None
    has_recommended_faults: bool = False
    stretch: int = 1
    """The run should do the work of this many usual ones, if it can afford that."""
    trials_max: int | None = None
    """More trials of a drill would exceed what is owed."""


class LastDrill(NamedTuple):
    """A finished run of a drill: what it has learned, its choices, and the CPU time for each trial."""

    handover: Handover
    choices: Mapping[str, bool]
    trial_s: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Experience:
    """What a search knows when it starts a run, apart from the choices of the finished runs."""

    assignment: Assignment = field(default_factory=Assignment)
    costs: Costs = field(default_factory=Costs)
    drills: Mapping[str, Mapping[int, LastDrill]] = field(default_factory=dict)
    """The last run of each drill, by its recipe and its number of nodes."""
    earlier_choices: frozenset[str] = frozenset()
    """The choices of the searches that this one continues."""


class Memory:
    """How many of the earlier runs of a search have made each choice."""

    def __init__(
        self, already_tried: Iterable[str] = (), experience: Experience | None = None
    ) -> None:
        known = experience or Experience()
        self.is_search = experience is not None
        self.assignment = known.assignment
        self.costs = known.costs
        self.drills = known.drills
        self._earlier = known.earlier_choices
        self._tries = defaultdict[str, Counter[str]](Counter)
        for choice, runs in Counter(already_tried).items():
            subject, _, value = choice.partition(": ")
            self._tries[subject][value] = runs

    def tries(self, subject: str) -> Counter[str]:
        """Return the number of runs with each value of a subject, such as `fault` or `workload`."""
        return self._tries[subject]

    def is_left_over(self, subject: str, value: str) -> bool:
        """Return whether this search continues others, and neither it nor they have made a choice."""
        is_tried = self.tries(subject)[value] or f"{subject}: {value}" in self._earlier
        return bool(self._earlier) and not is_tried

    def untried(self, subject: str, values: Iterable[str]) -> list[str]:
        """Return the values that earlier searches have left over, or else all that this one lacks."""
        untried = [value for value in values if not self.tries(subject)[value]]
        return [value for value in untried if self.is_left_over(subject, value)] or untried

    @property
    def has_idle_links(self) -> bool:
        """Whether several runs have had partitions between nodes, and none has met traffic."""
        links = self.tries(_LINKS)
        return links["idle"] > 1 and not links["used"]


def in_rotation(weights: Mapping[str, float], turns: Mapping[str, float]) -> dict[str, float]:
    """Lower the weights of the values that have had more than their shares of the turns."""
    rounds = {value: turns[value] / weight for value, weight in weights.items()}
    least = min(rounds.values())
    return {
        value: weight * _FATIGUE ** min(rounds[value] - least, _ROUNDS_MAX)
        for value, weight in weights.items()
    }


@dataclass(slots=True)
class Choices:
    """The choices of one run, and their source of randomness."""

    random: Random
    memory: Memory
    made: dict[str, bool] = field(default_factory=dict)
    """Each possible choice, with whether this run has made it."""

    def note(self, subject: str, possible: Iterable[object], *chosen: object) -> None:
        """Record the possible values of a subject, and the chosen ones."""
        self.made |= {f"{subject}: {value}": value in chosen for value in possible}

    def pick(self, subject: str, values: Sequence[str], assigned: Sequence[str] = ()) -> str:
        """Choose the first assigned value, or one that no run has tried, or one whose turn has come.

        A value that is listed twice gets twice as many turns.
        """
        tries = self.memory.tries(subject)
        untried = self.memory.untried(subject, values)
        owed = [value for value in assigned if value in values]
        weights = in_rotation(Counter(owed[:1] or untried or values), tries)
        (chosen,) = self.random.choices(list(weights), list(weights.values()))
        self.note(subject, values, chosen)
        return chosen

    def some(
        self,
        subject: str,
        groups: Iterable[Sequence[str]],
        share: float,
        assigned: Sequence[str] = (),
    ) -> list[str]:
        """Choose one value from about this share of the groups, and from each with an assigned one."""
        chosen = []
        for values in groups:
            self.note(subject, values)
            if self.random.random() < share or any(value in assigned for value in values):
                chosen.append(self.pick(subject, values, assigned))
        return chosen


def with_injected(
    made: Mapping[str, bool], faults: Iterable[str], *, nodes_talk: bool | None = None
) -> dict[str, bool]:
    """Add the kinds of fault that a varied run has injected, and what its partitions have shown."""
    if not made:
        return {}
    learned = [f"{FAULT}: {name}" for name in faults]
    if nodes_talk is not None:
        learned.append(f"{_LINKS}: {'used' if nodes_talk else 'idle'}")
    return {**made, **dict.fromkeys(learned, True)}


def had_only_idle_links(made: Mapping[str, bool]) -> bool:
    """Return whether there were partitions between nodes, and none has met traffic."""
    return f"{_LINKS}: idle" in made and f"{_LINKS}: used" not in made


def recipe_of(made: Mapping[str, bool]) -> str | None:
    """Return the name of a run's recipe, if it had one."""
    chosen = (choice.partition(": ") for choice, was_made in made.items() if was_made)
    return next((value for subject, _, value in chosen if subject == RECIPE), None)


def shown_choices(made: Mapping[str, bool]) -> dict[str, bool]:
    """Leave out the entries that only keep track of turns and links."""
    internal = DRAWN, _LINKS
    return {name: made[name] for name in made if not name.partition(": ")[0].endswith(internal)}


def by_subject[T](choices: Mapping[str, T]) -> dict[str, dict[str, T]]:
    """Group what is known about each choice by its subject, and then by its value."""
    grouped: dict[str, dict[str, T]] = {}
    for choice, known in choices.items():
        subject, _, value = choice.partition(": ")
        grouped.setdefault(subject, {})[value] = known
    return grouped


def untried_values(made: Mapping[str, bool]) -> dict[str, list[str]]:
    """Return the choices that no run of a search has made, by their subjects."""
    untried = by_subject({name: None for name, was in shown_choices(made).items() if not was})
    return {subject: list(values) for subject, values in untried.items()}


def untried_note(made: Mapping[str, bool]) -> str | None:
    """Name the choices that no run of a search has made."""
    if not (untried := untried_values(made)):
        return None
    lines = [
        f"{'kind of run' if subject == RECIPE else subject}: {', '.join(values)}"
        for subject, values in untried.items()
    ]
    return "\n    ".join(("The search has not yet tried:", *lines))
