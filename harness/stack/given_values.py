"""List every value that a stack was given, so that a run can find the secrets among them."""

import os
from collections.abc import Iterator

from gong.harness.secret_values import Variable
from gong.harness.stack.dependency import Dependency
from gong.harness.stack.stack import Stack


def variables_of(stack: Stack) -> Iterator[Variable]:
    """Yield the values, each with its name if it has one."""
    deployment = stack.deployment
    yield from stack._shared.items()  # noqa: SLF001
    yield from (("secret", os.fsdecode(each)) for each in deployment.secrets.values())
    for part in *stack._parts.values(), *stack._migrations, *deployment.late_commands:  # noqa: SLF001
        if isinstance(part, Dependency):
            yield from part.variables()
        else:
            yield "", part.script
            yield from ((name, str(value)) for name, value in part.env.items())
