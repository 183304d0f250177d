"""What all planners share: their settings, and the way from endless episodes to a plan.

A plan is a series of episodes with quiet gaps between them. An episode is one fault, or several
that overlap.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import count, cycle, islice, takewhile
from math import ceil
from random import Random
from typing import Final

from msgspec.structs import replace

from gong.harness.faults.fault import Kind, Placement
from gong.harness.faults.plan import Aim, Plan, PlannedFault
from gong.harness.planning.groups import stops_a_node
from gong.harness.streams import stream

FAILOVER_S: Final = 2.0
"""The failover time that a plan assumes. The run lengthens the plan for a slower system."""
LONG: Final = (1.5, 2.25)
"""The length of a long fault in failover times. A new leader serves for a while before it ends."""
MOMENT_S: Final = 0.1
"""The length of a fault that is over at once."""
_BLINK_S: Final = 0.005
"""The length of a few kills and pauses in a search. The node is back before the others notice."""
_TURN_S: Final = 0.5
"""The time after which a continuous fault is injected again, with new choices."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """Everything that a plan depends on, apart from the kinds of fault."""

    seed: int
    nodes: int
    time_limit_s: float
    timeout_s: float
    """The time after which a client gives up a request."""
    interval_s: float | None = None
    """The time between the starts of episodes, or None to vary their lengths and the gaps."""
    shuffles: bool = False
    """Whether the plan chooses the order of the kinds. Otherwise each comes up in the given order,
    and at least once unless there is an interval."""
    named: tuple[str, ...] = ()
    """The kinds that come first if the plan chooses the order."""
    overlaps: bool = False
    preceding: str | None = None
    """If faults overlap, this kind has no turns of its own, and starts before each other fault."""
    is_dense: bool = False
    """Whether all kinds get equal turns with short gaps, as in a swarm."""
    is_paced: bool = False
    """Whether a fault starts as soon as the system has recovered from the last, as in a search."""
    may_end_early: bool = False
    """Whether most faults of a paced plan also end soon after their failovers."""
    tried: frozenset[str] | None = None
    """In a search, the kinds that earlier runs have injected."""
    trials: int | None = None
    """How often a drill is repeated. By default, the time limit ends it."""


type Planner = Callable[[Sequence[str], Settings, Mapping[str, Kind]], Plan]
"""Returns the plan for some kinds of fault from a registry. Equal arguments give equal plans."""


def plan_of(
    episodes: Callable[[], Iterator[list[PlannedFault]]],
    kinds: Sequence[str],
    settings: Settings,
    registry: Mapping[str, Kind],
) -> Plan:
    """Return as much of a strategy's endless episodes as a run has time for."""
    if not kinds:
        return ()
    limit_s, scale = settings.time_limit_s, 1.0
    if settings.interval_s is None:
        if all(Placement.CONTINUOUS in registry[name].placement for name in kinds):
            return _continuous(kinds, settings)
        if all(Placement.DRILL in registry[name].placement for name in kinds):
            return _trials(kinds, settings)
        # Squeeze the plan if the time limit leaves no room for the faults that must be injected.
        required = 1 if settings.shuffles else len(kinds)
        *_, last = islice(episodes(), required)
        scale = min(1.0, limit_s / last[-1].end_s)
    if settings.is_paced:
        limit_s *= 2  # the run will probably be ahead of its plan
    plan: list[PlannedFault] = []
    for episode in takewhile(lambda each: each[0].start_s * scale <= limit_s, episodes()):
        if settings.is_paced:
            _pace(episode, plan[-1] if plan else None, settings, registry)
        plan += (
            replace(f, start_s=round(f.start_s * scale, 3), length_s=round(f.length_s * scale, 3))
            for f in episode
        )
    return tuple(plan)


def schedule_of(
    episodes: Callable[[Sequence[Kind], Settings], Iterator[list[PlannedFault]]],
) -> Planner:
    """Return the planner for a function that yields the endless episodes of some kinds."""

    def plan(names: Sequence[str], settings: Settings, registry: Mapping[str, Kind]) -> Plan:
        kinds = [registry[name] for name in names]
        return plan_of(lambda: episodes(kinds, settings), names, settings, registry)

    return plan


def _continuous(kinds: Sequence[str], settings: Settings) -> Plan:
    """Keep faults in place from the start of the run to its end."""
    random = stream(settings.seed, "plan")
    starts = takewhile(lambda at: at < settings.time_limit_s, count(MOMENT_S, _TURN_S))
    return tuple(
        planned(name, round(at, 3), _TURN_S, random) for at, name in zip(starts, cycle(kinds))
    )


def _trials(kinds: Sequence[str], settings: Settings) -> Plan:
    """Repeat drills. A trial lasts as long as it needs, and the next one follows at once."""
    random, first_s = stream(settings.seed, "plan"), min(FAILOVER_S, settings.time_limit_s / 4)
    trials = settings.trials or ceil(settings.time_limit_s / _TURN_S)
    return tuple(
        planned(name, round(first_s + number * MOMENT_S, 3), MOMENT_S, random)
        for number, name in enumerate(islice(cycle(kinds), trials))
    )


def _pace(
    episode: list[PlannedFault],
    previous: PlannedFault | None,
    settings: Settings,
    registry: Mapping[str, Kind],
) -> None:
    """Let an episode start and end as early as the system allows.

    A fault's own seed decides the rare cases, so that pacing changes no other draw of the plan.
    """
    # A fault that waits for a point of its own thereby waits for the recovery, or wants to hit it.
    if previous and Placement.DURING_RECOVERY not in registry[episode[0].kind].placement:
        episode[0] = replace(episode[0], awaits_recovery=True)
    # The longest faults and a third of the others keep their lengths, so that a node falls far behind.
    last, kind = episode[-1], registry[episode[-1].kind]
    is_usual = FAILOVER_S < last.length_s <= LONG[1] * FAILOVER_S and kind.is_confined
    if settings.may_end_early and is_usual and last.seed % 3 != 0:
        episode[-1] = replace(last, ends_early=True)
    is_short = len(episode) == 1 and last.length_s < FAILOVER_S
    if stops_a_node(kind) and is_short and last.seed % 6 == 0:
        episode[-1] = replace(last, length_s=_BLINK_S)


def shuffled[Item](items: Sequence[Item], random: Random) -> Iterator[Item]:
    """Yield all items in a random order, again and again."""
    while items:
        yield from random.sample(items, len(items))


def log_uniform(bounds: tuple[float, float], random: Random) -> float:
    """Return a number that is uniform on a logarithmic scale."""
    low, high = bounds
    return float(low * (high / low) ** random.random())


def seconds_between(bounds: tuple[float, float], random: Random) -> float:
    """Return such a number as a time for a plan."""
    return round(log_uniform(bounds, random), 2)


def planned(kind: str, at: float, length_s: float, random: Random, aim: Aim = None) -> PlannedFault:
    """Return a fault with a seed of its own."""
    seed = random.randrange(1_000_000)
    return PlannedFault(kind=kind, start_s=at, length_s=length_s, target=aim, seed=seed)
