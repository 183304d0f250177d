"""Choose the classes that run an adapter. No other shared module asks whether it is a stack."""

from typing import NamedTuple

from gong.harness.cluster.interface import System
from gong.harness.cluster.roles import WithRoles
from gong.harness.run.phases.adapter import AdapterRun
from gong.harness.run.phases.application import Application, ApplicationRun
from gong.harness.run.topology import REPLICAS, Topology


class Assembly(NamedTuple):
    """The parts of a run that depend on the kind of its system."""

    topology: Topology
    run_class: type[AdapterRun]
    """The class that runs a load."""
    factory: tuple[str, str]
    """The module and the name of the `SystemFactory`, which is imported only if it is needed."""


def assembly_for(system: System) -> Assembly:
    """Return the parts that suit an adapter."""
    if isinstance(system, WithRoles):
        factory = getattr(system, "_gong_factory", ("gong.harness.run.factories.stack", "Stacked"))
        return Assembly(Application(system), ApplicationRun, factory)
    return Assembly(REPLICAS, AdapterRun, ("gong.harness.run.factories.adapter", "Adapted"))
