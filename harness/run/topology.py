"""What follows from how the nodes of a system relate to each other.

The default is a group of replicas. `gong.harness.applications.run.application` has the topology of a stack.
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.lifetimes import Suspect
from gong.harness.cluster.roles import Layout, layout_of_replicas
from gong.harness.cluster.terms import Terms
from gong.harness.faults.aimed import refuse_aimed
from gong.harness.faults.fault import Kind
from gong.harness.faults.plan import Plan
from gong.harness.planning.episodes.plans import Settings
from gong.harness.planning.episodes.replicas import make_plan
from gong.harness.planning.options import RunOptions
from gong.harness.workloads import Workload
from gong.harness.workloads.effects import Effects
from gong.harness.workloads.per_client import STANDBYS_PER_NODE
from gong.history import Operation
lazy from gong.harness.cluster.clients import Client
lazy from gong.harness.cluster.final_reads import Service
lazy from gong.harness.cluster.nodes import SystemCluster

HEAL_TIMEOUT_S: Final = 30.0
"""The least time that nodes get to serve requests after healing, before the system is stuck."""


class HealLimits(NamedTuple):
    """The time that the nodes have to become healthy, and then to serve the final reads."""

    healthy_s: float
    serving_s: float


class NotHealthy(NamedTuple):
    """The report that a node has not become healthy after healing."""

    text: str
    is_dependency: bool = False
    """Whether the node is not under test, so that the system is not to blame."""


class Topology:
    """Nodes that are all alike."""

    errors_spread = False
    """Whether a fault may cause errors in the logs of any node, and much later."""
    advances_clocks = False
    """Whether in virtual time the wait for unfinished work may advance the nodes' clocks."""
    has_short_operations = True
    """Whether each operation is one request, so that their rate shows how busy the system was."""
    is_resizable = True
    """Whether `--nodes` decides the number of nodes."""
    serves_when_healthy = False
    """Whether an error right after the start counts. Replicas may still be electing a leader."""
    terms = Terms()
    slow_recovery = "If the system needs longer to recover, pass --progress-within."
    """The advice if an operation still fails long after healing."""
    drain_limit_s: float | None = None
    """How long after healing the results of the final reads may change, if the system says so."""

    def layout(self, nodes: int) -> Layout:
        """Return the roles and the names of the nodes."""
        return layout_of_replicas(nodes)

    def spare_nodes(self, nodes: int) -> int:
        """Return how many of the nodes may be out while the others must still serve."""
        return (nodes - 1) // 2

    def may_serve_without(self, out: int, nodes: int | None) -> bool:
        """Return whether any success is to be expected during a fault that hits `out` nodes."""
        return not out or out != nodes

    def kinds(self, kinds: dict[str, Kind], options: RunOptions) -> dict[str, Kind]:
        """Return the kinds of fault as they apply to these nodes. Raises InputError."""
        refuse_aimed(options.faults, kinds, options.system)
        return kinds

    def plan(self, names: Sequence[str], settings: Settings, kinds: Mapping[str, Kind]) -> Plan:
        """Return the steps that the usual strategy proposes for these kinds of fault."""
        return make_plan(names, settings, kinds)

    def restart_guess_s(self, startup_s: float) -> float:
        """Return how long the restart of a node probably takes, given the start of the system."""
        return startup_s

    def waits_for_quiet(self, workload: Workload | None) -> bool:
        """Return whether the invariants of the workload concern work that may finish late."""
        return workload is not None and any(
            isinstance(each, Effects) for each in workload.invariants
        )

    def standbys(self, workload: Workload, options: RunOptions) -> int:
        """Return the number of spare clients, which can read from a node that a fault has cut off."""
        # Without reads, standby clients would mostly add operations with unknown outcomes.
        has_reads = any(map(workload.accesses.is_read, workload.operations))
        is_useful = options.faults and workload.any_client and has_reads
        return STANDBYS_PER_NODE * options.nodes if is_useful else 0

    def heal_limits(self, system: System) -> HealLimits:
        """Return how long the nodes may take to recover."""
        # A system that is slow to start may be as slow to elect a leader.
        limit_s = max(HEAL_TIMEOUT_S, system.start_timeout_s)
        return HealLimits(healthy_s=limit_s, serving_s=limit_s)

    def not_healthy(
        self, cluster: SystemCluster, healthy: Sequence[int], limit_s: float
    ) -> NotHealthy:
        """Report that only these nodes were healthy within `limit_s` of healing."""
        names = [place.name for place in cluster.places if place.number in healthy]
        said = (
            f"not every node was healthy within {limit_s:.0f} s of healing the cluster; "
            f"healthy nodes: {', '.join(names) or 'none'}"
        )
        advice = "if the system needs longer, raise the adapter's start_timeout_s"
        return NotHealthy("; ".join((said, *(cluster.system.complaints() or [advice]))))

    def final_places(self, cluster: SystemCluster) -> Sequence[Node]:
        """Return the nodes whose clients perform the final reads."""
        return cluster.client_places

    def has_secondaries(self, service: Service, nodes: int) -> bool:
        """Return whether one of the nodes may refuse reads by design, given what they have served."""
        return service.has_secondaries(nodes)

    def blamed(self, client: Client) -> str:
        """Return the name of the node that has not served a client."""
        return client.node.name

    def unproven_nodes(self, cluster: SystemCluster) -> Sequence[Suspect]:
        """Return the nodes that may never have worked. The final reads show that for replicas."""
        return ()

    def suspects(self, faults: Plan, traced: Plan) -> Plan:
        """Return the faults of a failed run that shrinking tries alone, with the likeliest first.

        The final one is tried only after the run has been cut down to the last fault that matters.
        `traced` are those that hit the calls of the failure. Replicas usually survive a single fault.
        """
        return ()

    def prerequisites(
        self, operations: Sequence[Operation], keys: Sequence[object]
    ) -> list[Operation]:
        """Return the operations on which a failure at these keys probably depends."""
        return []


REPLICAS: Final = Topology()
