"""Find the code for each kind of system.

That code builds on `run`, so this module imports upwards. It does so inside its functions, because a
run should load only the kind that it uses.
"""

from gong.harness.adapters.catalogue import MAELSTROM_TEST, OWN, UnknownSystem
from gong.harness.cluster.roles import WithRoles
from gong.harness.errors import UserCodeError, as_input_error
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.run.user_tests.definition import Test, adapter_of
lazy from gong.harness.applications.antithesis.definition import test_of_file
lazy from gong.harness.applications.kinds import factory_for_stack
lazy from gong.harness.maelstrom.exercise import Exercise
lazy from gong.harness.maelstrom.protocol.workloads import WORKLOADS
lazy from gong.harness.run.factories.adapter import Adapted
lazy from gong.harness.store.system import OwnReplicas


def factory_for(system_name: str, test: Test) -> SystemFactory:
    """Create the factory of a test's system. Raises InputError."""
    kind = system_name.partition(":")[0]
    if kind == OWN:
        return OwnReplicas(test)
    if kind == MAELSTROM_TEST:
        return Exercise(test)
    with as_input_error(UnknownSystem, UserCodeError, where="--system"):
        adapter = adapter_of(test.system)
    if isinstance(adapter, WithRoles):
        return factory_for_stack(test, adapter)
    return Adapted(test, adapter)


def test_of_compose_file(path: str) -> Test:
    """Return the test that runs the test templates of a Compose file. Raises InputError."""
    return test_of_file(path)


def is_maelstrom_workload(name: str | None) -> bool:
    """Return whether `gong maelstrom test` has a workload of this name."""
    return name in WORKLOADS
