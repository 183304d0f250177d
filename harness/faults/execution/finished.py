"""Keep faults away from nodes that have finished their work, such as a container that runs once.

A plan cannot know these nodes, because any container without a restart policy may exit with status 0.
"""

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from gong.harness.faults.fault import Kind, Role
from gong.harness.faults.interface import Cluster
from gong.harness.faults.plan import PlannedFault
from gong.harness.faults.when import When
from gong.harness.streams import stream


def redirected(
    fault: PlannedFault,
    cluster: Cluster,
    kinds: Mapping[str, Kind],
    *,
    substitutes: Collection[str],
) -> PlannedFault | None:
    """Return the fault, or a similar one if its target has finished, or None if there is none.

    `substitutes` are the names of the kinds that may replace the fault's own.
    """

    def unfinished(kind: Kind) -> list[int]:
        return [node for node in kind.among or cluster.nodes if not cluster.has_finished(node)]

    kind = kinds[fault.kind]
    if unfinished(kind):
        if not (isinstance(fault.target, int) and cluster.has_finished(fault.target)):
            return fault
        candidates = [kind]
    else:
        similar = [
            other
            for other in (kinds[name] for name in substitutes)
            if other.role is kind.role
            and other.is_momentary == kind.is_momentary
            and not isinstance(other, When)
            and unfinished(other)
        ]
        candidates = [other for other in similar if other.variant_of == kind.variant_of] or similar
    if not candidates:
        return None
    random = stream(fault.seed, "redirection")
    kind = random.choice(candidates)
    target = random.choice(unfinished(kind)) if kind.role is Role.NODE else None
    return replace(fault, kind=kind.name, target=target)
