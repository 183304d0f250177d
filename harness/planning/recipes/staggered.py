"""The recipe in which two nodes fall behind by different amounts, and the first to return then leads."""

from collections.abc import Iterator, Sequence
from itertools import count
from typing import Final

from gong.harness.faults.fault import Kind, Placement, Role
from gong.harness.faults.plan import PlannedFault
from gong.harness.faults.selection import is_left_out
from gong.harness.planning.episodes.plans import (
    FAILOVER_S,
    MOMENT_S,
    Settings,
    new_seed,
    schedule_of,
    seconds_between,
    shuffled,
)
from gong.harness.planning.recipe import Recipe
from gong.harness.planning.recipes.profile import Profile
from gong.harness.planning.situation import Situation
from gong.harness.streams import stream

_LAG_S: Final = (0.5, 3.0)
_CATCH_UP_S: Final = (0.1, 1.5)
"""The time between the return of a node and the election, which may interrupt its catching up."""
_TERM_S: Final = 2.5 * FAILOVER_S
"""The time in which the node that has caught up is elected, and then serves."""


def _faults(situation: Situation) -> list[str] | None:
    """Return the outages, and one kind that causes an election. A star also picks the winner."""
    outages = situation.in_mix(
        lambda k: k.role is Role.NODE and Placement.ON_FOLLOWER in k.placement
    )
    elections = situation.in_mix(lambda kind: kind.role is Role.LEADER)
    if situation.in_mix(lambda kind: kind.role is Role.SPLIT):
        stars = [
            kind
            for kind in situation.registry.values()
            if Placement.AFTER_CATCHING_UP in kind.placement
            if not is_left_out(kind, situation.options.nemesis)
        ]
        elections = [*(kind.name for kind in situation.available(stars)), *elections]
    has_majority = situation.options.replicas >= 5  # without two of the nodes
    return [*outages, elections[0]] if has_majority and outages and elections else None


def _staggered_outages(kinds: Sequence[Kind], settings: Settings) -> Iterator[list[PlannedFault]]:
    random, at = stream(settings.seed, "plan"), FAILOVER_S
    outages = [kind.name for kind in kinds if kind.role is Role.NODE]
    elections = shuffled([kind for kind in kinds if kind.role is not Role.NODE], random)
    favoured = None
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
        episode = [
            PlannedFault(
                kind=random.choice(outages),
                start_s=start_s,
                length_s=ends[node] - start_s,
                target=node,
                seed=new_seed(random),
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
                seed=new_seed(random),
                awaits_failover=number == 0,
            )
        )
        yield episode
        at = episode[-1].end_s + MOMENT_S


STAGGERED_OUTAGES: Final = Recipe(
    name="staggered outages",
    faults=_faults,
    # The declared settings make a system compact its log, so that a node needs a snapshot.
    draw=Profile(
        rate=(40, 80),
        length_s=(20, 25),
        has_main_workload=True,
        has_all_settings=True,
        is_length_fixed=True,
    ).draw,
    schedule=schedule_of(_staggered_outages),
    length_min_s=10,
)
"""For a node that has just caught up, and must then lead a node that is still behind."""
