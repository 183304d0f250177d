"""The table of recipes for stacks. Each comment names the bugs that its row is for."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from math import inf
from typing import Final

from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.roles import CLIENTS_ROLE
from gong.harness.faults.choices import ALL
from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.planning.draft import Draft
from gong.harness.planning.episodes import schedules
from gong.harness.planning.groups import is_basic, is_crash, stops_a_node
from gong.harness.planning.memory import FAULT, LENGTHENED
from gong.harness.planning.named_faults import added, only_required
from gong.harness.planning.options import PartialOptions, without
from gong.harness.planning.recipe import TIMING, DrawLoad, Pick, Recipe, Repertoire, only
from gong.harness.planning.situation import Situation

MIDNIGHTS: Final = ("crashes", "no faults", "all faults", "outages")
"""The variants of a run across midnight."""


def _draw_usual_load(draft: Draft) -> PartialOptions:
    """Requests take much of a run's CPU time, and a fault at a call needs only one of them."""
    choice = draft.choices.random.choice
    return draft.unless_chosen(rate=choice((2.5, 3.5, 5.0)), clients=choice((4, 6, 10)))


def _load(*, rate: float, length_s: float) -> DrawLoad:
    """Replace the usual load, unless the test has decided its rate or its length."""

    def draw(_: Sequence[str], situation: Situation) -> PartialOptions:
        draft = situation.draft
        is_free = "rate" in draft.chosen and not draft.given.keys() & {"rate", "time_limit_s"}
        return {"rate": rate, "time_limit_s": length_s} if is_free else {}

    return draw


def _one_in_turn(subject: str) -> Pick:
    return lambda names, run: [run.choices.pick(subject, names, run.assignment.faults)]


def _hits_dependency(kind: Kind, situation: Situation) -> bool:
    layout = situation.layout
    return any(layout.role_of(node) in layout.dependencies for node in kind.among)


def _kills(situation: Situation) -> list[Kind]:
    return [kind for kind in situation.mix if is_basic(kind) and Need.KILL in kind.needs]


def _outages_of_called_roles(situation: Situation) -> list[str] | None:
    """Return the kill of each called role. If that is left out, return the resets of its links."""
    layout, outages = situation.layout, []
    for role in dict.fromkeys(role for caller, role in layout.calls if caller != CLIENTS_ROLE):
        kills = [kind.name for kind in _kills(situation) if kind.among == layout.roles[role]]
        outages += kills or situation.in_mix(partial(_disconnects, layout.roles[role]))
    return outages or None


def _disconnects(nodes: tuple[int, ...], kind: Kind) -> bool:
    is_aimed = all(source != CLIENTS and target in nodes for source, target in kind.links)
    return tuple(kind.needs) == (Ability.BREAK,) and bool(kind.links) and is_aimed


def _long_outages(situation: Situation) -> list[str] | None:
    """A service may promise to be back before its work expires, but must outlast what it calls."""
    kills = [kind for kind in _kills(situation) if _hits_dependency(kind, situation)]
    names = [f"kill-for-minutes:{situation.layout.role_of(kind.among[0])}" for kind in kills]
    names = [name for name in names if f"-{name}" not in situation.options.faults]
    return names if names and situation.allows("kill-for-minutes") else None


def _of_connections(situation: Situation, *, at_calls: bool) -> list[str] | None:
    """Return the faults that ask for runs of their own, and have a link between two roles to hit."""
    return [
        kind.name
        for kind in situation.allowed
        if Placement.OWN_RUNS in kind.placement and (Need.CALLS in kind.needs) == at_calls
        if any(CLIENTS not in link for link in (*kind.links, *kind.possible_links))
    ] or None


def _deploys(situation: Situation) -> list[str] | None:
    """Restart all services, over slow links on which their work takes a while."""
    restarts = [kind for kind in situation.allowed if Need.TERMINATE in kind.needs]
    names = [kind.name for kind in restarts if not _hits_dependency(kind, situation)]
    slow = [kind.name for kind in situation.allowed if Placement.BEFORE_FAILOVER in kind.placement]
    return [*names, *slow] if names else None


def has_midnight_variants(situation: Situation) -> bool:
    """Return whether the options let a run across midnight choose its faults and their times."""
    has_timing = any(getattr(situation.options, name) for name in TIMING)
    is_short = situation.length_max_s < schedules.MIDNIGHT_MIN_S
    return not (situation.names_all_faults or has_timing or is_short)


def _across_midnight(_: Sequence[str], situation: Situation) -> PartialOptions:
    """Take the `MIDNIGHTS` in turn. Each third run is long."""
    if not has_midnight_variants(situation):
        return without(schedules.AT_MIDNIGHT, ["fault_order"])
    drawn = schedules.AT_MIDNIGHT | {"time_limit_s": 55.0, "rate": 2.0}
    assigned, turn = situation.assignment, situation.turn
    if assigned.variant is not None:
        turn = assigned.earlier_rounds * len(MIDNIGHTS) + assigned.variant
    if turn % 3 == 2 and "time_limit_s" not in situation.draft.given:
        # This run is almost idle. It also reaches midnight if the services need over 30 s to start.
        drawn |= {"start_time": "23:58:30", "time_limit_s": 165.0, "rate": 0.5}
    stops = [kind for kind in situation.mix if kind.among and stops_a_node(kind)]
    outages = tuple(kind.name for kind in stops if not _hits_dependency(kind, situation))
    # A run has only one midnight, and a crash of all nodes cannot miss the one with the job.
    crashes = situation.in_mix(lambda kind: is_crash(kind) and kind.role is Role.CLUSTER)
    variants: list[PartialOptions] = [
        {"drawn_faults": tuple(crashes or outages)},
        {"faults": ()},  # faults may keep a job from racing with the requests
        {},
        {"drawn_faults": outages},
    ]
    return drawn | variants[turn % len(variants)]


def _filling(recipe: Recipe) -> Recipe:
    """Give the runs of a recipe more time and more trials if the stack is costly to start."""

    def draw(faults: Sequence[str], situation: Situation) -> PartialOptions:
        drawn = recipe.options | recipe.load(faults, situation)
        options, costs = situation.options, situation.choices.memory.costs
        if situation.length_max_s < inf or not costs.has_costly_start(options.nodes):
            return drawn
        kinds = [situation.registry[name] for name in faults] or situation.mix
        has_restarts = drawn.get("faults") != () and any(Need.KILL in k.needs for k in kinds)
        rate = situation.draft.given.get("rate") or drawn.get("rate") or options.rate or 0
        length_s = costs.filling_s(options.nodes, rate=rate, has_restarts=has_restarts)
        if (factor := length_s / drawn.get("time_limit_s", options.time_limit_s)) <= 1:
            return drawn
        situation.choices.made[LENGTHENED] = True
        if trials := drawn.get("trials"):
            drawn["trials"] = round(factor * trials)
        return drawn | {"time_limit_s": length_s}

    # A longer load would only pile up requests during the one long outage.
    return recipe if recipe.name == "long outage" else replace(recipe, load=draw)


_alone: Final = partial(Recipe, conflicts=("max_unavailable_s",))
"""Among other faults, a later restart would cure a service that hangs or has mixed up its responses,
and a request that gets no response would be excused."""

# fmt: off
_TABLE: Final = (
    # Work that is lost or done twice. A stack takes long to start, so a run has every fault.
    Recipe("all faults", faults=lambda run: None if run.names_all_faults else [],
           conflicts=(), named=added, named_max=6),
    # Bugs that the user suspects. The faults are short, so a run has more than one of a cluster.
    Recipe("named faults", faults=lambda run: [] if run.named else None,
           pick=only_required, conflicts=(), named=lambda run: run.named, named_max=6),
    # A service that survives only most reconnections. The callers never restart, so their damage
    # adds up. If one outage in four breaks a worker, twelve break each of a few in most runs.
    Recipe("repeated outage", faults=_outages_of_called_roles,
           pick=_one_in_turn("repeated outage"), load=_load(rate=1.0, length_s=120.0),
           schedule=schedules.repeated, options={"fault_order": "repeated outage", "trials": 12},
           length_min_s=24),
    # A periodic job that runs twice, overlaps requests, or is interrupted. These runs also test the
    # first start, because the saved set-up is from a later time than theirs.
    Recipe("midnight", faults=only(), load=_across_midnight,
           options={"start_from": "nothing"}, requires=lambda run: run.options.virtual_time,
           conflicts=(), named=lambda run: added(run) if run.names_all_faults else (), named_max=3),
    # A service that gives up on its database. The load is short, as the outage goes on after it.
    Recipe("long outage", faults=_long_outages,
           pick=_one_in_turn(FAULT), options={"time_limit_s": 8.0}),
    # Races between the threads of a service. The run has the usual requests within a few seconds.
    Recipe("lock races", faults=only("stall-locks"),
           load=_load(rate=50.0, length_s=4.0)),
    # A client library that loses its place among the responses, or takes a part for the whole.
    _alone("cut responses", faults=partial(_of_connections, at_calls=True),
           pick=_one_in_turn(FAULT), options={"time_limit_s": 20.0}),
    # A service that waits on a connection with neither a timeout nor keepalives.
    _alone("half-open connections", faults=partial(_of_connections, at_calls=False),
           pick=_one_in_turn(FAULT), options={"time_limit_s": 10.0}),
    # A service that drops or repeats the work in its hands when it is asked to shut down.
    _alone("deploys", faults=_deploys, options={"time_limit_s": 20.0}),
    # Concurrent requests that hang. Only in virtual time does a busy machine delay none of them.
    Recipe("no faults", faults=only(), load=_load(rate=100.0, length_s=3.0),
           options={"faults": ()}, conflicts=(),
           requires=lambda run: run.options.virtual_time and run.options.mixes_faults),
)
# fmt: on

FOR_STACKS: Final = Repertoire(
    steps=(_draw_usual_load,), table=[*map(_filling, _TABLE)], round="stacks", mix=ALL
)
