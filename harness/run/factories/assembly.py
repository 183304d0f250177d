"""Choose the classes that run an adapter. No other shared module asks whether it is a stack."""

from typing import NamedTuple

from gong.harness.cluster.interface import System
from gong.harness.cluster.roles import WithRoles
from gong.harness.run.phases.adapter import AdapterRun
from gong.harness.run.topology import REPLICAS, Topology


class Assembly(NamedTuple):
    """The parts of a run that depend on the kind of its system."""

    topology: Topology
    run_class: type[AdapterRun]
    """The class that runs a load."""


def assembly_for(system: System) -> Assembly:
    """Return the parts that suit an adapter."""
    if isinstance(system, WithRoles):
        from gong.harness.applications.run import application  # noqa: PLC0415 - only for stacks

        return Assembly(application.Application(system), application.ApplicationRun)
    return Assembly(REPLICAS, AdapterRun)
