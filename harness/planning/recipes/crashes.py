"""The recipes that kill nodes at unusual moments, or for unusually long."""

from collections.abc import Sequence
from dataclasses import replace

from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.planning.memory import Choices
from gong.harness.planning.recipe import Drawn, Fixed, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.recipes.races import stalls_threads
from gong.harness.planning.situation import Situation


class LongOutage(Recipe):
    """For state that expires while a node is down, such as a session or the log that it needs."""

    name = "long outage"
    after_runs = 8
    profile = Profile(rate=(20, 60), length_s=(8, 8), adapts_to_transactions=True)

    def suits(self, situation: Situation) -> bool:
        """Require another node, which can notice the outage."""
        has_peers = situation.options.replicas > 1
        return situation.is_open and has_peers and bool(situation.first_allowed(outlasts_the_load))

    def share(self, situation: Situation) -> Fixed:
        """Take little time, because few bugs need such an outage."""
        return Fixed(0.04)

    def draw(self, situation: Situation) -> Drawn:
        """Inject only the outage."""
        return self.profile.draw(situation.first_allowed(outlasts_the_load), situation)


class KillsDuringStalls(Recipe):
    """For a race that stores a wrong state. The next write repairs it, so only a crash reveals it."""

    name = "kills during stalls"
    after_runs = 8
    profile = Profile(
        rate=(80, 150), length_s=(12, 16), has_main_workload=True, maintenance=share_of_methods(0.0)
    )

    def suits(self, situation: Situation) -> bool:
        """Require both faults."""
        stalls = situation.first_allowed(stalls_threads)
        return situation.is_open and bool(stalls and _kill_of_all_nodes(situation))

    def share(self, situation: Situation) -> Fixed:
        """Take the most time in a cluster without transactions."""
        return _share_of_kills(situation)

    def draw(self, situation: Situation) -> Drawn:
        """Start a stall before each kill."""
        faults = [*situation.first_allowed(stalls_threads), *_kill_of_all_nodes(situation)]
        return replace(self.profile.draw(faults, situation), fault_order="first precedes each")


def _one_method(names: Sequence[str], choices: Choices) -> Sequence[str]:
    return [choices.pick("kill after", names)]


class KillsAfterMaintenance(Recipe):
    """For maintenance that leaves a state from which a server cannot recover until the next write."""

    name = "kills after maintenance"
    after_runs = 8
    profile = Profile(
        rate=(10, 30),
        length_s=(12, 16),
        adapts_to_transactions=True,
        has_main_workload=True,
        has_all_settings=True,
        maintenance=_one_method,
    )

    def suits(self, situation: Situation) -> bool:
        """Require declared maintenance, and that the test allows a kill of all nodes."""
        kills = situation.first_allowed(_follows_maintenance)
        return situation.is_open and bool(kills and _kill_of_all_nodes(situation))

    def share(self, situation: Situation) -> Fixed:
        """Take the most time in a cluster without transactions."""
        return _share_of_kills(situation)

    def draw(self, situation: Situation) -> Drawn:
        """Inject only these kills, all after the same method."""
        return self.profile.draw(situation.first_allowed(_follows_maintenance), situation)


def _share_of_kills(situation: Situation) -> Fixed:
    """Transactions need the time for contention, and the storage drills crash a single node anyway."""
    return Fixed(0.036 if situation.has_transactions or situation.options.replicas == 1 else 0.11)


def outlasts_the_load(kind: Kind) -> bool:
    """Return whether the fault goes on for long after the clients have stopped."""
    return Placement.LAST in kind.placement


def _follows_maintenance(kind: Kind) -> bool:
    return Need.MAINTENANCE in kind.needs


def _kill_of_all_nodes(situation: Situation) -> list[str]:
    """After a kill of one node, the other replicas would usually hide what it has stored."""
    role = Role.CLUSTER if situation.options.replicas > 1 else Role.NODE
    return situation.first_allowed(
        lambda kind: kind.in_all and kind.role is role and set(kind.needs) == {Need.KILL}
    )
