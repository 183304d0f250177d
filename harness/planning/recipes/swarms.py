"""The recipes that divide the time which the fixed shares leave over.

Each injects a few kinds from one group of faults, densely. If the user has named all faults, exactly
one of these recipes suits, and it adds a fitting load.
"""

from collections.abc import Sequence
from typing import Final

from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.planning.memory import DRAWN, Choices, in_rotation
from gong.harness.planning.recipe import Drawn, OfTheRest, Recipe
from gong.harness.planning.recipes.profile import Profile
from gong.harness.planning.recipes.quorums import ThinQuorums
from gong.harness.planning.situation import Situation

_FREQUENT_TURNS: Final = 5
"""How much more often a kind is drawn if it gets several turns in each round of `all`."""


class Elections(Recipe):
    """For bugs in elections, such as a forgotten vote. Few requests are sent, as each repairs logs."""

    name = "elections"
    profile = Profile(rate=(1, 6), length_s=(25, 45), clients_per_node=(12, 24), keys=(1, 2, 3))

    def suits(self, situation: Situation) -> bool:
        """Require a fault that follows the changes of leader."""
        return bool(situation.in_mix(_hits_elections)) or _names_elections(situation)

    def share(self, situation: Situation) -> OfTheRest:
        """Take the largest part, but less if the system may have no elections at all."""
        return OfTheRest(3 if _knows_leader(situation) or not situation.in_mix(_hits_disks) else 1)

    def draw(self, situation: Situation) -> Drawn:
        """Draw one kind, or aim the named kinds at the elections."""
        if situation.options.mixes_faults:
            faults = _a_few(situation.in_mix(_hits_elections), situation.choices, most=1)
        else:
            faults = [kind.name for kind in _aimed_at_elections(situation)]
        return self.profile.draw(faults, situation)


class Storage(Recipe):
    """For bugs in recovery, such as a missing sync. The load makes a store roll its log."""

    name = "storage"
    profile = Profile(rate=(30, 100), length_s=(10, 25))

    def suits(self, situation: Situation) -> bool:
        """Require a fault of disks."""
        return bool(situation.in_mix(_hits_disks)) or _names_disks(situation)

    def share(self, situation: Situation) -> OfTheRest:
        """Take one part. The storage drills test more, but never crash several nodes together."""
        return OfTheRest(1)

    def draw(self, situation: Situation) -> Drawn:
        """Draw one or two faults of disks."""
        faults = _a_few(situation.in_mix(_hits_disks), situation.choices, most=2)
        return self.profile.draw(faults, situation)


class Others(Recipe):
    """For bugs that ordinary kills, pauses and network faults reveal, such as stale reads."""

    name = "others"
    profile = Profile(rate=(10, 40), length_s=(15, 30), adapts_to_transactions=True)

    def suits(self, situation: Situation) -> bool:
        """Also take the runs for which there is no more specific group."""
        if situation.mix:
            return bool(situation.in_mix(_is_ordinary))
        is_drill = ThinQuorums().suits(situation)
        return not (is_drill or _names_elections(situation) or _names_disks(situation))

    def share(self, situation: Situation) -> OfTheRest:
        """Take one part."""
        return OfTheRest(1)

    def draw(self, situation: Situation) -> Drawn:
        """Draw up to four kinds."""
        faults = _a_few(situation.in_mix(_is_ordinary), situation.choices, most=4)
        return self.profile.draw(faults, situation)


class Progress(Recipe):
    """For a node that never catches up. It falls far behind, and there is time to confirm a stall."""

    name = "progress"
    profile = Profile(rate=(40, 80), length_s=(25, 30))

    def suits(self, situation: Situation) -> bool:
        """Require a guarantee of progress, and a majority that can serve without one node."""
        options = situation.options
        if not options.progress_within_s or options.replicas < 3:
            return False
        return bool(situation.in_mix(_hits_one_node))

    def share(self, situation: Situation) -> OfTheRest:
        """Come before the drills if a leader must update the others, because no drill tests progress."""
        return OfTheRest(2.5 if _knows_leader(situation) else 1)

    def draw(self, situation: Situation) -> Drawn:
        """Draw one or two kinds that leave the majority alone."""
        faults = _a_few(situation.in_mix(_hits_one_node), situation.choices, most=2)
        return self.profile.draw(faults, situation)


def _hits_elections(kind: Kind) -> bool:
    return Placement.AT_ROLE_CHANGES in kind.placement


def _hits_disks(kind: Kind) -> bool:
    return Need.DISK in kind.needs


def _is_ordinary(kind: Kind) -> bool:
    return not (_hits_elections(kind) or _hits_disks(kind))


def _hits_one_node(kind: Kind) -> bool:
    return _is_ordinary(kind) and kind.role is Role.NODE and kind.is_confined


def _knows_leader(situation: Situation) -> bool:
    return any(kind.role is Role.LEADER for kind in situation.mix)


def _aimed_at_elections(situation: Situation) -> list[Kind]:
    """Return the variants of the named kinds that follow the changes of leader."""
    named = situation.options.named_faults
    variants = [
        kind
        for kind in situation.registry.values()
        if _hits_elections(kind) and kind.variant_of in named and kind not in situation.named
        # A system that survives `kill` need not survive the kill of a majority.
        if Need.KILL not in kind.needs
    ]
    return situation.available(variants)


def _names_elections(situation: Situation) -> bool:
    """Return whether the user has named all faults, and they can be aimed at elections."""
    if situation.options.mixes_faults or not situation.named:
        return False
    return all(map(_hits_elections, situation.named)) or bool(_aimed_at_elections(situation))


def _names_disks(situation: Situation) -> bool:
    """Return whether the user has named all faults, and they concern disks more than elections."""
    if situation.options.mixes_faults or _names_elections(situation):
        return False
    return any(map(_hits_disks, situation.named))


def _a_few(kinds: Sequence[Kind], choices: Choices, *, most: int) -> list[str]:
    """Draw between half of `most` and `most` kinds, preferably those whose turn has come."""
    if not kinds:
        return []
    random, tries = choices.random, choices.memory.tries(DRAWN)
    frequent = [kind.name for kind in kinds if Placement.EVERY_ROUND in kind.placement]
    turns = {kind.name: _FREQUENT_TURNS if kind.name in frequent else 1 for kind in kinds}
    weights = in_rotation(turns, tries)
    # Sorting by exponential variates is a weighted draw without replacement.
    ranked = sorted(weights, key=lambda name: random.expovariate(weights[name]))
    ranked.sort(key=lambda name: not choices.memory.is_left_over(DRAWN, name))
    if tries:  # a short search must not miss the frequent kinds
        ranked.sort(key=lambda name: name in frequent and name not in tries, reverse=True)
    drawn = ranked[: random.randint((most + 1) // 2, most)]
    choices.note(DRAWN, drawn, *drawn)
    return drawn
