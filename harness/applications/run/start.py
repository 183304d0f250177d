"""Start a stack from the files of an earlier set-up, or create them if that is the run's purpose."""

from contextlib import suppress
from functools import partial

import trio

from gong.harness.applications.stack import migrations
from gong.harness.applications.stack.client import StackClient
from gong.harness.applications.stack.stack import Stack
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.phases.adapter_start import refuse_unfit_workload, start_nodes
from gong.harness.run.phases.client_methods import ClientClasses
from gong.harness.run.system_under_test import RunContext


async def start_stack(cluster: SystemCluster, stack: Stack, context: RunContext) -> None:
    """Start all services; raises StartError."""
    if migrations.wanted_stage():
        await _save_set_up(cluster, stack, context)
        raise migrations.Migrated("the files have been saved")
    refuse_unfit_workload(context, partial(_client_classes, stack))  # a set-up serves any workload
    if context.options.virtual_time:
        await trio.to_thread.run_sync(stack._gong_restore, abandon_on_cancel=True)  # noqa: SLF001
    await start_nodes(cluster, context.progress)


def _client_classes(stack: Stack) -> ClientClasses | None:
    if type(stack).client is not Stack.client:
        return None
    roles = [role.replace("-", "_") for role in stack.layout.listening]
    return ClientClasses([stack._client], added=roles, base=StackClient)  # noqa: SLF001


async def _save_set_up(cluster: SystemCluster, stack: Stack, context: RunContext) -> None:
    layout, earlier = cluster.layout, migrations.temporary_files()
    with suppress(migrations.Migrated):
        await start_nodes(cluster, context.progress)
    if migrations.wanted_stage() == "migrations":
        require = stack._gong_require_saved_state  # noqa: SLF001
        await trio.to_thread.run_sync(require, cluster.client_places[0], abandon_on_cancel=True)
    # A kill would empty unlogged tables, and make each run begin with a recovery.
    for node in (each for stage in reversed(layout.stages) for each in layout.nodes_in(stage)):
        is_dependency = layout.role_of(node) in layout.dependencies
        await cluster.terminate(node, stack.start_timeout_s if is_dependency else None)
    migrations.store(sorted(migrations.temporary_files() - earlier))
