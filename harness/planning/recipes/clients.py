"""The recipes for clients that are slow in the middle of their operations."""

from dataclasses import replace

from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.planning.recipe import Drawn, Fixed, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.recipes.races import LockRaces
from gong.harness.planning.situation import Situation


class SlowClients(Recipe):
    """For races in a driver or its cache, and between the statements of different transactions."""

    name = "slow clients"
    after_runs = 1
    profile = replace(LockRaces.profile, length_s=(6, 6))

    def suits(self, situation: Situation) -> bool:
        """Require a fault that stalls clients briefly."""
        return _may_stall(situation) and bool(situation.first_allowed(_stalls_clients))

    def share(self, situation: Situation) -> Fixed:
        """Take more time with transactions. Most other operations are a single request."""
        return Fixed(0.3 if situation.has_transactions else 0.03)

    def draw(self, situation: Situation) -> Drawn:
        """Inject only that fault."""
        return self.profile.draw(situation.first_allowed(_stalls_clients), situation)


class PausedClients(Recipe):
    """For a transaction or a session that stays open during maintenance, a crash or a failover."""

    name = "paused clients"
    after_runs = 3
    profile = Profile(
        rate=(20, 40),
        length_s=(25, 30),
        clients_per_node=(4, 8),
        keys=(4, 10),
        maintenance=share_of_methods(1.0),
        maintenance_interval_s=1.0,
        is_length_fixed=True,
    )
    """The pauses make transactions overlap even at a low rate."""

    def suits(self, situation: Situation) -> bool:
        """Require a fault that pauses a client."""
        return _may_stall(situation) and bool(situation.first_allowed(_pauses_a_client))

    def share(self, situation: Situation) -> Fixed:
        """Take more time with transactions, as `SlowClients` does."""
        return Fixed(0.2 if situation.has_transactions else 0.03)

    def draw(self, situation: Situation) -> Drawn:
        """Inject the crash points and one kind of outage during the pauses."""
        faults = situation.first_allowed(_pauses_a_client)
        for belongs in _hits_crash_points, _is_outage:
            if names := [kind.name for kind in situation.in_mix(belongs)]:
                faults.append(situation.choices.random.choice(names))
        return replace(self.profile.draw(faults, situation), fault_order="within background")


def _may_stall(situation: Situation) -> bool:
    """An embedded store has no driver, and only its transactions consist of several calls."""
    declared = situation.draft.declared
    is_embedded = declared is not None and declared.is_embedded
    return situation.is_open and (situation.has_transactions or not is_embedded)


def _stalls_clients(kind: Kind) -> bool:
    return Need.CLIENTS in kind.needs and Placement.CONTINUOUS in kind.placement


def _pauses_a_client(kind: Kind) -> bool:
    return Need.CLIENTS in kind.needs and kind.role is Role.BACKGROUND and not _stalls_clients(kind)


def _hits_crash_points(kind: Kind) -> bool:
    return Need.DISK in kind.needs and Placement.EVERY_ROUND in kind.placement


def _is_outage(kind: Kind) -> bool:
    return kind.is_confined and kind.role in {Role.NODE, Role.LEADER}
