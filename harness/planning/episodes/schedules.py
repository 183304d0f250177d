"""The orders of faults that a recipe can choose instead of the usual turns."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import count, cycle, islice
from typing import Final

from msgspec import structs

from gong.harness.faults.fault import Kind, Placement, Role
from gong.harness.faults.plan import Aim, Plan, PlannedFault
from gong.harness.planning.episodes.plans import (
    FAILOVER_S,
    MOMENT_S,
    Settings,
    planned,
    schedule_of,
    seconds_between,
    shuffled,
)
from gong.harness.planning.episodes.replicas import make_plan
from gong.harness.planning.options import PartialOptions
from gong.harness.streams import stream

AT_MIDNIGHT: Final = PartialOptions(fault_order="full minutes", start_time="23:59:30")
"""Midnight is a full minute, hour and day at once. Such a run also starts between now and the start of an
ordinary run, so a certificate that is valid at both times is valid for it. No other full hour ensures that."""
MIDNIGHT_MIN_S: Final = 40.0
"""A shorter run would end before the faults at midnight."""
_LEAD_S: Final = (0.2, 1.5)
"""How long a background fault is in place before another fault begins."""
_LAG_S: Final = (0.5, 3.0)
_CATCH_UP_S: Final = (0.1, 1.5)
"""The time between the return of a node and the election, which may interrupt its catching up."""
_TERM_S: Final = 2.5 * FAILOVER_S
"""The time in which the node that has caught up is elected, and then serves."""


def in_their_order(names: Sequence[str], settings: Settings, kinds: Mapping[str, Kind]) -> Plan:
    """Inject each kind once before any is repeated."""
    return make_plan(names, replace(settings, named=tuple(names)), kinds)


def alternating(names: Sequence[str], settings: Settings, kinds: Mapping[str, Kind]) -> Plan:
    """If the run has trials, inject the kinds one at a time and in the same order, once in each."""
    if not settings.trials:
        return make_plan(names, settings, kinds)
    plan = make_plan(names, replace(settings, shuffles=False, overlaps=False), kinds)
    return plan[: len(names) * settings.trials]


def first_before_each(names: Sequence[str], settings: Settings, kinds: Mapping[str, Kind]) -> Plan:
    """Have the first kind in place whenever another begins."""
    return make_plan(names, replace(settings, preceding=names[0]), kinds)


def repeated(names: Sequence[str], settings: Settings, kinds: Mapping[str, Kind]) -> Plan:
    """Inject one kind again whenever the system has recovered, for up to a client's timeout."""
    kind, trials, random = kinds[names[0]], settings.trials or 1, stream(settings.seed, "plan")
    # The time before the first outage shows which calls are regular.
    at = settings.time_limit_s / (trials + 1)
    targets: Iterator[Aim] = cycle(kind.among if kind.role is Role.NODE else [None])
    lengths_s, plan = (MOMENT_S, min(settings.timeout_s, at)), list[PlannedFault]()
    for aim in islice(targets, trials):
        fault = planned(kind.name, round(at, 3), seconds_between(lengths_s, random), random, aim)
        plan.append(structs.replace(fault, awaits_recovery=True) if plan else fault)
        at = fault.end_s + MOMENT_S
    return tuple(plan)


@schedule_of
def within_background(kinds: Sequence[Kind], settings: Settings) -> Iterator[list[PlannedFault]]:
    """Wrap each fault in a background fault. Each round also has that alone, until clients time out."""
    random, at = stream(settings.seed, "plan"), FAILOVER_S
    background = next(kind for kind in kinds if kind.role is Role.BACKGROUND)
    others = [kind for kind in kinds if kind is not background]
    frequent = [kind for kind in others if Placement.EVERY_ROUND in kind.placement]
    for kind in shuffled([None, *others, *frequent * 2], random):
        within, end_s = [], at + min(settings.timeout_s + FAILOVER_S, settings.time_limit_s / 4)
        if kind is not None:
            node, start_s = random.randint(1, settings.nodes), at + seconds_between(_LEAD_S, random)
            aims: dict[Role, Aim] = {Role.LEADER: "leader", Role.NODE: node}
            length_s = MOMENT_S if kind.is_momentary else seconds_between(_LAG_S, random)
            fault = planned(kind.name, start_s, length_s, random, aims.get(kind.role))
            within = [structs.replace(fault, wait_s=FAILOVER_S) if kind.chooses_moment else fault]
            end_s = fault.end_s + seconds_between(_LAG_S, random)
        yield [planned(background.name, at, end_s - at, random), *within]
        at = end_s + MOMENT_S


@schedule_of
def staggered(kinds: Sequence[Kind], settings: Settings) -> Iterator[list[PlannedFault]]:
    """Let two nodes fall behind by different amounts, and make the first to return the leader."""
    random, at, favoured = stream(settings.seed, "plan"), FAILOVER_S, None
    outages = [kind.name for kind in kinds if kind.role is Role.NODE]
    elections = shuffled([kind for kind in kinds if kind.role is not Role.NODE], random)
    for number in count():
        # The node that was favoured last probably leads.
        followers = [node for node in range(1, settings.nodes + 1) if node != favoured]
        first, second = random.sample(followers, 2)
        starts = {first: at, second: at + seconds_between(_LAG_S, random)}
        favoured, other = (second, first) if number % 3 == 2 else (first, second)
        returns = starts[second] + seconds_between(_LAG_S, random)
        elected = returns + seconds_between(_CATCH_UP_S, random)
        # The other node returns during the election or after it, so the new leader must update it.
        ends = {favoured: returns, other: elected + random.choice((MOMENT_S, FAILOVER_S))}
        absences = [
            planned(random.choice(outages), start_s, ends[node] - start_s, random, node)
            for node, start_s in starts.items()
        ]
        kind = next(elections)
        aim: Aim = "leader" if kind.role is Role.LEADER else favoured
        election = planned(kind.name, elected, _TERM_S, random, aim)
        yield [*absences, structs.replace(election, awaits_failover=number == 0)]
        at = election.end_s + MOMENT_S
