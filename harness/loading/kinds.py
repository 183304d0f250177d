"""Find the code for each kind of system. The imports are lazy, so that a run loads only its own kind."""

from gong.harness.adapters.catalogue import MAELSTROM_TEST, OWN, UnknownSystem
from gong.harness.cluster.interface import System
from gong.harness.cluster.roles import WithRoles
from gong.harness.errors import InputError, UserCodeError, as_input_error
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.run.topology import REPLICAS, Topology
from gong.harness.run.user_tests.definition import Test, adapter_of
from gong.harness.workloads.catalogue import WORKLOADS as BUILT_IN
lazy from gong.harness.applications.antithesis.definition import test_of_file
lazy from gong.harness.applications.kinds import factory_for_stack
lazy from gong.harness.applications.run.application import Application
lazy from gong.harness.maelstrom.exercise import Exercise
lazy from gong.harness.maelstrom.protocol.workloads import WORKLOADS
lazy from gong.harness.run.factories.adapter import Adapted
lazy from gong.harness.store.system import OwnReplicas


def factory_for(system_name: str, test: Test) -> SystemFactory:
    """Create the factory of a test's system. Raises InputError."""
    kind = system_name.partition(":")[0]
    if kind == MAELSTROM_TEST:
        return Exercise(test)
    name = test.workload
    if isinstance(name, str) and name not in BUILT_IN and is_maelstrom_workload(name):
        raise InputError(
            f"--workload: {name} is a workload of Maelstrom; run it with "
            f"`gong maelstrom test -w {name} --bin PROGRAM`"
        )
    if kind == OWN:
        return OwnReplicas(test)
    with as_input_error(UnknownSystem, UserCodeError, where="--system"):
        adapter = adapter_of(test.system)
    if isinstance(adapter, WithRoles):
        return factory_for_stack(test, adapter)
    return Adapted(test, adapter)


def topology_of(system: System) -> Topology:
    """Return how the nodes of a system relate to each other."""
    return Application(system) if isinstance(system, WithRoles) else REPLICAS


def test_of_compose_file(path: str) -> Test:
    """Return the test that runs the test templates of a Compose file. Raises InputError."""
    return test_of_file(path)


def is_maelstrom_workload(name: str | None) -> bool:
    """Return whether `gong maelstrom test` has a workload of this name."""
    return name in WORKLOADS
