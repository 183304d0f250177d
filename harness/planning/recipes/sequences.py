"""The recipes for bugs that need several faults in one order."""

from dataclasses import replace

from gong.harness.faults.fault import Kind, Placement, Role
from gong.harness.planning.recipe import Drawn, Fixed, Recipe
from gong.harness.planning.recipes.profile import Profile
from gong.harness.planning.situation import Situation


class StaggeredOutages(Recipe):
    """For a node that has just caught up, and must then lead a node that is still behind."""

    name = "staggered outages"
    after_runs = 2
    profile = Profile(
        rate=(40, 80),
        length_s=(20, 25),
        has_main_workload=True,
        has_all_settings=True,
        is_length_fixed=True,
    )
    """The declared settings make a system compact its log, so that a node needs a snapshot."""

    def suits(self, situation: Situation) -> bool:
        """Require a majority without two nodes. The test or the adapter decides the possible sizes."""
        has_faults = situation.in_mix(_lets_a_follower_lag) and _elections(situation)
        return situation.is_open and situation.options.replicas >= 5 and bool(has_faults)

    def share(self, situation: Situation) -> Fixed:
        """Take little time in all, which is a good part of the time for five nodes."""
        return Fixed(0.02 if situation.has_transactions else 0.08)

    def draw(self, situation: Situation) -> Drawn:
        """Inject the outages, and one kind of fault that causes an election."""
        kinds = [*situation.in_mix(_lets_a_follower_lag), _elections(situation)[0]]
        drawn = self.profile.draw([kind.name for kind in kinds], situation)
        return replace(drawn, fault_order="staggered outages")


def _lets_a_follower_lag(kind: Kind) -> bool:
    return kind.role is Role.NODE and Placement.ON_FOLLOWER in kind.placement


def _elections(situation: Situation) -> list[Kind]:
    """Return the kinds that cause an election. A star comes first, because it also picks the winner."""
    of_leaders = situation.in_mix(lambda kind: kind.role is Role.LEADER)
    if situation.in_mix(lambda kind: kind.role is Role.SPLIT):
        return [*_placed(Placement.AFTER_CATCHING_UP, situation), *of_leaders]
    return of_leaders


def _placed(placement: Placement, situation: Situation) -> list[Kind]:
    """Return the kinds with a placement that the test and the machine allow, even if no mix has them."""
    kinds = [
        kind
        for kind in situation.registry.values()
        if placement in kind.placement and f"-{kind.name}" not in situation.options.nemesis
    ]
    return situation.available(kinds)
