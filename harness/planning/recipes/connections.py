"""The recipes for what a stack's services do with their connections. Each has one kind of fault.

Among other faults, a later restart would cure a service that hangs or has mixed up its responses,
and a request that gets no response would be excused.
"""

from abc import abstractmethod
from typing import ClassVar, Final

from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.faults.fault import Kind, Need, Placement
from gong.harness.planning.memory import FAULT
from gong.harness.planning.recipe import Drawn, OfTheRest, Recipe
from gong.harness.planning.situation import Situation

_SHARE: Final = OfTheRest(0.3)
"""These runs are short, so together they cost about as much as the runs that have all faults."""
_AFTER_RUNS: Final = 2
"""The first runs have to kill each role and to cut each link."""
_CONTENDED_RATE: Final = 100.0


class _OneKind(Recipe):
    after_runs = _AFTER_RUNS
    length_s: ClassVar[float]

    @abstractmethod
    def _wants(self, kind: Kind) -> bool:
        """Return whether the recipe is about this kind of fault."""

    def suits(self, situation: Situation) -> bool:
        """Require such a fault, and a test that has neither named faults nor limited outages."""
        options = situation.options
        if options.named_faults or options.max_unavailable_s:
            return False
        return bool(self._kinds(situation))

    def share(self, situation: Situation) -> OfTheRest:
        """Take a small part."""
        return _SHARE

    def draw(self, situation: Situation) -> Drawn:
        """Take the faults in turn."""
        fault = situation.choices.pick(FAULT, [kind.name for kind in self._kinds(situation)])
        return Drawn(drawn_faults=(fault,), time_limit_s=_unless_given(self.length_s, situation))

    def _kinds(self, situation: Situation) -> list[Kind]:
        return [kind for kind in situation.allowed if self._wants(kind)]


class CutResponses(_OneKind):
    """For a client library that loses its place among the responses, or takes a part for the whole."""

    name, length_s = "cut responses", 20.0

    def _wants(self, kind: Kind) -> bool:
        return _has_own_runs(kind) and Need.CALLS in kind.needs


class HalfOpenConnections(_OneKind):
    """For a service that waits on a connection with neither a timeout nor keepalives."""

    name, length_s = "half-open connections", 10.0

    def _wants(self, kind: Kind) -> bool:
        return _has_own_runs(kind) and Need.CALLS not in kind.needs


class Deploys(_OneKind):
    """For a service that drops or repeats the work in its hands when it is asked to shut down."""

    name, length_s = "deploys", 20.0

    def _wants(self, kind: Kind) -> bool:
        return Need.TERMINATE in kind.needs

    def draw(self, situation: Situation) -> Drawn:
        """Restart all services, over slow links on which their work takes a while."""
        slow = [kind for kind in situation.allowed if Placement.BEFORE_FAILOVER in kind.placement]
        faults = [kind.name for kind in (*self._kinds(situation), *slow)]
        return Drawn(
            drawn_faults=tuple(faults), time_limit_s=_unless_given(self.length_s, situation)
        )

    def _kinds(self, situation: Situation) -> list[Kind]:
        layout = situation.draft.system.topology.layout(situation.options.replicas)
        dependencies = {node for role in layout.dependencies for node in layout.roles[role]}
        return [kind for kind in super()._kinds(situation) if dependencies.isdisjoint(kind.among)]


class NoFaults(Recipe):
    """For concurrent requests that hang, as when they share a connection. No fault excuses that."""

    name = "no faults"
    after_runs = _AFTER_RUNS

    def suits(self, situation: Situation) -> bool:
        """Require virtual time, in which a busy machine delays no request."""
        options = situation.options
        return options.virtual_time and options.mixes_faults and not options.named_faults

    def share(self, situation: Situation) -> OfTheRest:
        """Take a small part."""
        return _SHARE

    def draw(self, situation: Situation) -> Drawn:
        """Send about as many requests as other runs do, but so quickly that they overlap."""
        if situation.draft.given.keys() & {"rate", "time_limit_s"}:
            return Drawn(drawn_faults=(), nemesis=())
        return Drawn(drawn_faults=(), nemesis=(), rate=_CONTENDED_RATE, time_limit_s=3.0)


def _has_own_runs(kind: Kind) -> bool:
    """Return whether a fault asks for runs of its own, and has a link between two roles to hit."""
    links = (*kind.links, *kind.possible_links)
    return Placement.OWN_RUNS in kind.placement and any(CLIENTS not in link for link in links)


def _unless_given(length_s: float, situation: Situation) -> float | None:
    return None if "time_limit_s" in situation.draft.chosen else length_s
