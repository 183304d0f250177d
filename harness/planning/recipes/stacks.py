"""The load and the recipes of a stack."""

from dataclasses import replace
from functools import partial
from typing import Final

from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.roles import CLIENTS_ROLE
from gong.harness.faults.fault import Kind, Need
from gong.harness.planning.draft import Draft
from gong.harness.planning.episodes.plans import is_basic
from gong.harness.planning.memory import FAULT
from gong.harness.planning.options import PartialOptions
from gong.harness.planning.recipe import Drawn, Fixed, OfTheRest, Recipe
from gong.harness.planning.recipes.crashes import outlasts_the_load
from gong.harness.planning.situation import Situation

_RATES: Final = (2.5, 3.5, 5.0)
"""Requests take much of a run's CPU time, and a fault at a call needs only one of them."""
_CLIENTS: Final = (4, 6, 10)
_OUTAGES: Final = 12
"""If one outage in four breaks a worker, so many outages break each of a few in most runs."""


def draw_stack_load(draft: Draft) -> PartialOptions:
    """Draw the rate and the clients, which are the same for all recipes of a stack."""
    random = draft.choices.random
    return draft.unless_chosen(rate=random.choice(_RATES), clients=random.choice(_CLIENTS))


class AllFaults(Recipe):
    """For work that is lost or done twice. A stack takes long to start, so a run has every fault."""

    name = "all faults"

    def suits(self, situation: Situation) -> bool:
        """Require nothing."""
        return True

    def share(self, situation: Situation) -> OfTheRest:
        """Take more time than any other recipe, because each run tries new calls."""
        return OfTheRest(1.5)

    def draw(self, situation: Situation) -> Drawn:
        """Keep the faults and the length of the test."""
        return Drawn(drawn_faults=())


class RepeatedOutage(Recipe):
    """For a service that only sometimes survives a reconnection, or leaks something in each.

    Its other instances would do its work, and a restart would cure it. This drill therefore takes
    one role away again and again, and never restarts the callers, so that their damage adds up.
    """

    name = "repeated outage"
    after_runs = 1

    def suits(self, situation: Situation) -> bool:
        """Require a role that a service calls, and that the run may kill or disconnect."""
        return situation.is_open and bool(self._outages(situation))

    def share(self, situation: Situation) -> Fixed:
        """Take enough time for a few roles."""
        return Fixed(0.25)

    def draw(self, situation: Situation) -> Drawn:
        """Take the roles in turn. The run is longer than usual only if its load can be light."""
        drawn = Drawn(
            drawn_faults=(situation.choices.pick(self.name, self._outages(situation)),),
            fault_order="repeated outage",
            trials=_OUTAGES,
        )
        is_rate_drawn = "rate" in situation.draft.chosen and "rate" not in situation.draft.given
        return replace(drawn, rate=1.0, time_limit_s=120.0) if is_rate_drawn else drawn

    def _outages(self, situation: Situation) -> list[str]:
        """Return the kill of each called role. If that is left out, return the resets of its links."""
        layout = situation.draft.system.topology.layout(situation.options.replicas)
        called = [role for caller, role in layout.calls if caller != CLIENTS_ROLE]
        outages = []
        for role in dict.fromkeys(called):
            nodes = layout.roles[role]
            kills = situation.in_mix(partial(_kills, nodes))
            outages += kills or situation.in_mix(partial(_disconnects, nodes))
        return [kind.name for kind in outages]


def _kills(nodes: tuple[int, ...], kind: Kind) -> bool:
    return is_basic(kind) and Need.KILL in kind.needs and kind.among == nodes


def _disconnects(nodes: tuple[int, ...], kind: Kind) -> bool:
    is_aimed = all(source != CLIENTS and target in nodes for source, target in kind.links)
    return tuple(kind.needs) == (Ability.BREAK,) and bool(kind.links) and is_aimed


class DependencyOutage(Recipe):
    """For a service that gives up on its database or its queue, and never connects again."""

    name = "long outage"
    after_runs = 3

    def suits(self, situation: Situation) -> bool:
        """Require a dependency that the run may kill."""
        return situation.is_open and bool(self._outages(situation))

    def share(self, situation: Situation) -> Fixed:
        """Take enough time for a few dependencies."""
        return Fixed(0.15)

    def draw(self, situation: Situation) -> Drawn:
        """Take the dependencies in turn. The load is short, because the outage goes on after it."""
        outage = situation.choices.pick(FAULT, self._outages(situation))
        return Drawn(drawn_faults=(outage,), time_limit_s=8.0)

    def _outages(self, situation: Situation) -> list[str]:
        layout = situation.draft.system.topology.layout(situation.options.replicas)
        kills = [kind for kind in situation.allowed if is_basic(kind) and Need.KILL in kind.needs]
        killed = [layout.role_of(kind.among[0]) for kind in kills if kind.among]
        # A service may promise to be back before its work expires, but must outlast what it calls.
        roles = [role for role in killed if role in layout.dependencies]
        outages = filter(outlasts_the_load, situation.allowed)
        names = [f"{kind.name}:{role}" for kind in outages for role in roles]
        return [name for name in names if f"-{name}" not in situation.options.nemesis]
