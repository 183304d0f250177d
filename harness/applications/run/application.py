"""How the services of a stack differ from replicas, both in a run and in a pytest test."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from gong.harness.applications.episodes import LEASE_S, plan_for_stack
from gong.harness.cluster.clients import Client
from gong.harness.cluster.final_reads import Service
from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.lifetimes import Suspect
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.network.socket_tables import receivers_of
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.roles import Layout, WithRoles, stated_settle_s
from gong.harness.cluster.terms import terms_of
from gong.harness.faults.aimed import kinds_of_stack
from gong.harness.faults.fault import Kind
from gong.harness.faults.plan import Plan
from gong.harness.formatting.text import quoting
from gong.harness.planning.episodes.plans import Settings
from gong.harness.planning.options import RunOptions
from gong.harness.run.topology import HEAL_TIMEOUT_S, HealLimits, NotHealthy, Topology
from gong.harness.workloads import Workload
from gong.history import Operation, Outcome

_TRACED_MAX: Final = 3


class Application(Topology):
    """Services with different roles, each of which is needed."""

    errors_spread = advances_clocks = serves_when_healthy = True
    is_resizable = False
    slow_recovery = "If the application needs longer to recover, raise the stack's `settle_s`."

    def __init__(self, system: WithRoles) -> None:
        self._system = system
        self.drain_limit_s, self.terms = system.drain_limit_s, terms_of(system)

    def layout(self, nodes: int) -> Layout:
        """Return the layout that the stack declares."""
        return self._system.layout

    def spare_nodes(self, nodes: int) -> int:
        """Return 0, because no node has to take over from another."""
        return 0

    def may_serve_without(self, out: int, nodes: int | None) -> bool:
        """Return False, because a request may need every role and every link."""
        return False

    def kinds(self, kinds: dict[str, Kind], options: RunOptions) -> dict[str, Kind]:
        """Aim the faults at roles and links."""
        return kinds_of_stack(self._system.layout, kinds, options.faults)

    def plan(self, names: Sequence[str], settings: Settings, kinds: Mapping[str, Kind]) -> Plan:
        """Return faults that take turns, some of which outlast the leases."""
        settings = replace(settings, may_end_early=False)
        return plan_for_stack(names, settings, kinds, stated_settle_s(self._system) or LEASE_S)

    def restart_guess_s(self, startup_s: float) -> float:
        """Return 0, because stages and migrations say nothing about the restart of one service."""
        return 0.0

    def waits_for_quiet(self, workload: Workload | None) -> bool:
        """Return whether there are invariants, any of which may depend on a worker."""
        return workload is not None and bool(workload.invariants)

    def standbys(self, workload: Workload, options: RunOptions) -> int:
        """Return 0, because each client reaches every role."""
        return 0

    def heal_limits(self, system: System) -> HealLimits:
        """A service may have to wait for a lease of its previous process, but it elects no leader."""
        healthy_s = system.start_timeout_s + system.settle_s
        return HealLimits(healthy_s=healthy_s, serving_s=HEAL_TIMEOUT_S)

    def not_healthy(
        self, cluster: SystemCluster, healthy: Sequence[int], limit_s: float
    ) -> NotHealthy:
        """Name a node that has not recovered. A dependency is no fault of the application."""
        layout = cluster.layout
        late = [node for node in cluster.nodes if node not in healthy]
        trusted = [node for node in late if layout.role_of(node) in layout.dependencies]
        node = (trusted or late)[0]
        said = (
            f"{layout.names[node - 1]} was not healthy within {limit_s:.0f} s of healing"
            f"{quoting(cluster.last_words(node))}"
        )
        return NotHealthy(said, is_dependency=bool(trusted))

    def final_places(self, cluster: SystemCluster) -> Sequence[Node]:
        """Return the nodes of the largest role, whose clients reach every server between them."""
        layout = cluster.layout
        roles = sorted(layout.roles, key=lambda role: role in layout.dependencies)
        widest = max(
            roles, key=lambda role: len(layout.roles[role]) if role in layout.listening else 0
        )
        return [cluster.client_places[node - 1] for node in layout.roles[widest]]

    def has_secondaries(self, service: Service, nodes: int) -> bool:
        """Return False, because every server of a role must serve."""
        return False

    def blamed(self, client: Client) -> str:
        """Return the node that the client called last, which need not be its own."""
        return (client.last_failure and client.last_failure.node) or client.node.name

    def unproven_nodes(self, cluster: SystemCluster) -> Sequence[Suspect]:
        """Return the services that have exited, or have neither called nor served another."""
        layout = cluster.layout
        callers = {caller for caller, _ in layout.calls}
        suspects = []
        for node, name in enumerate(layout.names, start=1):
            role, lifetimes = layout.role_of(node), cluster.lifetimes_of(node)
            should_call = (role in callers or layout.learns_links) and not layout.has_port(node)
            is_idle = cluster.has_connected(node) is False and not cluster.has_finished(node)
            is_silent = should_call and is_idle and not may_serve(cluster, node)
            if is_silent or lifetimes.exits:
                suspects.append(
                    Suspect(
                        name=name,
                        role=role,
                        lifetimes=lifetimes,
                        is_silent=is_silent,
                        last_words=excerpt(cluster.log_of(node)),
                        serves=may_serve(cluster, node),
                    )
                )
        return suspects

    def suspects(self, faults: Plan, traced: Plan) -> Plan:
        """Return the likeliest faults and the last one. A run is costly, and one often suffices."""
        return (*traced[:_TRACED_MAX], *faults[-1:])

    def prerequisites(
        self, operations: Sequence[Operation], keys: Sequence[object]
    ) -> list[Operation]:
        """Return the first success of each kind, which may have created what later requests use."""
        first: dict[tuple[str, int], Operation] = {}
        for each in operations:
            if each.outcome is Outcome.OK:
                first.setdefault((each.f, keys.index(each.key) if each.key in keys else -1), each)
        return [*first.values()]


def may_serve(cluster: SystemCluster, node: int) -> bool:
    """Return whether a node has accepted a connection, or uses UDP, which gong does not count."""
    network = cluster.network
    if isinstance(network, Proxies) and any(target == node for _, target in network.connected):
        return True
    return any(any(receivers_of([each], "udp")) for each in cluster.processes(node))
