"""What a stack needs to show that it recovers: each route of its clients must serve again."""

from collections.abc import Sequence
from typing import Final

import trio

from gong.harness.cluster.clients import Client
from gong.harness.cluster.interface import System
from gong.harness.cluster.network.interface import Network
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.roles import CLIENTS_ROLE, Layout
from gong.harness.run.phases.answers import Answers
from gong.harness.run.phases.control import LoadControl
from gong.harness.run.phases.probes import recovery_of_replicas
from gong.harness.run.phases.quiet import patience_for
from gong.harness.run.phases.recovery import ApplicationRecovery, Recovery
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import HEAL_TIMEOUT_S, Topology
from gong.harness.workloads import Request, Worker, Workload, play, time_limit
from gong.harness.workloads.load import Answered
from gong.history import Response

PATIENCE_MAX_S: Final = 300.0
"""Failing requests cost CPU time, so gong sends them for less time than it waits for lost work."""
_COUNT_EVERY_S: Final = 2.3


def route_of(client: Client, layout: Layout) -> object:
    """Return the nodes that a client calls."""
    entries = (role for caller, role in layout.calls if caller == CLIENTS_ROLE)
    return tuple(layout.partner(client.node.number, role) for role in entries)


def recovery_of_stack(
    workload: Workload, context: RunContext, topology: Topology, routes: Sequence[object]
) -> Recovery:
    """Return what follows a load whose clients have these routes.

    Only a model says that a request may be repeated, and invariants would count it twice.
    """
    if workload.model is None or topology.waits_for_quiet(workload):
        return ApplicationRecovery()
    recovery = recovery_of_replicas(workload, context)
    recovery.route_of = lambda request: routes[(request.client or 0) % len(routes)]
    return recovery


def noting(
    worker: Worker,
    client: Client,
    route: object,
    *,
    recovery: Recovery,
    workload: Workload,
    context: RunContext,
) -> Worker:
    """Return a worker of this client whose responses `recovery` sees with their exceptions."""
    if not isinstance(recovery, ApplicationRecovery):
        return worker  # the other kind follows the load itself
    stats, answers = context.fault_stats, Answers(workload)

    async def perform(request: Request) -> Response:
        response = await worker(request)
        answer = answers.of(request, response, client.last_error)
        answered = Answered(request, response)
        recovery.note(answered, answer, route=route, has_faults=bool(stats.faults))
        return response

    return perform


def stack_patience_s(system: System, topology: Topology, *, is_virtual: bool) -> float:
    """Return for how long after healing an operation may still fail."""
    patience = patience_for(system, topology, is_virtual=is_virtual)
    return system.start_timeout_s + (patience.settle_s or min(patience.broken_s, PATIENCE_MAX_S))


async def read_for_model(
    workload: Workload, clients: Sequence[Client], context: RunContext, control: LoadControl
) -> None:
    """Record the final reads before the probes can overwrite what a model would miss."""
    if workload.model is not None:
        for client in {each.node.number: each for each in clients}.values():
            reads = time_limit(workload.final(control.keys), HEAL_TIMEOUT_S)
            await play(reads, [control.counted(client.perform)], random=context.random)


async def follow_last_calls(network: Network) -> None:
    """Record the work after healing, such as a retry, until the journal is full."""
    if isinstance(network, Proxies) and (calls := network.calls):
        while calls.journal and calls.journal.is_complete:
            await trio.sleep(_COUNT_EVERY_S)
            calls.catch_up()
        network.stop_following_calls()
