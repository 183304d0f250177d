"""List every value that a stack was given, so that a run can find the secrets among them."""

import os
from collections.abc import Iterator

from gong.harness.applications.stack.dependency import Dependency
from gong.harness.applications.stack.stack import Stack
from gong.harness.containers.container import File
from gong.harness.formatting.secret_values import Variable


def variables_of(stack: Stack) -> Iterator[Variable]:
    """Yield the values, each with its name if it has one."""
    deployment = stack.deployment
    yield from stack._shared.items()  # noqa: SLF001
    yield from deployment.variables.items()
    for mount in (
        each for container in deployment.containers.values() for each in container.mounts
    ):
        if isinstance(mount, File) and mount.is_secret:
            yield "secret", os.fsdecode(mount.contents)
    late = [job.command for job in deployment.jobs if job.is_late]
    for part in *stack._parts.values(), *deployment.like.values(), *stack._migrations, *late:  # noqa: SLF001
        if isinstance(part, Dependency):
            yield from part.variables()
        else:
            yield "", part.script
            yield from ((name, str(value)) for name, value in part.env.items())
