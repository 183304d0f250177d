"""Generate plans whose faults come in a fixed order, which independent faults rarely add up to."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import count, cycle, islice
from random import Random
from typing import Final

from msgspec import UNSET

from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.faults.plan import Aim, Plan, PlannedFault
from gong.harness.planning.episodes.plans import (
    FAILOVER_S,
    MOMENT_S,
    Settings,
    log_uniform,
    plan_of,
    shuffled,
)
from gong.harness.streams import stream

_LAG_S: Final = (0.5, 3.0)
_CATCH_UP_S: Final = (0.1, 1.5)
"""The time between the return of a node and the election, which may interrupt its catching up."""
_TERM_S: Final = 2.5 * FAILOVER_S
"""The time in which the node that has caught up is elected, and then serves."""
_LEAD_S: Final = (0.2, 1.5)
"""How long a background fault is in place before another begins."""


def is_crash(kind: Kind) -> bool:
    """Return whether the fault just kills one node or all nodes, perhaps by cutting their power."""
    is_plain = {*kind.needs} - {Need.DISK} == {Need.KILL} and not kind.chooses_moment
    return is_plain and not kind.is_momentary and kind.role in {Role.NODE, Role.CLUSTER}


def plan_staggered_outages(
    kinds: Sequence[str], settings: Settings, registry: Mapping[str, Kind]
) -> Plan:
    """Let two nodes fall behind by different amounts, and favour the first to return as the leader.

    The kinds with `Role.NODE` are the outages, and the others cause the election.
    """
    known = [registry[name] for name in kinds]
    return plan_of(partial(_staggered_outages, known, settings), kinds, settings, registry)


def _staggered_outages(kinds: Sequence[Kind], settings: Settings) -> Iterator[list[PlannedFault]]:
    random, at = stream(settings.seed, "plan"), FAILOVER_S
    outages = [kind.name for kind in kinds if kind.role is Role.NODE]
    elections = shuffled([kind for kind in kinds if kind.role is not Role.NODE], random)
    favoured = None
    for number in count():
        # The node that was favoured last probably leads.
        followers = [node for node in range(1, settings.nodes + 1) if node != favoured]
        first, second = random.sample(followers, 2)
        starts = {first: at, second: at + _between(_LAG_S, random)}
        favoured, other = (second, first) if number % 3 == 2 else (first, second)
        returns = starts[second] + _between(_LAG_S, random)
        elected = returns + _between(_CATCH_UP_S, random)
        # The other node returns during the election or after it, so the new leader must update it.
        ends = {favoured: returns, other: elected + random.choice((MOMENT_S, FAILOVER_S))}
        episode = [
            PlannedFault(
                kind=random.choice(outages),
                start_s=start_s,
                length_s=ends[node] - start_s,
                target=node,
                seed=_seed(random),
            )
            for node, start_s in starts.items()
        ]
        election = next(elections)
        episode.append(
            PlannedFault(
                kind=election.name,
                start_s=elected,
                length_s=_TERM_S,
                target="leader" if election.role is Role.LEADER else favoured,
                seed=_seed(random),
                awaits_failover=number == 0,
            )
        )
        yield episode
        at = episode[-1].end_s + MOMENT_S


def plan_within_background(
    kinds: Sequence[str], settings: Settings, registry: Mapping[str, Kind]
) -> Plan:
    """Keep the kind with `Role.BACKGROUND` in place before, during and after each other fault."""
    known = [registry[name] for name in kinds]
    return plan_of(partial(_within_background, known, settings), kinds, settings, registry)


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
                start_s=at + _between(_LEAD_S, random),
                length_s=MOMENT_S if kind.is_momentary else _between(_LAG_S, random),
                target=aims.get(kind.role),
                seed=_seed(random),
                wait_s=FAILOVER_S if kind.chooses_moment else UNSET,
            )
            within, end_s = [fault], fault.end_s + _between(_LAG_S, random)
        around = PlannedFault(
            kind=background.name, start_s=at, length_s=end_s - at, seed=_seed(random)
        )
        yield [around, *within]
        at = end_s + MOMENT_S


def plan_repeated_outage(
    kinds: Sequence[str], settings: Settings, registry: Mapping[str, Kind]
) -> Plan:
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
            length_s=_between((MOMENT_S, longest_s), random),
            target=target,
            seed=_seed(random),
            awaits_recovery=True if plan else UNSET,
        )
        plan.append(fault)
        at = fault.end_s + MOMENT_S
    return tuple(plan)


def _between(bounds: tuple[float, float], random: Random) -> float:
    return round(log_uniform(bounds, random), 2)


def _seed(random: Random) -> int:
    return random.randrange(1_000_000)
