"""Notice during the load that a run of a stack has failed for certain, so that it can end early.

gong reads the lists of effects now and then, without recording that. An effect too many does not go
away, whereas a missing one may still come, and that of a refused request may still be undone. A list
with several pages can repeat a row while it grows, so two reads in a row must agree.

This only ends the load. The run still heals, and its verdict comes from the final reads.
"""

import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, nullcontext
from typing import Final

import trio
from msgspec.structs import replace

from gong.harness.cluster.assertions import read_assertions
from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.log_findings import scan_logs
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.concurrency.waiting import notify
from gong.harness.run.checks.invariants import first_look
from gong.harness.run.phases.adapter_clients import UNUSED_PROCESS
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.workloads import Request, Workload
from gong.harness.workloads.effects import Effects
from gong.history import Event, Ok, Recorder
from gong.history.history import history_of
from gong.node.runtime.nursery import bare_errors

_PAUSE_MIN_S, _CONFIRMATION_S = 4.0, 1.0
_PAUSE_SHARE: Final = 0.2
"""The pause as a share of the load so far. The lists grow, and reading them must stay cheap."""
_READ_TIMEOUT_S: Final = 2.0


class FailureWatch:
    """Watches the load of one run."""

    def __init__(
        self,
        cluster: SystemCluster,
        context: RunContext,
        workload: Workload,
        client: Client | None = None,
        initial_reads: Sequence[tuple[Request, Ok]] = (),
    ) -> None:
        """`client` repeats the `initial_reads`, the final reads that succeeded before the load."""
        self._cluster, self._context, self._client = cluster, context, client
        self._invariants = [each for each in workload.invariants if isinstance(each, Effects)]
        lists = {each.effects for each in self._invariants}
        self._reads = [request for request, _ in initial_reads if request.f in lists]
        servers = {response.node for request, response in initial_reads if request.f in lists}
        self._calls_services = not servers <= cluster.layout.dependencies

    async def wait_failure(self) -> str:
        """Wait until the run has failed, and say how."""
        began, earlier = trio.current_time(), frozenset[str]()
        while True:
            pause_s = max(_PAUSE_MIN_S, _PAUSE_SHARE * (trio.current_time() - began))
            await trio.sleep(_CONFIRMATION_S if earlier else pause_s)
            if failure := self._failure_of_a_node():
                return failure
            if (reads := await self._read_effects()) is not None:
                load = [*self._context.recorder.events]
                found = await trio.to_thread.run_sync(self._excess_effects, load, reads)
                if found & earlier:
                    return min(found & earlier)
                earlier = found

    def _failure_of_a_node(self) -> str | None:
        cluster, context = self._cluster, self._context
        if cluster.has_unexpected_end():
            return "a node had exited"
        patterns = cluster.system.log_patterns
        if patterns and any(each.fails for each in scan_logs(cluster.logs, patterns)):
            return "a log had matched a pattern"
        faults = context.fault_stats.traits.values()
        if any(each.excuses_crashes for each in faults):
            return None  # only the final check can tell whether a broken assertion counts
        if any(each.result == "broken" for each in read_assertions(context.directory.path)):
            return "an assertion was broken"
        return None

    async def _read_effects(self) -> list[Event] | None:
        """Return the events of the reads, or None if there are none or a fault is in their way."""
        if self._client is None or not self._reads:
            return None
        network = self._cluster.network
        if isinstance(network, Proxies) and network.hinders_clients:
            return None  # the read would count as the fault's effect, although no request met it
        scratch = Recorder(None, time.monotonic_ns, keep_events=True)
        client = self._client.with_recorder(scratch)
        calls = network.calls if self._calls_services and isinstance(network, Proxies) else None
        async with closing_all([client]):
            with (
                trio.move_on_after(_READ_TIMEOUT_S),
                calls.ignoring_new() if calls else nullcontext(),
            ):
                for read in self._reads:
                    if not isinstance(await client.perform(read), Ok):
                        return None
                return [replace(each, process=UNUSED_PROCESS) for each in scratch.events]
        return None

    def _excess_effects(self, load: Sequence[Event], reads: Sequence[Event]) -> frozenset[str]:
        numbered = enumerate((*load, *reads), start=1)
        trial = history_of(numbered, source=None, format="gong", warnings=(), ranked_by_time=False)
        complaints = first_look(trial, self._invariants, load_size=0).complaints
        return frozenset(each.message for each in complaints if each.is_excess)


@asynccontextmanager
async def ending_at_failure(
    watch: FailureWatch, context: RunContext, stop: trio.Event
) -> AsyncIterator[None]:
    """Report a failure during the block to the runner, unless the load has been stopped by then."""

    async def report() -> None:
        failure = await watch.wait_failure()
        if not stop.is_set():
            context.progress.early_failure = failure
            notify()

    options = context.options
    with bare_errors():
        async with trio.open_nursery() as watching:
            if not (options.full_length or options.known_failure or options.test == PYTEST):
                watching.start_soon(report)
            yield
            watching.cancel_scope.cancel()
