"""Find the roles of a stack that no service has used, and the addresses that lead nowhere."""

from dataclasses import replace

from gong.harness.applications.stack.stack import Stack
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.roles import CLIENTS_ROLE
from gong.harness.run.observations import Ends, Remarks


def with_unused_roles(ends: Ends, cluster: SystemCluster, stack: Stack, remarks: Remarks) -> Ends:
    """Add the roles to which no service has connected, if the network shows that."""
    if remarks.problem:
        remarks.add_problems([*stack.dead_ends()])
    else:
        remarks.hint(*stack.dead_ends())
    layout, network = cluster.layout, cluster.network
    if not isinstance(network, Proxies):
        return ends
    used = {layout.role_of(target) for source, target in network.connected if source}
    used.update(role for caller, role in layout.calls if caller == CLIENTS_ROLE)
    called = dict.fromkeys(role for _, role in layout.calls)
    return replace(ends, unused=[role for role in called if role not in used])
