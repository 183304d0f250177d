"""A run with an adapter, which calls the phases in the modules `adapter_*` and keeps their results."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import replace

from gong.findings import Kind
from gong.harness.cluster.clients import READS, Client
from gong.harness.cluster.final_reads import Service
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.observations import Loaded, Quiet
from gong.harness.run.phases.adapter_bugs import Bugs
from gong.harness.run.phases.adapter_clients import Clients
from gong.harness.run.phases.adapter_end import collect_ends
from gong.harness.run.phases.adapter_healing import (
    let_settle,
    no_new_work,
    node_down,
    wait_healthy,
    wait_until_quiet,
)
from gong.harness.run.phases.adapter_load import load_for, loading_with, rehearsals_of, run_load
from gong.harness.run.phases.adapter_probes import (
    Probers,
    all_nodes_from,
    open_probers,
    probe_patience_s,
)
from gong.harness.run.phases.adapter_reads import read_healed_nodes, read_healthy_nodes
from gong.harness.run.phases.adapter_start import (
    InitialReads,
    Unfit,
    fit_workload,
    read_initially,
    refuse_unfit_workload,
    start_nodes,
    try_values,
)
from gong.harness.run.phases.client_methods import returned_classes
from gong.harness.run.phases.cluster_run import ClusterRun
from gong.harness.run.phases.final_reader import FinalReader
from gong.harness.run.phases.leaders import keys_by_node
from gong.harness.run.phases.load import write_once_keys
from gong.harness.run.phases.probes import (
    excuse_refusals,
    needs_probes,
    probe,
    recovery_of_replicas,
    retry_suspects,
)
from gong.harness.run.phases.readers import NodeReads, Readers, choose_readers
from gong.harness.run.phases.recovery import Recovery
from gong.harness.run.phases.responses import Responses
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.workloads import Load, Workload


class AdapterRun(ClusterRun):
    """The `SystemUnderTest` of an adapter. A pytest test has one for each of its loads."""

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
        super().__init__(cluster, context)
        self._topology, self._service = topology, service or Service()
        self._clients = Clients(cluster, context, topology, processes)
        self._value_bytes_max: int | None = cluster.system.value_bytes_max
        self._initial_reads = InitialReads()
        self._unfit = Kind.CUT_SHORT
        """The kind of the problem that `fit` has returned."""
        self._reads: Collection[str] = ()
        """The operations that need a result. For a user's workload, only the final check can tell."""
        self.client: object = None
        """One of the adapter's clients."""
        self.workload: Workload
        """The workload as the client runs it. `fit` sets it."""
        self._regulars: Sequence[Client] = ()
        self._responses: Responses
        """`load` sets both."""

    async def start(self) -> None:
        """Start all nodes; raises StartError."""
        refuse_unfit_workload(self._context, lambda: returned_classes(self.cluster.system))
        try:
            await start_nodes(self.cluster, self._context.progress)
        finally:
            self._started = replace(self._started, program=self.cluster.program)

    async def wait_ready(self) -> str | None:
        """Prepare the workload of the run. Return the reason if that fails."""
        context = self._context
        workload = context.test.own_workload or context.options.workload
        if (problem := await self.fit(workload, keys=context.options.keys)) is not None:
            context.remarks.problem_kind = self._unfit
            return problem
        tried = await try_values(self.cluster, context, self.workload, self.client)
        self._started = replace(self._started, knows_absent=tried.knows_absent)
        self._value_bytes_max = tried.bytes_max
        return await self.read_initially()

    async def fit(
        self, workload: Workload | str, *, keys: int | None, nodes: Sequence[int] = ()
    ) -> str | None:
        """Fit the workload to a client of one of the nodes. Return the reason if that fails."""
        places = [self.cluster.client_places[node - 1] for node in nodes or self.cluster.nodes]
        consistency, program = self._context.options.consistency, self._started.program
        try:
            self.workload, self.client, started = await fit_workload(
                workload, self._clients, places, keys=keys, consistency=consistency
            )
        except Unfit as unfit:
            self._started = replace(unfit.started, program=program)
            self._unfit = unfit.kind
            return str(unfit)
        self._started = replace(started, program=program)
        self._reads = READS if isinstance(workload, str) else ()
        self._loaded = Loaded(asked=self.workload.operations)
        return None

    async def read_initially(self) -> str | None:
        """Perform the final reads before the load. Describe a bug in them."""
        self._initial_reads = await read_initially(
            self.workload, self._clients, self._context, self._topology
        )
        return self._initial_reads.problem

    async def load(self) -> None:
        """Run the workload's load at the rate given in the options."""
        context, workload = self._context, self.workload
        clients = self._create_clients()
        load = self._prepare_load(clients, recovery_of_replicas(workload, context))
        workers = [*map(self._responses.worker, clients)]
        async with loading_with(clients, self.cluster, context) as failed:
            loaded = await run_load(
                workload, load, workers, context, self.control, responses=self._responses
            )
        self._loaded = replace(loaded, failed_maintenance=failed)

    def _create_clients(self) -> list[Client]:
        """Return the regular clients of the load, and then those that stand by."""
        options = self._context.options
        count = options.clients + self._topology.standbys(self.workload, options)
        clients = [self._clients.create(number) for number in range(count)]
        self._regulars = clients[: options.clients]
        return clients

    def _prepare_load(self, clients: Sequence[Client], recovery: Recovery) -> Load:
        """Begin to follow the responses, and return the load for these clients."""
        self._responses = Responses(
            self.workload,
            self._context,
            recovery=recovery,
            service=self._service,
            sole_writer=self.cluster.sole_writer,
            client_type=type(self.client),
            bugs=Bugs(
                self.cluster,
                self._topology,
                self._started.client,
                self._reads,
                rehearsals_of(self.workload, self._context, self.control),
            ),
            stop=self.control.stop,
        )
        # A load that is cancelled returns nothing.
        self._loaded = replace(self._loaded, early_answers=self._responses.early_answers)
        limit = self._value_bytes_max
        return load_for(self.workload, clients, self._context, self.control, value_bytes_max=limit)

    async def wait_serving(self) -> str | None:
        """Wait until every node is healthy."""
        return await wait_healthy(self.cluster, self._context, self._topology, self.workload)

    async def read_finally(self) -> str | None:
        """Read every key from each node, once the system has had the time that it needs to settle."""
        readers = self._choose_readers()
        return await self._read_healed(readers, await self._settle(readers, no_new_work))

    async def read_during_faults(self) -> None:
        """Try the final reads on the healthy nodes, which may be right not to respond."""
        readers = self._choose_readers()
        if self._topology.waits_for_quiet(self.workload):
            self._healed = replace(self._healed, quiet=Quiet("cut short"))
        else:
            await let_settle(self.cluster.system, self._context, self.workload)
        unchecked = FinalReader(self.control, self._context.random)
        await read_healthy_nodes(self.cluster, readers, await self._node_reads(unchecked))

    def _choose_readers(self) -> Readers:
        keys = len(self.control.keys)
        return choose_readers(
            self.cluster, self._context, self._topology, self._clients, self._service, keys=keys
        )

    async def _settle(
        self, readers: Readers, when_idle: Callable[[], Awaitable[bool]]
    ) -> frozenset[str]:
        """Let the system finish its work. Return the last results if gong has read it meanwhile."""
        if not self._topology.waits_for_quiet(self.workload):
            await let_settle(self.cluster.system, self._context, self.workload)
            return frozenset()
        self._healed = replace(self._healed, quiet=Quiet("cut short"))
        if self.cluster.unexpected_ends:
            return frozenset()
        quiet, results = await wait_until_quiet(
            self.cluster,
            self._context,
            self._topology,
            self.workload,
            readers,
            reads=lambda: self.workload.final(self.control.keys),
            initial_reads=self._initial_reads.events,
            when_idle=when_idle,
        )
        self._healed = replace(self._healed, quiet=quiet)
        return results

    async def _read_healed(self, readers: Readers, last_results: frozenset[str]) -> str | None:
        self._healed = await read_healed_nodes(
            self._healed,
            self.cluster,
            self._context,
            readers,
            await self._node_reads(self._reader),
            last_results=last_results,
            early_error=self._initial_reads.error,
        )
        return self._healed.stuck

    async def _node_reads(self, reader: FinalReader) -> NodeReads:
        keys = self.control.keys
        return NodeReads(
            workload=self.workload,
            keys=keys,
            held=await keys_by_node(self.cluster, self._context, keys),
            write_once={*write_once_keys(self.workload, self._context.options)},
            helpers=self._regulars,
            responses=self._responses,
            reader=reader,
        )

    async def probe_recovery(self) -> None:
        """Send the load's requests with new clients, whose operations the history does not show."""
        if not self._can_probe():
            return
        cluster, options = self.cluster, self._context.options
        places = [all_nodes_from(each, cluster.client_places) for each in range(options.clients)]
        async with open_probers(cluster, self._clients, self._responses, places) as probers:
            await self._probe(probers, probe_patience_s(cluster.system, self._topology, options))
        self._healed = await excuse_refusals(self._healed, self._responses.rate_limits)

    def _can_probe(self) -> bool:
        """Return whether there is a load to continue, and neither a node nor the adapter is broken."""
        is_needed = bool(self._regulars) and needs_probes(self._responses.recovery, self._context)
        return is_needed and not node_down(self.cluster) and not self._clients.defects

    async def _probe(self, probers: Probers, patience_s: float) -> None:
        recovery, workers = self._responses.recovery, probers.workers
        self._healed = await probe(
            self._healed, recovery, workers, self._context, patience_s=patience_s
        )
        self._healed = await retry_suspects(self._healed, recovery, workers, probers.by_node)

    def end(self) -> None:
        """Collect the unexpected server exits and the adapter bugs."""
        self._ends = collect_ends(
            self.cluster,
            self._topology,
            self._context.remarks,
            self._clients,
            has_loaded=bool(self._regulars),
        )
