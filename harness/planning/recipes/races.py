"""The recipes for races between the threads of one server."""

from dataclasses import replace
from typing import Final

from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.planning.recipe import Drawn, Fixed, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.situation import Situation

_LIGHT_SHARE: Final = 0.25
_FAULT_FREE_SHARE: Final = 0.25


class Contention(Recipe):
    """For races between requests, and anomalies of isolation. Many clients use few keys at once.

    In most runs, threads stall from start to end, which widens the windows of the races.
    """

    name = "contention"
    heavy = Profile(
        rate=(300, 600),
        length_s=(2, 2),
        clients_per_node=(4, 8),
        keys=(2, 3, 3, 5),
        writes_per_key=(2, 2, 2, 4, 1000),
    )
    light = replace(
        heavy,
        rate=(30, 50),
        length_s=(10, 10),
        writes_per_key=(None,),
        maintenance=share_of_methods(0.8),
        has_main_workload=True,
        has_all_settings=True,
    )
    """Stalls saturate a server under heavy load, and some maintenance finishes only when it is idle."""

    def suits(self, situation: Situation) -> bool:
        """Require that nothing limits the rate."""
        return situation.is_open and situation.options.rate is None

    def share(self, situation: Situation) -> Fixed:
        """Take most of the time with transactions, because few of their anomalies need a fault."""
        return Fixed(0.7 if situation.has_transactions else 0.08)

    def draw(self, situation: Situation) -> Drawn:
        """Draw a heavy load with or without stalls, or a light load with stalls and maintenance."""
        heavy = replace(self.heavy, length_s=(4, 4)) if situation.has_transactions else self.heavy
        stalls = situation.first_allowed(stalls_threads)
        chance = situation.choices.random.random()
        if not stalls or chance >= 1 - _FAULT_FREE_SHARE:
            return replace(heavy.draw([], situation), nemesis=())
        if situation.maintenance and chance < _LIGHT_SHARE:
            return self.light.draw(stalls, situation)
        return heavy.draw(stalls, situation)


class LockRaces(Recipe):
    """For races whose window lies between two locks, and so contains no system call."""

    name = "lock races"
    after_runs = 1
    profile = Profile(
        rate=(80, 160),
        length_s=(10, 10),
        clients_per_node=(4, 8, 8),
        keys=(3, 5, 8),
        writes_per_key=(None, None, 4),
        read_all_share=0.6,
    )
    """Requests cost CPU time and stalls do not, so the run is long and its rate is moderate.

    A race often leaves only a stale entry in a cache, which the next write of its key repairs. Short
    transactions seldom read that entry in time, and together with a key that proves it stale.
    """

    def suits(self, situation: Situation) -> bool:
        """Require a fault that stalls threads at locks."""
        return situation.is_open and bool(situation.first_allowed(_stalls_at_locks))

    def share(self, situation: Situation) -> Fixed:
        """Take more time with transactions, as `Contention` does."""
        return Fixed(0.5 if situation.has_transactions else 0.1)

    def draw(self, situation: Situation) -> Drawn:
        """Inject only that fault."""
        return self.profile.draw(situation.first_allowed(_stalls_at_locks), situation)


class LockRacesInStack(LockRaces):
    """For races between the threads of a service. The usual load of a stack hardly overlaps."""

    after_runs = 2

    def share(self, situation: Situation) -> Fixed:
        """Take little time."""
        return Fixed(0.15)

    def draw(self, situation: Situation) -> Drawn:
        """Send about as many requests as other runs do, but within a few seconds."""
        drawn = Drawn(drawn_faults=tuple(situation.first_allowed(_stalls_at_locks)))
        is_rate_drawn = "rate" in situation.draft.chosen and "rate" not in situation.draft.given
        return replace(drawn, rate=50.0, time_limit_s=4.0) if is_rate_drawn else drawn


class Starvation(Recipe):
    """For code that presumes that a thread runs in time, such as one that renews a lease."""

    name = "starvation"
    after_runs = 4
    profile = Profile(rate=(20, 60), length_s=(10, 20), adapts_to_transactions=True)

    def suits(self, situation: Situation) -> bool:
        """Require a fault that holds back one thread."""
        return situation.is_open and bool(situation.first_allowed(_starves_a_thread))

    def share(self, situation: Situation) -> Fixed:
        """Take little time."""
        return Fixed(0.05)

    def draw(self, situation: Situation) -> Drawn:
        """Inject only that fault."""
        return self.profile.draw(situation.first_allowed(_starves_a_thread), situation)


def stalls_threads(kind: Kind) -> bool:
    """Return whether the fault delays threads at random, and can do so for a whole run."""
    is_special = _stalls_at_locks(kind) or Need.CLIENTS in kind.needs
    return Placement.CONTINUOUS in kind.placement and not is_special


def _stalls_at_locks(kind: Kind) -> bool:
    return Need.BREAKPOINTS in kind.needs


def _starves_a_thread(kind: Kind) -> bool:
    return kind.role is Role.NODE and {Need.VIRTUAL_TIME, Need.CLOCK} <= set(kind.needs)
