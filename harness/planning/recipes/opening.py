"""The recipes with which a search begins. Their runs are short, and show what the system costs."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from gong.harness.faults.fault import Kind, Need, Placement
from gong.harness.faults.plan import Plan
from gong.harness.planning.episodes.plans import FAILOVER_S, LONG, Settings, is_basic
from gong.harness.planning.episodes.replicas import make_plan
from gong.harness.planning.memory import DRAWN, FAULT
from gong.harness.planning.recipe import TIMING, Drawn, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.situation import Situation

_MOST_IMPORTANT: Final = (
    *("kill-leader", "partition-leader", "pause-leader", "kill-all", "membership"),
    *("kill", "partition-one", "pause", "power-cut-all", "power-cut", "crash-points"),
)
_FIRST: Final = f"first {DRAWN}"
"""The kinds that were first in a run of `UNTRIED_FAULTS`, and so have had their chance."""
_UNTRIED_MAX: Final = 8
_LIGHT: Final = Profile(
    rate=(20, 30),
    length_s=(10, 10),
    clients_per_node=(4,),
    keys=(2, 3),
    adapts_to_transactions=True,
    has_main_workload=True,
    maintenance=share_of_methods(0.0),
)
_RACING: Final = Profile(
    rate=(200, 200),
    length_s=(1, 1),
    clients_per_node=(8,),
    keys=(2, 3),
    writes_per_key=(2,),
    has_main_workload=True,
    maintenance=share_of_methods(0.0),
)


def importance(name: str) -> int:
    """Return the rank of a kind of fault in a short search. The most important kind has 0."""
    return _MOST_IMPORTANT.index(name) if name in _MOST_IMPORTANT else len(_MOST_IMPORTANT)


def _kill_and_partition(situation: Situation) -> list[str] | None:
    """Return a kill and a partition, which hit the leader if they can."""
    names = [name for name in ("kill-leader", "partition-leader") if situation.allows(name)]
    names += situation.in_mix(is_basic)
    if situation.options.replicas == 1 and situation.allows("power-cut"):
        names.append("power-cut")  # no other node has the writes that it has not synced
    by_need: dict[object, str] = {}
    for name in names:
        by_need.setdefault(situation.registry[name].needs[-1], name)
    return list(by_need.values()) or None


def _draw_kills_and_partitions(faults: Sequence[str], situation: Situation) -> Drawn:
    has_failovers = situation.options.replicas > 1
    return (_LIGHT if has_failovers else replace(_LIGHT, length_s=(6, 6))).draw(faults, situation)


KILLS_AND_PARTITIONS: Final = Recipe(
    name="kills and partitions",
    faults=_kill_and_partition,
    draw=_draw_kills_and_partitions,
    conflicts=(),
)
"""For bugs that any kill or partition reveals, such as a stale read or a missing sync."""


def stalls_if_allowed(situation: Situation) -> list[str] | None:
    """Return the faults of a recipe for races. Stalls make the requests overlap within the server."""
    if situation.names_all_faults:
        return None
    return ["stall-threads"] if situation.allows("stall-threads") else []


def _draw_racing_writes(faults: Sequence[str], situation: Situation) -> Drawn:
    return replace(_RACING.draw(faults, situation), nemesis=None if faults else ())


RACING_WRITES: Final = Recipe(
    name="racing writes",
    faults=stalls_if_allowed,
    draw=_draw_racing_writes,
    conflicts=(*TIMING, "rate"),
)
"""For a race that shows at once. Many clients write the same new keys for a second."""


def is_plain(kind: Kind) -> bool:
    """Return whether a fault can share a run with many others. One that follows elections cannot."""
    return Placement.AT_ROLE_CHANGES not in kind.placement


def _untried(situation: Situation) -> list[str] | None:
    """Return the next plain kinds. Those of disks get their own run, which needs gong's file system."""
    memory = situation.choices.memory
    if memory.number is None:
        return None
    had = memory.tries(FAULT) + memory.tries(_FIRST)
    names = sorted((name for name in situation.in_mix(is_plain) if not had[name]), key=importance)
    names.sort(key=lambda name: not memory.is_left_over(FAULT, name))
    of_disks = [name for name in names if Need.DISK in situation.registry[name].needs]
    if names[:1] != of_disks[:1]:
        return [name for name in names if name not in of_disks][:_UNTRIED_MAX]
    return of_disks[:_UNTRIED_MAX] or None


def _draw_untried(faults: Sequence[str], situation: Situation) -> Drawn:
    situation.choices.note(_FIRST, faults[:1], *faults)
    length_s = FAILOVER_S + LONG[1] * FAILOVER_S * max(2, len(faults))
    return replace(_LIGHT, rate=(10, 20), length_s=(length_s, length_s)).draw(faults, situation)


def _in_their_order(kinds: Sequence[str], settings: Settings, registry: Mapping[str, Kind]) -> Plan:
    return make_plan(kinds, replace(settings, named=tuple(kinds)), registry)


UNTRIED_FAULTS: Final = Recipe(
    name="untried faults",
    faults=_untried,
    draw=_draw_untried,
    schedule=_in_their_order,
    conflicts=(),
)
"""For a bug that one kind of fault reveals at once. The recipe retires when it has tried each kind."""
