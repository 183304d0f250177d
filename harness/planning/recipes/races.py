"""The recipes for races between the threads of one server, and between clients."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from gong.harness.planning.recipe import TIMING, Drawn, Recipe, only
from gong.harness.planning.recipes.opening import stalls_if_allowed
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.situation import Situation

_LIGHT_SHARE: Final = 0.25
_FAULT_FREE_SHARE: Final = 0.25
_HEAVY: Final = Profile(
    rate=(300, 600),
    length_s=(2, 2),
    clients_per_node=(4, 8),
    keys=(2, 3, 3, 5),
    writes_per_key=(2, 2, 2, 4, 1000),
)
_LIGHT: Final = replace(
    _HEAVY,
    rate=(30, 50),
    length_s=(10, 10),
    writes_per_key=(None,),
    maintenance=share_of_methods(0.8),
    has_main_workload=True,
    has_all_settings=True,
)
"""Stalls saturate a server under heavy load, and some maintenance finishes only when it is idle."""
FOR_STALLS: Final = Profile(
    rate=(80, 160),
    length_s=(10, 10),
    clients_per_node=(4, 8, 8),
    keys=(3, 5, 8),
    writes_per_key=(None, None, 4),
    read_all_share=0.6,
)
"""Requests cost CPU time and stalls do not, so the run is long and its rate is moderate.

A race often leaves only a stale entry in a cache, which the next write of its key repairs. Short
transactions seldom read that entry in time, and together with a key that proves it stale.
"""


def _draw_contention(stalls: Sequence[str], situation: Situation) -> Drawn:
    """Draw a heavy load with or without stalls, or a light load with stalls and maintenance."""
    heavy = replace(_HEAVY, length_s=(4, 4)) if situation.has_transactions else _HEAVY
    chance = situation.choices.random.random()
    if not stalls or chance >= 1 - _FAULT_FREE_SHARE:
        return replace(heavy.draw([], situation), nemesis=())
    is_light = situation.maintenance and chance < _LIGHT_SHARE
    return (_LIGHT if is_light else heavy).draw(stalls, situation)


CONTENTION: Final = Recipe(
    name="contention", faults=stalls_if_allowed, draw=_draw_contention, conflicts=(*TIMING, "rate")
)
"""For races between requests, and anomalies of isolation. Many clients use few keys at once."""

LOCK_RACES: Final = Recipe(name="lock races", faults=only("stall-locks"), draw=FOR_STALLS.draw)
"""For races whose window lies between two locks, and so contains no system call."""

STARVATION: Final = Recipe(
    name="starvation",
    faults=only("starve-thread"),
    draw=Profile(rate=(20, 60), length_s=(10, 20), adapts_to_transactions=True).draw,
)
"""For code that presumes that a thread runs in time, such as one that renews a lease."""
