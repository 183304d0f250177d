"""A run with an adapter. Its phases are in the modules `adapter_*`, and each passes a value to the next."""

from dataclasses import replace
from typing import Final

from gong.harness.cluster.final_reads import Service
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.phases.adapter_clients import Clients
from gong.harness.run.phases.adapter_end import collect_ends
from gong.harness.run.phases.adapter_final import FinalPhase
from gong.harness.run.phases.adapter_healing import wait_healthy
from gong.harness.run.phases.adapter_load import (
    Loading,
    begin_load,
    create_clients,
    loading_with,
    run_load,
)
from gong.harness.run.phases.adapter_probes import (
    all_nodes_from,
    can_probe,
    open_probers,
    probe_patience_s,
    send_probes,
)
from gong.harness.run.phases.adapter_start import Ready, get_ready, start_adapter
from gong.harness.run.phases.cluster_run import ClusterRun
from gong.harness.run.phases.probes import excuse_refusals, recovery_of_replicas
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology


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
        self.clients: Final = Clients(cluster, context, topology, processes)
        self.ready: Ready
        """`wait_ready` sets it, and a pytest test prepares its own."""
        self._loading: Loading | None = None

    async def start(self) -> None:
        """Start all nodes; raises StartError."""
        await start_adapter(self.cluster, self.context, self.results)

    async def wait_ready(self) -> str | None:
        """Prepare the workload of the run. Return the reason if that fails."""
        ready = await get_ready(
            self.cluster, self.context, self._topology, self.clients, self.results
        )
        if isinstance(ready, str):
            return ready
        self.ready = ready
        return None

    async def load(self) -> None:
        """Run the workload's load at the rate given in the options."""
        context, results = self.context, self.results
        clients = create_clients(self.ready, context, self._topology)
        self._loading = loading = begin_load(
            self.ready,
            clients,
            recovery_of_replicas(self.ready.workload, context),
            cluster=self.cluster,
            context=context,
            topology=self._topology,
            control=self.control,
            service=self._service,
        )
        # A load that is cancelled returns nothing.
        results.loaded = replace(results.loaded, early_answers=loading.responses.early_answers)
        workers = [*map(loading.responses.worker, clients)]
        async with loading_with(clients, self.cluster, context) as failed:
            loaded = await run_load(loading, workers, context)
        results.loaded = replace(loaded, failed_maintenance=failed)

    async def wait_serving(self) -> str | None:
        """Wait until every node is healthy."""
        return await wait_healthy(self.cluster, self.context, self._topology, self.ready.workload)

    async def read_finally(self) -> str | None:
        """Read every key from each node, once the system has had the time that it needs to settle."""
        return await self._final_phase().read_finally(self.reader)

    async def read_during_faults(self) -> None:
        """Try the final reads on the healthy nodes, which may be right not to respond."""
        await self._final_phase().read_during_faults()

    def _final_phase(self) -> FinalPhase:
        assert self._loading is not None
        return FinalPhase(self._loading, self.cluster, self.context, self._topology, self.results)

    async def probe_recovery(self) -> None:
        """Send the load's requests with new clients, whose operations the history does not show."""
        cluster, context, results = self.cluster, self.context, self.results
        if self._loading is None or not can_probe(self._loading, cluster, context):
            return
        responses, options = self._loading.responses, context.options
        places = [all_nodes_from(each, cluster.client_places) for each in range(options.clients)]
        async with open_probers(cluster, self.clients, responses, places) as probers:
            patience_s = probe_patience_s(cluster.system, self._topology, options)
            await send_probes(probers, responses.recovery, context, results, patience_s)
        results.healed = await excuse_refusals(results.healed, responses.rate_limits)

    def end(self) -> None:
        """Collect the unexpected server exits and the adapter bugs."""
        remarks, has_loaded = self.context.remarks, self._loading is not None
        self.results.ends = collect_ends(
            self.cluster, self._topology, remarks, self.clients, has_loaded=has_loaded
        )
