"""Choose the topology that suits an adapter."""

from gong.harness.cluster.interface import System
from gong.harness.cluster.roles import WithRoles
from gong.harness.run.topology import REPLICAS, Topology
lazy from gong.harness.applications.run import application


def topology_of(system: System) -> Topology:
    """Return how the nodes of a system relate to each other."""
    if isinstance(system, WithRoles):
        return application.Application(system)
    return REPLICAS
