"""The load of a run with an adapter, and the clients that the other phases use too."""

from collections.abc import Sequence
from dataclasses import replace

import trio

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.final_reads import Service
from gong.harness.cluster.interface import Node
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Ends
from gong.harness.run.phases.loading import Loading
from gong.harness.run.phases.maintenance import maintaining
from gong.harness.run.phases.rate_limits import RateLimits
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.timeline.access import Access
from gong.harness.timeline.client_errors import Tracebacks
from gong.harness.workloads import (
    Request,
    Worker,
    Workload,
)
from gong.harness.workloads.key_turnover import with_turnover
from gong.harness.workloads.per_client import STANDBYS_PER_NODE, seeded, with_standbys
from gong.harness.workloads.transactions import TransactionsLoad
from gong.history import Event, Ok, Response


def concurrency_of(options: RunOptions) -> int:
    """Return the number of clients: the regular ones, and each node's standbys and final reader."""
    return options.clients + options.replicas * (STANDBYS_PER_NODE + 1)


class AdapterLoad(Loading):
    """The nodes of one run, and the clients of one load."""

    def __init__(
        self,
        cluster: SystemCluster,
        context: RunContext,
        topology: Topology,
        *,
        service: Service | None = None,
        processes: range | None = None,
    ) -> None:
        """Several loads on one cluster share `service`, and start their `processes` apart."""
        super().__init__(context)
        self.cluster = cluster
        self.workload: Workload
        """The workload as the client runs it. `fit` sets it."""
        self._system, self._topology = cluster.system, topology
        self._value_bytes_max = cluster.system.value_bytes_max
        self._processes = processes or range(concurrency_of(context.options))
        self._clients: list[Client] = []
        self._tracebacks = Tracebacks()
        self._regulars: list[Client] = []
        self._initial_reads: Sequence[Event] = ()
        self._served_initially: list[tuple[Request, Ok]] = []
        self._early_error = ""
        """How the final reads failed before the load, if that counts."""
        self._service = service or Service()
        self._rate_limits = RateLimits(lambda: bool(context.fault_stats.faults))
        self._ends = Ends(last_words=cluster.reported, launches=cluster.launches)

    async def load(self) -> None:
        """Run the workload's load at the rate given in the options."""
        options, workload = self._context.options, self.workload
        count = options.clients + self._standbys()
        clients = [self._client(number) for number in range(count)]
        self._regulars, load = clients[: options.clients], workload.load
        if options.writes_per_key:
            has_new_keys = (options.write_once_keys or 0) > 1 and self._value_bytes_max is not None
            load = with_turnover(load, options.writes_per_key, has_new_keys=has_new_keys)
        if options.read_all_share and isinstance(load, TransactionsLoad):
            load = replace(load, read_all_share=options.read_all_share)
        if workload.any_client:
            load = seeded(load, seed=options.seed, clients=count)
        load = self._with_write_once_keys(workload, load)
        if count > options.clients:
            nodes = [client.node.number for client in clients]
            load = with_standbys(
                load,
                nodes=nodes,
                timeout_s=self._system.operation_timeout_s,
                accesses=workload.accesses,
            )
        async with (
            closing_all(clients),
            maintaining(self.cluster, self._context, self._log) as failed,
        ):
            if not (options.virtual_time or options.test == PYTEST):
                await self._connect(self._regulars)
            await self._play_load(workload, load, [self._worker(client) for client in clients])
        self._loaded = replace(self._loaded, failed_maintenance=failed)

    def _standbys(self) -> int:
        """Return the number of spare clients, which can read from a node that a fault has cut off."""
        options, workload = self._context.options, self.workload
        # Without reads, standby clients would mostly add operations with unknown outcomes.
        has_reads = any(map(workload.accesses.is_read, workload.operations))
        is_useful = options.nemesis and workload.any_client and has_reads
        return STANDBYS_PER_NODE * options.replicas if is_useful else 0

    async def _connect(self, clients: Sequence[Client]) -> None:
        """Create the clients before the load, which would show the time for that as an outage."""

        async def connect(client: Client) -> None:
            try:
                await client.session()
            except Exception as error:  # its first operation tries again, and records the error
                client.note(error)

        limit_s = min(self._system.operation_timeout_s, self._context.options.time_limit_s / 4)
        with trio.move_on_after(limit_s):
            async with trio.open_nursery() as connecting:
                for client in clients:
                    connecting.start_soon(connect, client)

    def _client(self, number: int, place: Node | None = None) -> Client:
        places, workload = self.cluster.client_places, self._context.test.own_workload
        has_model = workload is None or workload.model is not None
        client = Client(
            self._system,
            place or places[number % len(places)],
            self._context.recorder,
            number=self._processes[number],
            concurrency=self._processes.stop,
            converts=not has_model and self._topology.waits_for_quiet(workload),
        )
        client.tracebacks = self._tracebacks
        self._clients.append(client)
        return client

    def _worker(self, client: Client) -> Worker:
        send, stats = self._followed(client), self._context.fault_stats

        async def perform(request: Request) -> Response:
            called = trio.current_time()
            if not stats.faults:
                self._loaded.early_answers.setdefault(client.node.name, False)
            response = await send(request)
            self._note_writer(client, request, response, called)
            self._note_response(client, request, response)
            is_write = self.workload.accesses.of(request.f, request.value) is Access.WRITE
            is_ok, is_early = isinstance(response, Ok), not stats.faults
            self._service.note(
                client.node.number, is_write=is_write, is_ok=is_ok, is_early=is_early
            )
            if is_early and (is_ok or client.refusals):
                self._loaded.early_answers[client.node.name] = True
            return response

        return perform

    def _followed(self, client: Client) -> Worker:
        """Return a worker whose exceptions the checks of rate limits and of the recovery see."""
        send = self._rate_limits.following(client)

        async def perform(request: Request) -> Response:
            response = await send(request)
            self._recovery.errors[request.client] = client.last_error
            return response

        return perform

    def _note_writer(
        self, client: Client, request: Request, response: Response, called: float
    ) -> None:
        if (sole_writer := self.cluster.sole_writer) is None:
            return
        accesses = self.workload.accesses
        if accesses.has_only_read(request.f, request.value, response):
            return
        if accesses.of(request.f, request.value) is Access.WRITE:
            writer = response.node if isinstance(response, Ok) else None
            now = trio.current_time()
            sole_writer.note_write(client.node.name, writer=writer, called=called, now=now)
