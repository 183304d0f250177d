"""Generate a plan of faults for a stack, which has neither a leader nor a majority.

The kinds take turns, one fault at a time. Most faults are short, because their start does the
damage. Some pauses and partitions outlast the application's leases and timeouts.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import chain, cycle
from random import Random
from typing import Final

from msgspec.structs import replace

from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.faults.plan import WAIT_S, Plan, PlannedFault
from gong.harness.planning.episodes.plans import (
    MOMENT_S,
    Settings,
    plan_of,
    planned,
    seconds_between,
    shuffled,
)
from gong.harness.planning.groups import is_basic
from gong.harness.streams import stream

LEASE_S: Final = 30.0
"""The lease that a long fault outlasts, unless the stack states its `settle_s`."""
_FIRST_S: Final = 2.0
_DOWN_S: Final = (0.2, 2.0)
_SHORT_S: Final = (0.5, 6.0)
_GAP_S: Final = (0.5, 2.0)
_FREQUENT_GAP_S: Final = (0.2, 0.8)
"""A fault at a call then waits for its call, which shows that the application works again."""
_LONG_SHARE: Final = 0.25
_LONG_SHARE_OF_NAMED: Final = 0.5
_LONG_SHARE_WITH_CALLS: Final = 0.05
"""A long fault takes the time of twenty faults at calls, and those have long pauses of their own."""
_LONG_MAX: Final = 0.6
"""The largest share of a run that one fault takes."""
_FREQUENT_TURNS: Final = 3
"""The faults at calls get this many turns for each other fault, because there are many calls."""
_SLOW_SHARE: Final = 0.3


def plan_for_stack(
    kinds: Sequence[str], settings: Settings, registry: Mapping[str, Kind], lease_s: float
) -> Plan:
    """Return the plan for these kinds of fault. Equal arguments give equal plans."""
    return plan_of(
        partial(_episodes, kinds, settings, registry, lease_s), kinds, settings, registry
    )


def _episodes(
    names: Sequence[str], settings: Settings, registry: Mapping[str, Kind], lease_s: float
) -> Iterator[list[PlannedFault]]:
    """Yield each fault, preceded by a slow link if one overlaps it."""
    random, interval_s = stream(settings.seed, "plan"), settings.interval_s
    kinds = [registry[name] for name in names]
    slow = [kind for kind in kinds if Placement.BEFORE_FAILOVER in kind.placement]
    slow = slow if settings.overlaps and len(slow) < len(kinds) else []
    if settings.shuffles:
        named = [registry[name] for name in settings.named]
        turns = chain(named, _mixed([k for k in kinds if k not in slow], random, settings.tried))
    else:
        turns = chain(cycle(kinds))
    slowed = shuffled(slow, random)
    targets = {
        kind.name: cycle(random.sample(nodes, len(nodes)))
        for kind in kinds
        if kind.role is Role.NODE and (nodes := kind.among or range(1, settings.nodes + 1))
    }
    long_s = min(1.2 * lease_s, _LONG_MAX * settings.time_limit_s)
    long_share = _long_share(kinds, settings)
    at = _FIRST_S if interval_s is None else interval_s / 2
    paid_off = 0.0
    for number, kind in enumerate(turns):
        length_s = _length(kind, random, interval_s)
        # Short faults follow a long one for as long again, and each named kind comes up first.
        may_be_long = interval_s is None and at >= paid_off and _stalls(kind)
        if settings.shuffles and kind.links and all(CLIENTS in link for link in kind.links):
            may_be_long = False  # it would only leave the application without requests
        is_early = number < len(settings.named) - 1
        if may_be_long and not is_early and random.random() < long_share:
            length_s = max(length_s, min(long_s, settings.time_limit_s - at))
            paid_off = at + 2 * length_s
        target = next(targets[kind.name]) if kind.name in targets else None
        fault = planned(kind.name, at, length_s, random, target)
        if Placement.DURING_RECOVERY in kind.placement and settings.shuffles:
            fault = replace(fault, wait_s=WAIT_S)
        may_overlap = not (kind.role is Role.BACKGROUND or Placement.ALONE in kind.placement)
        episode = [fault]
        if slow and may_overlap and interval_s is None and random.random() < _SLOW_SHARE:
            before = planned(next(slowed).name, at, 1.5, random)
            episode = [before, replace(fault, start_s=at + 1.0)]
        yield episode
        end_s = max(each.end_s for each in episode)
        gap_s = _FREQUENT_GAP_S if Placement.EVERY_ROUND in kind.placement else _GAP_S
        at = end_s + seconds_between(gap_s, random) if interval_s is None else at + interval_s


def _long_share(kinds: Sequence[Kind], settings: Settings) -> float:
    """Return the share of the pauses and partitions that outlast a lease."""
    if not settings.shuffles:
        return _LONG_SHARE_OF_NAMED
    if any(Need.CALLS in kind.needs for kind in kinds):
        return _LONG_SHARE_WITH_CALLS
    return _LONG_SHARE


def _mixed(kinds: Sequence[Kind], random: Random, tried: frozenset[str] | None) -> Iterator[Kind]:
    """Yield the kinds in a new order each round. Those of `EVERY_ROUND` get most of the turns."""
    frequent = [kind for kind in kinds if Placement.EVERY_ROUND in kind.placement]
    others = [kind for kind in kinds if kind not in frequent]
    turns = [shuffled(frequent, random) for _ in range(_FREQUENT_TURNS) if frequent]
    new = [kind for kind in others if tried is not None and kind.name not in tried]
    random.shuffle(new)
    if others:
        turns.append(chain(sorted(new, key=is_basic, reverse=True), shuffled(others, random)))
    return chain.from_iterable(zip(*turns, strict=True))


def _stalls(kind: Kind) -> bool:
    """Return whether the fault leaves a process alive, but keeps it from renewing a lease."""
    return not kind.is_momentary and (Need.PAUSE in kind.needs or Ability.CUT in kind.needs)


def _length(kind: Kind, random: Random, interval_s: float | None) -> float:
    if kind.is_momentary or (Ability.BREAK in kind.needs and not _stalls(kind)):
        return MOMENT_S
    length_s = seconds_between(_DOWN_S if Need.KILL in kind.needs else _SHORT_S, random)
    if interval_s is None:
        return length_s
    return min(length_s, interval_s / 2) if Need.KILL in kind.needs else interval_s / 2
