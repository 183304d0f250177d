"""Spread the faults that the user has named over the runs of a search, and require each of the search.

A run must inject the named faults that it is given, or it is undecided. A search has therefore tested
a named fault once a run that had it has passed.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from gong.harness.faults.fault import Kind, Placement
from gong.harness.planning.memory import NAMED, by_subject
from gong.harness.planning.options import RunOptions
from gong.harness.planning.situation import Situation


def needs_own_run(kind: Kind) -> bool:
    """Return whether a fault takes over the clients or outlasts the load, so that no other fits in."""
    return not {Placement.DRILL, Placement.LAST}.isdisjoint(kind.placement)


def added(situation: Situation) -> list[Kind]:
    """Return the named faults that can share a run with others."""
    return [kind for kind in situation.named if not needs_own_run(kind)]


def only_required(_: Sequence[str], situation: Situation) -> list[str]:
    """Pick the run's named faults, which keeps the rest of the mix out of it."""
    return [] if situation.names_all_faults else [kind.name for kind in situation.required]


def take_in_turn(kinds: Sequence[Kind], most: int, situation: Situation) -> Sequence[Kind]:
    """Return the named faults of one run, in the order of their turns, and note them."""
    if not situation.spreads_named:
        return kinds
    choices = situation.choices
    tries, ranked = choices.memory.tries(NAMED), list(kinds)
    # The runs should not always combine the same ones, or begin with the same one.
    if len(ranked) > most or tries:
        choices.random.shuffle(ranked)
    ranked.sort(key=lambda kind: (kind.name not in situation.assignment.faults, tries[kind.name]))
    if ranked and needs_own_run(ranked[0]):
        taken = ranked[:1]
    else:
        # A fault that follows the elections goes on for long, so a run has only one, as its last.
        long = [kind for kind in ranked if Placement.AT_ROLE_CHANGES in kind.placement]
        taken = [kind for kind in ranked if not needs_own_run(kind) and kind not in long[1:]][:most]
        taken.sort(key=lambda kind: kind in long)
    choices.note(NAMED, situation.options.named_faults, *(kind.name for kind in taken))
    return taken


def nemesis_with(required: Sequence[Kind], options: RunOptions) -> tuple[str, ...]:
    """Return the value of `--faults` that names only these of its faults."""
    names = tuple(kind.name for kind in required)
    if names == options.named_faults:
        return options.faults
    if options.mixes_faults:
        return (*(name for name in options.faults if name not in options.named_faults), *names)
    return (*names, *(e for e in options.exclusions if any(k.without(e[1:]) for k in required)))


@dataclass(slots=True)
class NamedFaults:
    """Which of its named faults a search has given to a run."""

    had_run: dict[str, bool] = field(default_factory=dict)
    """For each fault, whether a run with it has finished."""
    _lost_runs: int = 0
    """The runs that have ended without a record of their choices."""

    def add(self, choices: Mapping[str, bool]) -> None:
        """Count a run that has drawn its own options."""
        self._lost_runs += not choices
        for name, is_taken in by_subject(choices).get(NAMED, {}).items():
            self.had_run[name] = is_taken or self.had_run.get(name, False)

    @property
    def had_their_runs(self) -> bool:
        """Whether the search may end. It does not wait for a fault whose run may have been lost."""
        return sum(not had for had in self.had_run.values()) <= self._lost_runs
