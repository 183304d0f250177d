"""The recipes for clients that are slow in the middle of their operations."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from msgspec import UNSET

from gong.harness.faults.fault import Kind, Placement, Role
from gong.harness.faults.plan import Aim, PlannedFault
from gong.harness.planning.episodes.plans import (
    FAILOVER_S,
    MOMENT_S,
    Settings,
    new_seed,
    schedule_of,
    seconds_between,
    shuffled,
)
from gong.harness.planning.recipe import Drawn, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.recipes.races import FOR_STALLS
from gong.harness.planning.situation import Situation
from gong.harness.streams import stream

_LEAD_S: Final = (0.2, 1.5)
"""How long a client is paused before another fault begins."""
_LAG_S: Final = (0.5, 3.0)
_FOR_PAUSES: Final = Profile(
    rate=(20, 40),
    length_s=(25, 30),
    clients_per_node=(4, 8),
    keys=(4, 10),
    maintenance=share_of_methods(1.0),
    maintenance_interval_s=1.0,
    is_length_fixed=True,
)
"""The pauses make transactions overlap even at a low rate."""


def _with_several_calls(name: str, situation: Situation) -> list[str] | None:
    """An embedded store has no driver, and only its transactions consist of several calls."""
    declared = situation.draft.declared
    has_single_calls = declared and declared.is_embedded and not situation.has_transactions
    return [name] if situation.allows(name) and not has_single_calls else None


SLOW_CLIENTS: Final = Recipe(
    name="slow clients",
    faults=partial(_with_several_calls, "stall-clients"),
    draw=replace(FOR_STALLS, length_s=(6, 6)).draw,
)
"""For races in a driver or its cache, and between the statements of different transactions."""


def _draw_pauses(pauses: Sequence[str], situation: Situation) -> Drawn:
    """Inject the crash points and one kind of outage during the pauses."""
    faults = [*pauses, "crash-points"] if situation.allows("crash-points") else [*pauses]
    if outages := situation.in_mix(lambda k: k.is_confined and k.role in {Role.NODE, Role.LEADER}):
        faults.append(situation.choices.random.choice(outages))
    return _FOR_PAUSES.draw(faults, situation)


def _within_background(kinds: Sequence[Kind], settings: Settings) -> Iterator[list[PlannedFault]]:
    """Each round also has the background alone, for so long that clients time out."""
    random, at = stream(settings.seed, "plan"), FAILOVER_S
    background = next(kind for kind in kinds if kind.role is Role.BACKGROUND)
    others = [kind for kind in kinds if kind is not background]
    frequent = [kind for kind in others if Placement.EVERY_ROUND in kind.placement]
    for kind in shuffled([None, *others, *frequent * 2], random):
        within, end_s = [], at + min(settings.timeout_s + FAILOVER_S, settings.time_limit_s / 4)
        if kind is not None:
            aims: dict[Role, Aim] = {
                Role.LEADER: "leader",
                Role.NODE: random.randint(1, settings.nodes),
            }
            fault = PlannedFault(
                kind=kind.name,
                start_s=at + seconds_between(_LEAD_S, random),
                length_s=MOMENT_S if kind.is_momentary else seconds_between(_LAG_S, random),
                target=aims.get(kind.role),
                seed=new_seed(random),
                wait_s=FAILOVER_S if kind.chooses_moment else UNSET,
            )
            within, end_s = [fault], fault.end_s + seconds_between(_LAG_S, random)
        around = PlannedFault(
            kind=background.name, start_s=at, length_s=end_s - at, seed=new_seed(random)
        )
        yield [around, *within]
        at = end_s + MOMENT_S


PAUSED_CLIENTS: Final = Recipe(
    name="paused clients",
    faults=partial(_with_several_calls, "pause-client"),
    draw=_draw_pauses,
    schedule=schedule_of(_within_background),
    length_min_s=10,
)
"""For a transaction or a session that stays open during maintenance, a crash or a failover."""
