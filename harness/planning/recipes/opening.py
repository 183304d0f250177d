"""The recipes with which a search begins. Their runs are short, and show what the system costs."""

from dataclasses import replace

from gong.harness.faults.fault import Kind, Need, Role
from gong.harness.planning.episodes.plans import is_basic
from gong.harness.planning.memory import FAULT, RECIPE
from gong.harness.planning.recipe import Drawn, Fixed, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.recipes.races import stalls_threads
from gong.harness.planning.situation import Situation


class Basics(Recipe):
    """For bugs that any kill or partition reveals, such as a stale read or a missing sync.

    If elections are so slow that the first run has time for only one fault, it gets a second run.
    """

    name = "basics"
    after_runs = 3
    profile = Profile(
        rate=(20, 30),
        length_s=(10, 10),
        clients_per_node=(4,),
        keys=(2, 3),
        adapts_to_transactions=True,
        has_main_workload=True,
        maintenance=share_of_methods(0.0),
    )

    def suits(self, situation: Situation) -> bool:
        """Require a basic fault that the search has yet to inject."""
        attempts = situation.choices.memory.tries(RECIPE)[self.name]
        return attempts < 2 and not situation.named and bool(_missed_basics(situation))

    def share(self, situation: Situation) -> Fixed:
        """Claim all of the time, so that one of the next runs injects the missed faults."""
        return Fixed(1.0)

    def draw(self, situation: Situation) -> Drawn:
        """Inject what the search has missed. A single node has no failover to wait for."""
        profile = self.profile
        if situation.options.replicas == 1:
            profile = replace(profile, length_s=(6, 6))
        return profile.draw(_missed_basics(situation), situation)


class Burst(Recipe):
    """For a race that shows at once. Many clients write the same new keys for a second."""

    name = "burst"
    profile = Profile(
        rate=(200, 200),
        length_s=(1, 1),
        clients_per_node=(8,),
        keys=(2, 3),
        writes_per_key=(2,),
        has_main_workload=True,
        maintenance=share_of_methods(0.0),
    )

    def suits(self, situation: Situation) -> bool:
        """Require that nothing limits the rate."""
        return situation.is_open and situation.options.rate is None

    def share(self, situation: Situation) -> Fixed:
        """Take no time after the opening."""
        return Fixed(0.0)

    def draw(self, situation: Situation) -> Drawn:
        """Stall the threads if that is possible, so that the requests overlap within the server."""
        if stalls := situation.first_allowed(stalls_threads):
            return self.profile.draw(stalls, situation)
        return replace(self.profile.draw([], situation), nemesis=())


def _missed_basics(situation: Situation) -> list[str]:
    """Return a basic kind for each need that no injected fault has had. It hits the leader if it can."""
    injected = situation.choices.memory.tries(FAULT)
    met = {need for kind in situation.allowed if injected[kind.name] for need in kind.needs}
    kinds = [*situation.in_mix(_takes_out_the_leader), *situation.in_mix(is_basic)]
    if situation.options.replicas == 1:  # no other node has the writes that it has not synced
        kinds += situation.in_mix(_cuts_power)
    missed: dict[object, str] = {}
    for kind in kinds:
        if (need := kind.needs[-1]) not in met:
            missed.setdefault(need, kind.name)
    return list(missed.values())


def _takes_out_the_leader(kind: Kind) -> bool:
    return kind.role is Role.LEADER and Need.PAUSE not in kind.needs


def _cuts_power(kind: Kind) -> bool:
    return kind.role is Role.NODE and tuple(kind.needs) == (Need.KILL, Need.DISK)
