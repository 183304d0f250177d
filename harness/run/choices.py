"""What the runs of a search can differ in, and which of those choices earlier runs have tried."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Final, TypeVar

from gong.harness.adapters.settings import Configurable
from gong.harness.cluster.interface import System
from gong.harness.errors import InputError
from gong.harness.workloads.catalogue import WORKLOADS

_Value = TypeVar("_Value")

FAULT: Final = "fault"
FOCUS: Final = "focus"
DRAWN: Final = "drawn"
"""The kinds of fault that a run has drawn. One that never finds its moment has still had its turn."""
_USED_LINKS: Final = "links between nodes: used"
_IDLE_LINKS: Final = "links between nodes: idle"
_FATIGUE: Final = 1 / 30
"""The factor by which a value becomes less likely for each round that it is ahead. A strict rotation
would give the same value to all runs that start at the same time."""
_ROUNDS_MAX: Final = 10
_REDEFINING: Final = frozenset({"client", "command", "connect", "recommended"})
"""A subclass that overrides one of these may not support what its base class has declared."""


@dataclass(frozen=True, slots=True)
class Declared:
    """What an adapter allows a search to vary."""

    workloads: Sequence[str] = ()
    settings: Mapping[str, Sequence[object]] = field(default_factory=dict)
    maintenance: Sequence[str] = ()


def declared_by(adapter: System) -> Declared:
    """Return the adapter's declarations, without the settings that it fixes. Raises InputError."""

    def applies(name: str) -> bool:
        spaces = map(vars, type(adapter).__mro__)
        return name in next(each for each in spaces if each.keys() & {name, *_REDEFINING})

    workloads = adapter.varied_workloads if applies("varied_workloads") else ()
    settings = adapter.varied_settings if applies("varied_settings") else {}
    maintenance = adapter.varied_maintenance if applies("varied_maintenance") else ()
    fixed = adapter.settings if isinstance(adapter, Configurable) else None
    if not all(name in WORKLOADS for name in workloads):
        problem = f"`varied_workloads` is {workloads!r}; expected a list of gong's workloads"
    elif not all(callable(getattr(adapter, str(name), None)) for name in maintenance):
        problem = f"`varied_maintenance` is {maintenance!r}; expected a list of its methods' names"
    elif not all(isinstance(each, tuple | list) and each for each in settings.values()):
        problem = f"`varied_settings` is {settings!r}; expected a list of values for each name"
    elif settings and fixed is None:
        problem = "`varied_settings` cannot be used, because the adapter takes no settings; "
        problem += "derive it from `Configurable`, and give it `settings = {}`"
    else:
        free = {name: each for name, each in settings.items() if name not in (fixed or ())}
        return Declared(workloads, free, maintenance)
    raise InputError(f"--system: the adapter's {problem}")


def tries_of(subject: str, already_tried: Iterable[str]) -> Counter[str]:
    """Count the earlier runs with each value of a subject, such as `fault` or `workload`."""
    pairs = (name.partition(": ") for name in already_tried)
    return Counter(value for each, _, value in pairs if each == subject)


@dataclass(slots=True)
class Choices:
    """The choices of one run."""

    random: Random
    already_tried: Sequence[str]
    made: dict[str, bool] = field(default_factory=dict)
    """Each possible choice, as `SUBJECT: VALUE`, with whether this run has made it."""

    def note(self, subject: str, possible: Iterable[object], *chosen: object) -> None:
        """Record the possible values of a subject, and the chosen ones."""
        self.made |= {f"{subject}: {value}": value in chosen for value in possible}

    def pick(self, subject: str, values: Sequence[_Value]) -> _Value:
        """Choose a value that no run has tried, or else one whose turn has come."""
        tries = tries_of(subject, self.already_tried)
        values_left = [each for each in values if not tries[str(each)]] or values
        weights = self.in_rotation(subject, Counter(map(str, values_left)))
        (name,) = self.random.choices([*weights], [*weights.values()])
        chosen = next(each for each in values if str(each) == name)
        self.note(subject, values, chosen)
        return chosen

    def in_rotation(self, subject: str, weights: Mapping[str, float]) -> dict[str, float]:
        """Lower the weights of the values that have had more than their shares of the runs."""
        tries = tries_of(subject, self.already_tried)
        rounds = {value: tries[value] / weight for value, weight in weights.items()}
        least = min(rounds.values())
        return {
            value: weight * _FATIGUE ** min(rounds[value] - least, _ROUNDS_MAX)
            for value, weight in weights.items()
        }

    def some(self, subject: str, groups: Iterable[Sequence[str]], share: float) -> list[str]:
        """Choose one value from each of about this share of the groups."""
        chosen = []
        for values in groups:
            self.note(subject, values)
            if self.random.random() < share:
                chosen.append(self.pick(subject, values))
        return chosen


def with_injected(
    made: Mapping[str, bool], faults: Iterable[str], *, nodes_talk: bool | None = None
) -> dict[str, bool]:
    """Add the kinds of fault that a varied run has injected, and what its partitions have shown."""
    names = [f"{FAULT}: {name}" for name in faults]
    if nodes_talk is not None:
        names.append(_USED_LINKS if nodes_talk else _IDLE_LINKS)
    return {**made, **dict.fromkeys(names, True)} if made else {}


def has_idle_links(already_tried: Sequence[str]) -> bool:
    """Return whether several runs have had partitions between nodes, and none has met traffic."""
    return already_tried.count(_IDLE_LINKS) > 1 and _USED_LINKS not in already_tried


def untried_note(made: Mapping[str, bool]) -> str | None:
    """Name the choices that no run of a search has made."""
    values: dict[str, list[str]] = {}
    for subject, _, value in (name.partition(": ") for name in made if not made[name]):
        values.setdefault(subject, []).append(value)
    lines = [f"{subject}: {', '.join(each)}" for subject, each in values.items()]
    return "\n    ".join(("The search has not yet tried:", *lines)) if lines else None
