"""The steps from a healed system to the final reads of an adapter's load."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Final

from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.observations import Quiet
from gong.harness.run.phases.adapter_healing import (
    let_settle,
    no_new_work,
    wait_until_quiet,
)
from gong.harness.run.phases.adapter_load import Loading
from gong.harness.run.phases.adapter_reads import read_healed_nodes, read_healthy_nodes
from gong.harness.run.phases.final_reader import FinalReader
from gong.harness.run.phases.leaders import keys_by_node
from gong.harness.run.phases.load import write_once_keys
from gong.harness.run.phases.readers import NodeReads, choose_readers
from gong.harness.run.phases.results import Results
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology


class FinalPhase:
    """Lets the system settle after one load, and reads it. It updates `results.healed`."""

    def __init__(
        self,
        loading: Loading,
        cluster: SystemCluster,
        context: RunContext,
        topology: Topology,
        results: Results,
    ) -> None:
        self._loading, self._cluster, self._context = loading, cluster, context
        self._topology, self._results = topology, results
        clients, keys = loading.ready.clients, len(loading.control.keys)
        self._readers: Final = choose_readers(
            cluster, context, topology, clients, loading.service, keys=keys
        )

    async def read_finally(
        self, reader: FinalReader, when_idle: Callable[[], Awaitable[bool]] = no_new_work
    ) -> str | None:
        """Read every key from each node, once the system has settled. Return the problem, if any."""
        last_results = await self._settle(when_idle)
        self._results.healed = await read_healed_nodes(
            self._results.healed,
            self._cluster,
            self._context,
            self._readers,
            await self._node_reads(reader),
            last_results=last_results,
            early_error=self._loading.ready.initial_reads.error,
        )
        return self._results.healed.stuck

    async def read_during_faults(self) -> None:
        """Try the final reads on the healthy nodes, which may be right not to respond."""
        workload = self._loading.workload
        if self._topology.waits_for_quiet(workload):
            self._note(Quiet("cut short"))
        else:
            await let_settle(self._cluster.system, self._context, workload)
        unchecked = FinalReader(self._loading.control, self._context.random)
        await read_healthy_nodes(self._cluster, self._readers, await self._node_reads(unchecked))

    async def _settle(self, when_idle: Callable[[], Awaitable[bool]]) -> frozenset[str]:
        """Let the system finish its work. Return the last results if gong has read it meanwhile."""
        workload, control = self._loading.workload, self._loading.control
        if not self._topology.waits_for_quiet(workload):
            await let_settle(self._cluster.system, self._context, workload)
            return frozenset()
        self._note(Quiet("cut short"))
        if self._cluster.unexpected_ends:
            return frozenset()
        quiet, last_results = await wait_until_quiet(
            self._cluster,
            self._context,
            self._topology,
            workload,
            self._readers,
            reads=lambda: workload.final(control.keys),
            initial_reads=self._loading.ready.initial_reads.events,
            when_idle=when_idle,
        )
        self._note(quiet)
        return last_results

    def _note(self, quiet: Quiet | None) -> None:
        self._results.healed = replace(self._results.healed, quiet=quiet)

    async def _node_reads(self, reader: FinalReader) -> NodeReads:
        loading, keys = self._loading, self._loading.control.keys
        return NodeReads(
            workload=loading.workload,
            keys=keys,
            held=await keys_by_node(self._cluster, self._context, keys),
            write_once={*write_once_keys(loading.workload, self._context.options)},
            helpers=loading.regulars,
            responses=loading.responses,
            reader=reader,
        )
