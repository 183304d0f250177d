"""The recipes for what a stack's services do with their connections. Each has one kind of fault.

Among other faults, a later restart would cure a service that hangs or has mixed up its responses,
and a request that gets no response would be excused.
"""

from collections.abc import Sequence
from typing import Final

from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.faults.fault import Kind, Need, Placement
from gong.harness.planning.memory import FAULT
from gong.harness.planning.recipe import Drawn, Recipe
from gong.harness.planning.recipes.stacks import lasting
from gong.harness.planning.situation import Situation

_CONTENDED_RATE: Final = 100.0


def _has_own_runs(kind: Kind) -> bool:
    """Return whether a fault asks for runs of its own, and has a link between two roles to hit."""
    links = (*kind.links, *kind.possible_links)
    return Placement.OWN_RUNS in kind.placement and any(CLIENTS not in link for link in links)


def _one_kind(name: str, length_s: float, *, at_calls: bool) -> Recipe:
    def faults(situation: Situation) -> list[str] | None:
        kinds = filter(_has_own_runs, situation.allowed)
        return [kind.name for kind in kinds if (Need.CALLS in kind.needs) == at_calls] or None

    def draw(names: Sequence[str], situation: Situation) -> Drawn:
        return lasting(length_s, [situation.choices.pick(FAULT, names)], situation)

    return Recipe(name=name, faults=faults, draw=draw, conflicts=("max_unavailable_s",))


CUT_RESPONSES: Final = _one_kind("cut responses", 20.0, at_calls=True)
"""For a client library that loses its place among the responses, or takes a part for the whole."""
HALF_OPEN_CONNECTIONS: Final = _one_kind("half-open connections", 10.0, at_calls=False)
"""For a service that waits on a connection with neither a timeout nor keepalives."""


def _deploys(situation: Situation) -> list[str] | None:
    """Restart all services, over slow links on which their work takes a while."""
    layout = situation.draft.system.topology.layout(situation.options.replicas)
    dependencies = {node for role in layout.dependencies for node in layout.roles[role]}
    restarts = [kind for kind in situation.allowed if Need.TERMINATE in kind.needs]
    names = [kind.name for kind in restarts if dependencies.isdisjoint(kind.among)]
    slow = [kind.name for kind in situation.allowed if Placement.BEFORE_FAILOVER in kind.placement]
    return [*names, *slow] if names else None


DEPLOYS: Final = Recipe(
    name="deploys",
    faults=_deploys,
    draw=lambda faults, situation: lasting(20.0, faults, situation),
    conflicts=("max_unavailable_s",),
)
"""For a service that drops or repeats the work in its hands when it is asked to shut down."""


def _draw_no_faults(_: Sequence[str], situation: Situation) -> Drawn:
    """Send about as many requests as other runs do, but so quickly that they overlap."""
    if situation.draft.given.keys() & {"rate", "time_limit_s"}:
        return Drawn(nemesis=())
    return Drawn(nemesis=(), rate=_CONTENDED_RATE, time_limit_s=3.0)


NO_FAULTS: Final = Recipe(
    name="no faults",
    # Only in virtual time does a busy machine delay no request.
    faults=lambda each: [] if each.options.virtual_time and each.options.mixes_faults else None,
    draw=_draw_no_faults,
    conflicts=(),
)
"""For concurrent requests that hang, as when they share a connection. No fault excuses that."""
