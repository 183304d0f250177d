"""The phases in which the run of a stack differs from that of any adapter."""

from collections.abc import Sequence
from dataclasses import replace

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
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.observations import Loaded
from gong.harness.run.phases.adapter import AdapterRun
from gong.harness.run.phases.adapter_load import loading_with, run_load
from gong.harness.run.phases.adapter_probes import open_probers
from gong.harness.run.phases.probes import excuse_refusals, needs_probes, probe, retry_suspects
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.workloads import Worker


class StackRun(AdapterRun):
    """The `SystemUnderTest` of a stack, whose application must show that it recovers."""

    def __init__(self, cluster: SystemCluster, context: RunContext, topology: Topology) -> None:
        super().__init__(cluster, context, topology)
        assert isinstance(cluster.system, Stack)
        self._stack = cluster.system
        self._stuck: str | None = None
        """The node that has not come back from a repeated outage."""
        self._received_before: dict[str, int] = {}
        """The number of records that each stand-in had when the load began."""

    async def start(self) -> None:
        """Start all services; raises StartError."""
        await start_stack(self.cluster, self._stack, self._context)

    async def load(self) -> None:
        """Run the load. Without faults, virtual time lets gong wait on for requests that time out."""
        self._received_before = count_records(self.cluster, self._stack)
        options = self._context.options
        if options.faults or not options.virtual_time:
            self._loaded = await self._load_until_failure()
            return
        overdue = self._stack._overdue  # noqa: SLF001
        limit_s = max(PATIENCE_MAX_S, self._stack.settle_s)
        with overdue.keeping():
            self._loaded = await self._load_until_failure()
            never_answered = dict.fromkeys(await overdue.wait(limit_s), limit_s)
        self._loaded = replace(self._loaded, never_answered=never_answered)

    async def _load_until_failure(self) -> Loaded:
        cluster, context, workload = self.cluster, self._context, self.workload
        clients = self._create_clients()
        routes = [route_of(client, cluster.layout) for client in clients]
        recovery = recovery_of_stack(workload, context, self._topology, routes)
        load = self._prepare_load(clients, recovery)
        reads = self._initial_reads.served
        watch = FailureWatch(cluster, context, workload, self._clients.create(0), reads)
        workers = self._noting([*map(self._responses.worker, clients)], clients)
        async with (
            loading_with(clients, cluster, context) as failed,
            ending_at_failure(watch, context, self.control.stop),
        ):
            loaded = await run_load(
                workload, load, workers, context, self.control, responses=self._responses
            )
        return replace(loaded, failed_maintenance=failed)

    def _noting(self, workers: Sequence[Worker], clients: Sequence[Client]) -> list[Worker]:
        return [
            noting(
                worker,
                client,
                route_of(client, self.cluster.layout),
                recovery=self._responses.recovery,
                workload=self.workload,
                context=self._context,
            )
            for worker, client in zip(workers, clients, strict=True)
        ]

    async def read_finally(self) -> str | None:
        """Repeat the masked outages and read. If there are invariants, probe in between."""
        async with trio.open_nursery() as following:
            following.start_soon(follow_last_calls, self.cluster.network)
            readers = self._choose_readers()
            if not self._topology.waits_for_quiet(self.workload):
                await self._repeat_outages()
            results = await self._settle(readers, self._give_new_work)
            problem = await self._read_healed(readers, results)
            following.cancel_scope.cancel()
        return self._stuck or problem

    async def _repeat_outages(self) -> None:
        if self._context.fault_stats.faults and self._responses.recovery.rest is not None:
            self._stuck = await repeat_masked_outages(
                self.cluster, self._context, self._topology, self.workload
            )

    async def _give_new_work(self) -> bool:
        """Probe once the invariants hold. They then also show whether the workers have recovered."""
        context, control, recovery = self._context, self.control, self._responses.recovery
        if not needs_probes(recovery, context):
            return False
        await self._repeat_outages()
        if self._stuck:
            return True
        async with closing_all(clients := self._regulars):
            await read_for_model(self.workload, clients, context, control)
            noted = self._noting([*map(self._responses.worker, clients)], clients)
            workers = [*map(control.counted, noted)]
            self._healed = await probe(
                self._healed,
                recovery,
                workers,
                context,
                patience_s=self._patience_s(),
                played=control.played,
            )
            self._healed = await retry_suspects(self._healed, recovery, workers)
        return True

    async def probe_recovery(self) -> None:
        """Probe each client's route, unless the wait for the invariants has done that."""
        if self._topology.waits_for_quiet(self.workload) or not self._can_probe():
            return
        places = [[client.node] for client in self._regulars]
        async with open_probers(self.cluster, self._clients, self._responses, places) as probers:
            workers = self._noting(probers.workers, probers.first_clients)
            await self._probe(probers._replace(workers=workers), self._patience_s())
        self._healed = await excuse_refusals(self._healed, self._responses.rate_limits)

    def _patience_s(self) -> float:
        is_virtual = self._context.options.virtual_time
        return stack_patience_s(self._stack, self._topology, is_virtual=is_virtual)

    def end(self) -> None:
        """Also review the stand-ins, and note the roles to which no service has connected."""
        super().end()
        cluster, stack, remarks = self.cluster, self._stack, self._context.remarks
        missed_ids = review_stand_ins(cluster, stack, remarks, after=self._received_before)
        ends = replace(self._ends, missed_ids=missed_ids)
        self._ends = with_unused_roles(ends, cluster, stack, remarks)
