"""The load of a run with an adapter."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial

import trio

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.observations import Loaded
from gong.harness.run.phases.control import LoadControl
from gong.harness.run.phases.load import play_load, with_write_once_keys, write_load_log
from gong.harness.run.phases.maintenance import maintaining
from gong.harness.run.phases.rehearsal import Rehearsals
from gong.harness.run.phases.responses import Responses
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.workloads import Load, Worker, Workload
from gong.harness.workloads.custom import CustomLoad
from gong.harness.workloads.key_turnover import with_turnover
from gong.harness.workloads.per_client import seeded, with_standbys
from gong.harness.workloads.transactions import TransactionsLoad


def load_for(
    workload: Workload,
    clients: Sequence[Client],
    context: RunContext,
    control: LoadControl,
    *,
    value_bytes_max: int | None,
) -> Load:
    """Return the workload's load as the options vary it. Any clients after the regular ones stand by."""
    options, load = context.options, workload.load
    if options.writes_per_key:
        has_new_keys = (options.write_once_keys or 0) > 1 and value_bytes_max is not None
        load = with_turnover(load, options.writes_per_key, has_new_keys=has_new_keys)
    if options.read_all_share and isinstance(load, TransactionsLoad):
        load = replace(load, read_all_share=options.read_all_share)
    if workload.any_client:
        load = seeded(load, seed=options.seed, clients=len(clients))
    load = with_write_once_keys(workload, load, context, control, value_bytes_max=value_bytes_max)
    if len(clients) > options.clients:
        load = with_standbys(
            load,
            nodes=[client.node.number for client in clients],
            timeout_s=clients[0].system.operation_timeout_s,
            accesses=workload.accesses,
        )
    return load


def rehearsals_of(fitted: Workload, context: RunContext, control: LoadControl) -> Rehearsals | None:
    """Return what looks for bugs in a user's workload. A pytest test ends its loads itself."""
    own, options = context.test.own_workload, context.options
    if own is None or options.test == PYTEST or options.full_length:
        return None
    assert isinstance(fitted.load, CustomLoad)
    return Rehearsals(own, fitted.load.methods, context.history, lambda: control.keys)


@asynccontextmanager
async def loading_with(
    clients: Sequence[Client], cluster: SystemCluster, context: RunContext
) -> AsyncIterator[dict[str, str]]:
    """Keep the clients open during the block, and call the adapter's maintenance meanwhile.

    After the block, the result has an error for each method of maintenance that never succeeded.
    """
    options, log = context.options, partial(write_load_log, context.directory)
    async with closing_all(clients), maintaining(cluster, context, log) as failed:
        if not (options.virtual_time or options.test == PYTEST):
            limit_s = min(cluster.system.operation_timeout_s, options.time_limit_s / 4)
            await _connect(clients[: options.clients], limit_s)
        yield failed


async def _connect(clients: Sequence[Client], limit_s: float) -> None:
    """Create the clients before the load, which would show the time for that as an outage."""

    async def connect(client: Client) -> None:
        try:
            await client.session()
        except Exception as error:  # its first operation tries again, and records the error
            client.note(error)

    with trio.move_on_after(limit_s):
        async with trio.open_nursery() as connecting:
            for client in clients:
                connecting.start_soon(connect, client)


async def run_load(
    workload: Workload,
    load: Load,
    workers: Sequence[Worker],
    context: RunContext,
    control: LoadControl,
    *,
    responses: Responses,
) -> Loaded:
    """Run the load with workers of `responses`, until it ends or is stopped."""
    loaded = await play_load(workload, load, workers, context, control, recovery=responses.recovery)
    responses.end_load()
    return replace(loaded, early_answers=responses.early_answers)
