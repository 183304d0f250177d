"""Find the code for each kind of stack."""

from gong.harness.applications.antithesis.stack import TemplateStack
from gong.harness.applications.run.factory import Stacked
from gong.harness.applications.stack.stack import Stack
from gong.harness.cluster.interface import System
from gong.harness.run.user_tests.definition import Test
lazy from gong.harness.applications.antithesis import system


def factory_for_stack(test: Test, adapter: System) -> Stacked:
    """Create the factory of a system that has roles. Raises InputError."""
    if isinstance(adapter, TemplateStack):
        return system.Templated(test, adapter)
    assert isinstance(adapter, Stack), "only stacks have roles"
    return Stacked(test, adapter)
