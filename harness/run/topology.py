"""What follows from how the nodes of a system relate to each other.

The default is a group of replicas. `gong.harness.applications.run.application` has the topology of a stack.
"""

from collections.abc import Mapping, Sequence
from typing import Final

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
from gong.history import Operation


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
        refuse_aimed(options.nemesis, kinds, options.system)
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
