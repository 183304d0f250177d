"""The final reads of a run with an adapter, which it repeats while data is missing."""

import time
from dataclasses import replace
from functools import partial
from typing import Final

import trio

from gong.checker.follow_up.lost_writes import LAG_MAX_S
from gong.harness.cluster.clients import Client
from gong.harness.cluster.final_reads import read_each_node
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.checks.final_reads import (
    UNREADABLE,
    Extent,
    Loss,
    accepts_stale_reads,
    losses_in,
    may_have_losses,
    may_hide_writes,
    serves_refused_reads,
)
from gong.harness.run.observations import FinalReads, Healed
from gong.harness.run.phases.adapter_healing import node_down
from gong.harness.run.phases.quiet import results_of
from gong.harness.run.phases.readers import LIMITED_PAUSE_S, NodeReads, Readers
from gong.harness.run.system_under_test import RunContext
from gong.harness.workloads import Played
from gong.harness.workloads.custom import model_of

_CATCH_UP_PAUSE_S: Final = 0.5
"""The first pause before the final reads are repeated. Each further one is twice as long."""


async def read_healthy_nodes(cluster: SystemCluster, readers: Readers, reads: NodeReads) -> None:
    """Try the final reads once on each node that no fault affects, and again on the first."""
    healthy = await cluster.healthy()
    clients = [each for each in reads.with_keys(readers.clients) if each.node.number in healthy]
    for client in [*clients, clients[0]] if len(clients) > 1 else clients:
        with trio.move_on_after(readers.limit_s):
            cluster.check_alive()
            await reads.read(client)


async def read_healed_nodes(
    healed: Healed,
    cluster: SystemCluster,
    context: RunContext,
    readers: Readers,
    reads: NodeReads,
    *,
    last_results: frozenset[str],
    early_error: str,
) -> Healed:
    """Read every key from each node. The result is `stuck` if that fails.

    `last_results` are those of the wait for a quiet system, if there was one. `early_error` says how
    the same reads failed before the load.
    """
    readers = replace(readers, clients=reads.with_keys(readers.clients))
    recorded = len(context.recorder.events) if last_results else 0
    with trio.CancelScope() as reading:
        problem = await _Repetition(cluster, context, readers, reads, reading).read()
        has_changed = last_results and results_of(context.recorder.events[recorded:]) - last_results
        if has_changed and (quiet := healed.quiet) and quiet.ending == "quiet":
            healed = replace(healed, quiet=replace(quiet, ending="changing"))
        if readers.have_defects:
            return healed  # the verdict names the bug
        if problem and early_error:
            context.remarks.add_problems([f"even before any fault, {early_error}"])
        return replace(healed, stuck=problem)
    return replace(healed, stuck=node_down(cluster))


class _Repetition:
    """Repeats the final reads until they are complete, or until it is clear why they are not."""

    def __init__(
        self,
        cluster: SystemCluster,
        context: RunContext,
        readers: Readers,
        reads: NodeReads,
        scope: trio.CancelScope,
    ) -> None:
        """`scope` is cancelled if a node exits."""
        self._cluster, self._context, self._scope = cluster, context, scope
        self._readers, self._reads, self._reader = readers, reads, reads.reader

    async def read(self) -> str | None:
        """Perform the final reads and return their problem. Note if a rate limit may explain it."""
        rate_limits = self._reads.responses.rate_limits
        rate_limits.begin_phase()
        problem = await self._read_until_complete(self._readers.limit_s)
        if problem and await self._has_only_lost_keys():
            problem = None  # the check of the final reads names the keys
        if problem:
            problem = await self._read_slowly(problem)
        final = self._reader.result
        if final is None or final.doubt or self._readers.have_defects:
            return problem
        if problem:
            self._reader.result = replace(final, doubt=await rate_limits.doubt_if_stuck())
        elif not self._context.options.expect_losses and await self._has_unreadable_data(final):
            self._reader.result = replace(final, doubt=await rate_limits.doubt())
        return problem

    async def _read_node(self, client: Client, *, counts_retries: bool = True) -> Played:
        if node_down(self._cluster):
            self._scope.cancel()
        return await self._reads.read(client, counts_retries=counts_retries)

    async def _read_until_complete(self, limit_s: float) -> str | None:
        """Repeat the final reads for a while if they lack acknowledged data. Return their problem."""
        readers, reader = self._readers, self._reader
        has_secondaries = readers.has_secondaries()
        read = partial(
            read_each_node, limit_s=limit_s, has_secondaries=has_secondaries, blamed=readers.blamed
        )
        began, pause_s = trio.current_time(), _CATCH_UP_PAUSE_S
        while not (problem := await read(readers.clients, self._read_node)) and reader.result:
            final = reader.result = replace(reader.result, has_secondaries=has_secondaries)
            if (left_s := await self._patience_s(final) - final.waited_s) <= 0:
                break
            await self._reads.responses.spare_writes.send(readers.clients)
            await trio.sleep(min(pause_s, left_s))
            reader.result = replace(final, waited_s=trio.current_time() - began)
            pause_s *= 2
        return problem

    async def _patience_s(self, final: FinalReads) -> float:
        """Return for how long in all to wait for the data that the final reads lack, or 0."""
        context, model = self._context, model_of(self._reads.workload)
        options, patience_s = context.options, self._readers.patience_s
        patience_s += context.fault_stats.backoff_s
        may_lose = not options.expect_losses and may_have_losses(final, model, options)
        if final.waited_s >= patience_s or not (may_lose or model):
            return 0
        history = await trio.to_thread.run_sync(context.history)
        if may_lose:
            losses = losses_in(history, final, model, options, attempts_min=1)
            if any(each.extent is not Extent.NOTHING for each in losses):
                return patience_s
        if model is None or not await trio.to_thread.run_sync(
            may_hide_writes, history, final, model, options
        ):
            return 0
        if accepts_stale_reads(options):
            return patience_s
        # The run fails anyway, and only the name is open. Without a fault, a loss takes time to prove.
        return _CATCH_UP_PAUSE_S if context.fault_stats.faults else LAG_MAX_S

    async def _has_only_lost_keys(self) -> bool:
        """Return whether nodes that seem stuck serve all reads but those of data that is gone.

        If there are few keys, the retries of one such read outnumber the reads that succeed.
        """
        final, readers = self._reader.result, self._readers
        if not (final and final.has_successes) or readers.have_defects:
            return False
        final = self._reader.result = replace(final, has_secondaries=readers.has_secondaries())
        if not await self._losses():
            return False
        for client in (*readers.clients, *self._reads.helpers):
            client.retire_process()  # the time limit may have cancelled a request
        problem = await read_each_node(
            readers.clients,
            partial(self._read_node, counts_retries=False),
            limit_s=readers.limit_s,
            has_secondaries=final.has_secondaries,
        )
        return not problem and bool(await self._losses())

    async def _read_slowly(self, problem: str) -> str | None:
        """Perform the final reads again, with long pauses, if the problem may be a rate limit."""
        reader = self._reader
        if reader.result is None or not await self._serves_refused_reads(reader.result.began):
            return problem
        for client in self._readers.clients:
            client.retire_process()  # the time limit may have cancelled a request
            client.pause_s = LIMITED_PAUSE_S
        limit_s = self._readers.limit_s + len(self._reads.keys) * LIMITED_PAUSE_S
        began = time.monotonic_ns()
        remaining = await self._read_until_complete(limit_s)
        if remaining and await self._serves_refused_reads(began):
            doubt = "The node served some reads after refusing them"
            reader.result = replace(reader.result, doubt=doubt)
        return remaining

    async def _serves_refused_reads(self, since: int) -> bool:
        history = await trio.to_thread.run_sync(self._context.history)
        return serves_refused_reads(history, since)

    async def _has_unreadable_data(self, final: FinalReads) -> bool:
        if not final.has_failures:
            return False
        return any(each.subject == UNREADABLE for each in await self._losses())

    async def _losses(self) -> list[Loss]:
        """Return the acknowledged data that some node has not returned."""
        final, context = self._reader.result, self._context
        assert final is not None
        history = await trio.to_thread.run_sync(context.history)
        losses = losses_in(history, final, model_of(self._reads.workload), context.options)
        return [each for each in losses if each.extent is Extent.ACKNOWLEDGED]
