"""The load and the recipes of a stack."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import cycle, islice
from typing import Final

from msgspec import UNSET

from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.roles import CLIENTS_ROLE
from gong.harness.faults.fault import Kind, Need, Role
from gong.harness.faults.plan import Aim, Plan, PlannedFault
from gong.harness.planning.draft import Draft
from gong.harness.planning.episodes.plans import (
    MOMENT_S,
    Settings,
    is_basic,
    new_seed,
    seconds_between,
)
from gong.harness.planning.memory import FAULT
from gong.harness.planning.options import PartialOptions
from gong.harness.planning.recipe import Drawn, Recipe
from gong.harness.planning.recipes.races import LOCK_RACES
from gong.harness.planning.recipes.swarms import added, only_required
from gong.harness.planning.situation import Situation
from gong.harness.streams import stream

_RATES: Final = (2.5, 3.5, 5.0)
"""Requests take much of a run's CPU time, and a fault at a call needs only one of them."""
_CLIENTS: Final = (4, 6, 10)
_OUTAGES: Final = 12
"""If one outage in four breaks a worker, so many outages break each of a few in most runs."""
_NAMED_MAX: Final = 6
"""The faults of a stack are short, so a run has time for more of them than one of a cluster."""


def draw_stack_load(draft: Draft) -> PartialOptions:
    """Draw the rate and the clients, which are the same for all recipes of a stack."""
    random = draft.choices.random
    return draft.unless_chosen(rate=random.choice(_RATES), clients=random.choice(_CLIENTS))


def with_load(drawn: Drawn, situation: Situation, *, rate: float, length_s: float) -> Drawn:
    """Give a run another load, unless the test has decided its rate or its length."""
    draft = situation.draft
    is_free = "rate" in draft.chosen and "rate" not in draft.given
    if not is_free or "time_limit_s" in draft.chosen:
        return drawn
    return replace(drawn, rate=rate, time_limit_s=length_s)


def lasting(length_s: float, faults: Sequence[str], situation: Situation) -> Drawn:
    """Return a run with these faults, and with this length unless the test has decided that."""
    has_length = "time_limit_s" in situation.draft.chosen
    return Drawn(drawn_faults=tuple(faults), time_limit_s=None if has_length else length_s)


ALL_FAULTS: Final = Recipe(
    name="all faults",
    faults=lambda situation: None if situation.names_all_faults else [],
    draw=lambda _faults, _situation: Drawn(),
    conflicts=(),
    named=added,
    named_max=_NAMED_MAX,
)
"""For work that is lost or done twice. A stack takes long to start, so a run has every fault."""

NAMED_FAULTS: Final = Recipe(
    name="named faults",
    faults=lambda situation: [] if situation.named else None,
    draw=lambda _, situation: only_required(Drawn(), situation),
    conflicts=(),
    named=lambda situation: situation.named,
    named_max=_NAMED_MAX,
)
"""For the bugs that the user suspects."""


def _outages_of_called_roles(situation: Situation) -> list[str] | None:
    """Return the kill of each called role. If that is left out, return the resets of its links."""
    layout = situation.draft.system.topology.layout(situation.options.replicas)
    called = [role for caller, role in layout.calls if caller != CLIENTS_ROLE]
    outages = []
    for role in dict.fromkeys(called):
        nodes = layout.roles[role]
        kills = situation.in_mix(partial(_kills, nodes))
        outages += kills or situation.in_mix(partial(_disconnects, nodes))
    return outages or None


def _kills(nodes: tuple[int, ...], kind: Kind) -> bool:
    return is_basic(kind) and Need.KILL in kind.needs and kind.among == nodes


def _disconnects(nodes: tuple[int, ...], kind: Kind) -> bool:
    is_aimed = all(source != CLIENTS and target in nodes for source, target in kind.links)
    return tuple(kind.needs) == (Ability.BREAK,) and bool(kind.links) and is_aimed


def _draw_repeated_outage(outages: Sequence[str], situation: Situation) -> Drawn:
    """Take the roles in turn. The run is longer than usual only if its load can be light."""
    outage = situation.choices.pick(REPEATED_OUTAGE.name, outages)
    drawn = Drawn(drawn_faults=(outage,), fault_order="repeated outage", trials=_OUTAGES)
    return with_load(drawn, situation, rate=1.0, length_s=120.0)


def _repeat(kinds: Sequence[str], settings: Settings, registry: Mapping[str, Kind]) -> Plan:
    """Inject one kind again whenever the system has recovered, for up to a client's timeout."""
    (name,), trials = kinds, settings.trials or 1
    # The time before the first outage shows which calls are regular.
    at = turn_s = settings.time_limit_s / (trials + 1)
    random = stream(settings.seed, "plan")
    kind, plan = registry[name], list[PlannedFault]()
    targets: Iterator[Aim] = cycle(kind.among if kind.role is Role.NODE else [None])
    longest_s = min(settings.timeout_s, turn_s)
    for target in islice(targets, trials):
        fault = PlannedFault(
            kind=name,
            start_s=round(at, 3),
            length_s=seconds_between((MOMENT_S, longest_s), random),
            target=target,
            seed=new_seed(random),
            awaits_recovery=True if plan else UNSET,
        )
        plan.append(fault)
        at = fault.end_s + MOMENT_S
    return tuple(plan)


REPEATED_OUTAGE: Final = Recipe(
    name="repeated outage",
    faults=_outages_of_called_roles,
    draw=_draw_repeated_outage,
    schedule=_repeat,
    length_min_s=2 * _OUTAGES,
)
"""For a service that only sometimes survives a reconnection, or leaks something in each.

Its other instances would do its work, and a restart would cure it. This drill therefore takes one role
away again and again, and never restarts the callers, so that their damage adds up.
"""


def _long_outages(situation: Situation) -> list[str] | None:
    """A service may promise to be back before its work expires, but must outlast what it calls."""
    layout = situation.draft.system.topology.layout(situation.options.replicas)
    kills = [kind for kind in situation.allowed if is_basic(kind) and Need.KILL in kind.needs]
    killed = [layout.role_of(kind.among[0]) for kind in kills if kind.among]
    names = [f"kill-for-minutes:{role}" for role in killed if role in layout.dependencies]
    names = [name for name in names if f"-{name}" not in situation.options.nemesis]
    return names if names and situation.allows("kill-for-minutes") else None


LONG_OUTAGE: Final = Recipe(
    name="long outage",
    faults=_long_outages,
    # The load is short, because the outage goes on after it.
    draw=lambda outages, each: lasting(8.0, [each.choices.pick(FAULT, outages)], each),
)
"""For a service that gives up on its database or its queue, and never connects again."""

LOCK_RACES_IN_STACK: Final = replace(
    LOCK_RACES,
    draw=lambda faults, each: with_load(
        Drawn(drawn_faults=tuple(faults)), each, rate=50.0, length_s=4.0
    ),
)
"""For races between the threads of a service. The run has the usual requests within a few seconds."""
