"""The recipes that inject a few kinds from one group of faults, densely.

A fault that the user has added to `all` joins their runs, and also gets runs of its own.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.planning.memory import DRAWN, Choices, in_rotation
from gong.harness.planning.named_faults import needs_own_run
from gong.harness.planning.recipe import Drawn, Faults, Recipe
from gong.harness.planning.recipes.catching_up import CATCHING_UP
from gong.harness.planning.recipes.profile import Profile
from gong.harness.planning.recipes.quorums import THIN_QUORUMS
from gong.harness.planning.recipes.storage_drills import HOUSEKEEPING, SOLE_WITNESS
from gong.harness.planning.situation import Situation

_FREQUENT_TURNS: Final = 5
"""How much more often a kind is drawn if it gets several turns in each round of `all`."""
_FEW_REQUESTS: Final = Profile(
    rate=(1, 6), length_s=(25, 45), clients_per_node=(12, 24), keys=(1, 2, 3)
)
_MANY_REQUESTS: Final = Profile(rate=(30, 100), length_s=(10, 25))
_USUAL: Final = Profile(rate=(10, 40), length_s=(15, 30), adapts_to_transactions=True)


def _hits_elections(kind: Kind) -> bool:
    return Placement.AT_ROLE_CHANGES in kind.placement


def _hits_disks(kind: Kind) -> bool:
    return Need.DISK in kind.needs


def _is_ordinary(kind: Kind) -> bool:
    return not (_hits_elections(kind) or _hits_disks(kind))


def _group(belongs: Callable[[Kind], bool]) -> Faults:
    return lambda situation: situation.in_mix(belongs) or None


def _ordinary_or_none(situation: Situation) -> list[str] | None:
    """Also take the runs of a test that has no faults."""
    if not (situation.mix or situation.names_all_faults):
        return []
    return situation.in_mix(_is_ordinary) or None


def _of_one_node(situation: Situation) -> list[str] | None:
    """Require a guarantee of progress, and a majority that can serve without one node."""
    if not situation.options.progress_within_s or situation.options.replicas < 3:
        return None
    kinds = situation.in_mix(lambda k: _is_ordinary(k) and k.role is Role.NODE and k.is_confined)
    return kinds or None


def added(situation: Situation) -> list[Kind]:
    """Return the named faults that can share a run with others."""
    return [kind for kind in situation.named if not needs_own_run(kind)]


def _swarm(name: str, faults: Faults, profile: Profile, *, most: int) -> Recipe:
    def draw(kinds: Sequence[str], situation: Situation) -> Drawn:
        drawn = _a_few([situation.registry[each] for each in kinds], situation.choices, most=most)
        return profile.draw(drawn, situation)

    return Recipe(name=name, faults=faults, draw=draw, conflicts=(), named=added)


ELECTIONS: Final = _swarm("elections", _group(_hits_elections), _FEW_REQUESTS, most=1)
"""For bugs in elections, such as a forgotten vote. Few requests are sent, as each repairs logs."""
DISK_FAULTS: Final = _swarm("disk faults", _group(_hits_disks), _MANY_REQUESTS, most=2)
"""For bugs in recovery, such as a missing sync. The load makes a store roll its log."""
MIXED_FAULTS: Final = _swarm("mixed faults", _ordinary_or_none, _USUAL, most=4)
"""For bugs that ordinary kills, pauses and network faults reveal together, such as stale reads."""
PROGRESS: Final = _swarm(
    "progress", _of_one_node, Profile(rate=(40, 80), length_s=(25, 30)), most=2
)
"""For a node that never catches up. It falls far behind, and there is time to confirm a stall."""


def _without_recipe(situation: Situation) -> Sequence[Kind]:
    """Return the named faults, except for the drills that have recipes of their own."""
    drills = (THIN_QUORUMS, CATCHING_UP, SOLE_WITNESS, HOUSEKEEPING)
    taken = [kind for each in drills if each.suits(situation) for kind in each.named(situation)]
    if not situation.spreads_named and len(situation.named) > 1:
        return situation.named
    return [kind for kind in situation.named if kind not in taken]


def _draw_named(_: Sequence[str], situation: Situation) -> Drawn:
    """Fit the load to the named faults. If the test has no others, also aim them at elections."""
    named = situation.required
    aimed = _aimed_at_elections(situation) if situation.names_all_faults else []
    if aimed or all(map(_hits_elections, named)):
        profile = _FEW_REQUESTS
    else:
        profile = _MANY_REQUESTS if any(map(_hits_disks, named)) else _USUAL
    return only_required(profile.draw([kind.name for kind in aimed], situation), situation)


def only_required(drawn: Drawn, situation: Situation) -> Drawn:
    """Keep the rest of the mix out of a run, so that it has only its named faults."""
    if situation.names_all_faults:
        return drawn
    return replace(drawn, drawn_faults=tuple(kind.name for kind in situation.required))


NAMED_FAULTS: Final = Recipe(
    name="named faults",
    faults=lambda situation: [] if _without_recipe(situation) else None,
    draw=_draw_named,
    conflicts=(),
    named=_without_recipe,
    named_max=3,
)
"""For the bugs that the user suspects. A run has time for about three faults and their failovers."""


def _aimed_at_elections(situation: Situation) -> list[Kind]:
    """Return the variants of the run's named kinds that follow the changes of leader."""
    named = [kind.name for kind in situation.required]
    variants = [
        kind
        for kind in situation.registry.values()
        if _hits_elections(kind) and kind.variant_of in named and kind not in situation.named
        # A system that survives `kill` need not survive the kill of a majority.
        if Need.KILL not in kind.needs
    ]
    return situation.available(variants)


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
