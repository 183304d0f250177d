"""The load of a run with an adapter."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from functools import partial

import trio

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.final_reads import Service
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.observations import Loaded
from gong.harness.run.phases.adapter_bugs import Bugs
from gong.harness.run.phases.adapter_start import Ready
from gong.harness.run.phases.control import LoadControl
from gong.harness.run.phases.load import play_load, with_write_once_keys, write_load_log
from gong.harness.run.phases.maintenance import maintaining
from gong.harness.run.phases.recovery import Recovery
from gong.harness.run.phases.responses import Responses
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.workloads import Load, Worker, Workload
from gong.harness.workloads.custom import CustomLoad
from gong.harness.workloads.key_turnover import with_turnover
from gong.harness.workloads.per_client import seeded, with_standbys
from gong.harness.workloads.transactions import TransactionsLoad


@dataclass(frozen=True, slots=True, kw_only=True)
class Loading:
    """A load that has begun. The final reads and the probes continue with its clients."""

    ready: Ready
    load: Load
    regulars: Sequence[Client]
    """The clients that do not only stand by."""
    responses: Responses
    control: LoadControl
    service: Service
    """What each node has served. Several loads on one cluster share it."""

    @property
    def workload(self) -> Workload:
        """The workload as the client runs it."""
        return self.ready.workload


def create_clients(ready: Ready, context: RunContext, topology: Topology) -> list[Client]:
    """Return the regular clients of the load, and then those that stand by."""
    count = context.options.clients + topology.standbys(ready.workload, context.options)
    return [ready.clients.create(number) for number in range(count)]


def begin_load(
    ready: Ready,
    clients: Sequence[Client],
    recovery: Recovery,
    *,
    cluster: SystemCluster,
    context: RunContext,
    topology: Topology,
    control: LoadControl,
    service: Service,
) -> Loading:
    """Begin to follow the responses of these clients, and generate their load."""
    workload = ready.workload
    if isinstance(workload.load, CustomLoad):
        context.progress.methods = sorted(workload.load.methods)
    responses = Responses(
        workload,
        context,
        recovery=recovery,
        service=service,
        sole_writer=cluster.sole_writer,
        client_type=type(ready.client),
        bugs=Bugs(cluster, topology, ready.outline, ready.reads, context.progress),
        stop=control.stop,
    )
    return Loading(
        ready=ready,
        load=_load_for(workload, clients, context, control, value_bytes_max=ready.value_bytes_max),
        regulars=clients[: context.options.clients],
        responses=responses,
        control=control,
        service=service,
    )


def _load_for(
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


async def run_load(loading: Loading, workers: Sequence[Worker], context: RunContext) -> Loaded:
    """Run the load with workers of its `responses`, until it ends or is stopped."""
    responses, control = loading.responses, loading.control
    loaded = await play_load(
        loading.workload, loading.load, workers, context, control, recovery=responses.recovery
    )
    responses.end_load()
    return replace(loaded, early_answers=responses.early_answers)
