"""Open new clients of an adapter for the probes, whose operations the history does not show."""

import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import NamedTuple

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.planning.options import RunOptions
from gong.harness.run.phases.adapter_clients import Clients
from gong.harness.run.phases.adapter_healing import node_down
from gong.harness.run.phases.adapter_load import Loading
from gong.harness.run.phases.probes import needs_probes, probe, retry_suspects
from gong.harness.run.phases.recovery import Recovery
from gong.harness.run.phases.replica_recovery import rotating
from gong.harness.run.phases.responses import Responses
from gong.harness.run.phases.results import Results
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.workloads import Worker
from gong.history import Recorder


class Probers(NamedTuple):
    """The workers that send the probes."""

    workers: Sequence[Worker]
    """One for each regular client of the load."""
    first_clients: Sequence[Client]
    """The client with which each worker begins."""
    by_node: dict[str, Worker]


@asynccontextmanager
async def open_probers(
    cluster: SystemCluster, clients: Clients, responses: Responses, places: Sequence[Sequence[Node]]
) -> AsyncIterator[Probers]:
    """Open a worker for each list of `places`, which tries those nodes in turn."""
    # The clients of a group have one process number, which an unknown outcome retires.
    scratch = partial(Recorder, None, time.monotonic_ns, keep_events=True)
    groups = [
        [clients.create(number, place).with_recorder(scratch()) for place in nodes]
        for number, nodes in enumerate(places)
    ]
    members = (each for group in groups[:1] for each in group if each.node.number in cluster.nodes)
    by_node = {client.node.name: responses.probing_worker(client) for client in members}
    responses.rate_limits.begin_phase()
    async with closing_all([client for group in groups for client in group]):
        workers = [rotating([*map(responses.probing_worker, group)]) for group in groups]
        yield Probers(workers, [group[0] for group in groups], by_node)


def can_probe(loading: Loading, cluster: SystemCluster, context: RunContext) -> bool:
    """Return whether the load needs probes, and neither a node nor the adapter is broken."""
    is_needed = needs_probes(loading.responses.recovery, context)
    return is_needed and not node_down(cluster) and not loading.ready.clients.defects


async def send_probes(
    probers: Probers, recovery: Recovery, context: RunContext, results: Results, patience_s: float
) -> None:
    """Continue the load, and then repeat the suspect requests."""
    workers = probers.workers
    results.healed = await probe(results.healed, recovery, workers, context, patience_s=patience_s)
    results.healed = await retry_suspects(results.healed, recovery, workers, probers.by_node)


def all_nodes_from(client: int, places: Sequence[Node]) -> Sequence[Node]:
    """Return the nodes that a client tries in turn. The new primary may have had no client."""
    first = client % len(places)
    return (*places[first:], *places[:first])


def probe_patience_s(system: System, topology: Topology, options: RunOptions) -> float:
    """Return for how long after the final reads an operation may still fail."""
    serving_s = topology.heal_limits(system).serving_s
    return max(serving_s, system.settle_s, options.progress_within_s or 0)
