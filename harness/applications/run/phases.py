"""The run of a stack. It has the phases of any adapter, with further steps between them."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

import trio

from gong.harness.applications.run.early_end import FailureWatch, ending_at_failure
from gong.harness.applications.run.masked_outages import repeat_masked_outages
from gong.harness.applications.run.recovery import (
    PATIENCE_MAX_S,
    follow_last_calls,
    noting,
    read_for_model,
    recovery_of_stack,
    route_of,
    stack_patience_s,
)
from gong.harness.applications.run.stand_ins import count_records, review_stand_ins
from gong.harness.applications.run.start import start_stack
from gong.harness.applications.run.unused_roles import with_unused_roles
from gong.harness.applications.stack.stack import Stack
from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.final_reads import Service
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.observations import Loaded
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
    can_probe,
    open_probers,
    send_probes,
)
from gong.harness.run.phases.adapter_start import Ready, get_ready
from gong.harness.run.phases.cluster_run import ClusterRun
from gong.harness.run.phases.probes import (
    excuse_refusals,
    needs_probes,
    probe,
    retry_suspects,
)
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.workloads import Worker


class StackRun(ClusterRun):
    """The `SystemUnderTest` of a stack, whose application must show that it recovers."""

    def __init__(self, cluster: SystemCluster, context: RunContext, topology: Topology) -> None:
        super().__init__(cluster, context)
        assert isinstance(cluster.system, Stack)
        self._stack, self._topology = cluster.system, topology
        self._clients = Clients(cluster, context, topology)
        self._ready: Ready
        self._loading: Loading | None = None
        self._stuck: str | None = None
        """The node that has not come back from a repeated outage."""
        self._received_before: dict[str, int] = {}
        """The number of records that each stand-in had when the load began."""

    async def start(self) -> None:
        """Start all services; raises StartError."""
        await start_stack(self.cluster, self._stack, self.context)

    async def wait_ready(self) -> str | None:
        """Prepare the workload of the run. Return the reason if that fails."""
        ready = await get_ready(
            self.cluster, self.context, self._topology, self._clients, self.results
        )
        if isinstance(ready, str):
            return ready
        self._ready = ready
        return None

    async def load(self) -> None:
        """Run the load. Without faults, virtual time lets gong wait on for requests that time out."""
        self._received_before = count_records(self.cluster, self._stack)
        options, results = self.context.options, self.results
        if options.faults or not options.virtual_time:
            results.loaded = await self._load_until_failure()
            return
        overdue = self._stack._overdue  # noqa: SLF001
        limit_s = max(PATIENCE_MAX_S, self._stack.settle_s)
        with overdue.keeping():
            results.loaded = await self._load_until_failure()
            never_answered = dict.fromkeys(await overdue.wait(limit_s), limit_s)
        results.loaded = replace(results.loaded, never_answered=never_answered)

    async def _load_until_failure(self) -> Loaded:
        cluster, context, ready, results = self.cluster, self.context, self._ready, self.results
        clients = create_clients(ready, context, self._topology)
        routes = [route_of(client, cluster.layout) for client in clients]
        self._loading = loading = begin_load(
            ready,
            clients,
            recovery_of_stack(ready.workload, context, self._topology, routes),
            cluster=cluster,
            context=context,
            topology=self._topology,
            control=self.control,
            service=Service(),
        )
        # A load that is cancelled returns nothing.
        results.loaded = replace(results.loaded, early_answers=loading.responses.early_answers)
        reads = ready.initial_reads.served
        watch = FailureWatch(cluster, context, ready.workload, self._clients.create(0), reads)
        workers = self._noting(loading, [*map(loading.responses.worker, clients)], clients)
        async with (
            loading_with(clients, cluster, context) as failed,
            ending_at_failure(watch, context, self.control.stop),
        ):
            loaded = await run_load(loading, workers, context)
        return replace(loaded, failed_maintenance=failed)

    def _noting(
        self, loading: Loading, workers: Sequence[Worker], clients: Sequence[Client]
    ) -> list[Worker]:
        return [
            noting(
                worker,
                client,
                route_of(client, self.cluster.layout),
                recovery=loading.responses.recovery,
                workload=loading.workload,
                context=self.context,
            )
            for worker, client in zip(workers, clients, strict=True)
        ]

    async def wait_serving(self) -> str | None:
        """Wait until every service is healthy."""
        return await wait_healthy(self.cluster, self.context, self._topology, self._ready.workload)

    async def read_finally(self) -> str | None:
        """Repeat the masked outages and read. If there are invariants, probe in between."""
        loading = self._loading
        assert loading is not None
        async with trio.open_nursery() as following:
            following.start_soon(follow_last_calls, self.cluster.network)
            final = FinalPhase(loading, self.cluster, self.context, self._topology, self.results)
            if not self._topology.waits_for_quiet(loading.workload):
                await self._repeat_outages(loading)
            problem = await final.read_finally(self.reader, partial(self._give_new_work, loading))
            following.cancel_scope.cancel()
        return self._stuck or problem

    async def _repeat_outages(self, loading: Loading) -> None:
        if self.context.fault_stats.faults and loading.responses.recovery.rest is not None:
            self._stuck = await repeat_masked_outages(
                self.cluster, self.context, self._topology, loading.workload
            )

    async def _give_new_work(self, loading: Loading) -> bool:
        """Probe once the invariants hold. They then also show whether the workers have recovered."""
        context, control, results = self.context, self.control, self.results
        recovery = loading.responses.recovery
        if not needs_probes(recovery, context):
            return False
        await self._repeat_outages(loading)
        if self._stuck:
            return True
        async with closing_all(clients := loading.regulars):
            await read_for_model(loading.workload, clients, context, control)
            noted = self._noting(loading, [*map(loading.responses.worker, clients)], clients)
            workers = [*map(control.counted, noted)]
            results.healed = await probe(
                results.healed,
                recovery,
                workers,
                context,
                patience_s=self._patience_s(),
                played=control.played,
            )
            results.healed = await retry_suspects(results.healed, recovery, workers)
        return True

    async def probe_recovery(self) -> None:
        """Probe each client's route, unless the wait for the invariants has done that."""
        loading, context, results = self._loading, self.context, self.results
        if loading is None or self._topology.waits_for_quiet(loading.workload):
            return
        if not can_probe(loading, self.cluster, context):
            return
        responses, places = loading.responses, [[client.node] for client in loading.regulars]
        async with open_probers(self.cluster, self._clients, responses, places) as probers:
            workers = self._noting(loading, probers.workers, probers.first_clients)
            noted = probers._replace(workers=workers)
            await send_probes(noted, responses.recovery, context, results, self._patience_s())
        results.healed = await excuse_refusals(results.healed, responses.rate_limits)

    def _patience_s(self) -> float:
        is_virtual = self.context.options.virtual_time
        return stack_patience_s(self._stack, self._topology, is_virtual=is_virtual)

    def end(self) -> None:
        """Collect the exits, review the stand-ins, and note the roles that no service has used."""
        cluster, stack, remarks = self.cluster, self._stack, self.context.remarks
        has_loaded = self._loading is not None
        ends = collect_ends(cluster, self._topology, remarks, self._clients, has_loaded=has_loaded)
        missed_ids = review_stand_ins(cluster, stack, remarks, after=self._received_before)
        ends = replace(ends, missed_ids=missed_ids)
        self.results.ends = with_unused_roles(ends, cluster, stack, remarks)
