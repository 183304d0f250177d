"""The final reads of a run with an adapter, which it repeats while data is missing."""

import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

import trio

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.final_reads import read_each_node
from gong.harness.cluster.interface import Node
from gong.harness.run.checks.final_reads import (
    UNREADABLE,
    Extent,
    Loss,
    losses_in,
    may_have_losses,
    serves_refused_reads,
)
from gong.harness.run.observations import DRAINING, FinalReads, Quiet
from gong.harness.run.phases.adapter_healing import AdapterHealing
from gong.harness.run.phases.adapter_load import concurrency_of
from gong.harness.run.phases.leaders import (
    keys_by_node,
)
from gong.harness.run.phases.quiet import patience_for, results_of, wait_quiet
from gong.harness.streams import stream
from gong.harness.workloads import (
    Played,
    play,
)
from gong.harness.workloads.custom import model_of
from gong.history import Event, Recorder

_LIMITED_PAUSE_S: Final = 1.0
"""The pause after a refusal by a system that may limit its rate. Most such limits are per second."""
_READ_S: Final = 0.1
"""The additional time for each final read. It is a guess; most reads take about 1 ms."""
_CATCH_UP_PAUSE_S: Final = 0.5
"""The first pause before the final reads are repeated. Each further one is twice as long."""


class AdapterReads(AdapterHealing):
    """The phase after the healing."""

    async def read_finally(self, *, has_faults: bool = False) -> str | None:
        """Read every key from each node, once the system has had the time that it needs to settle.

        With `has_faults`, only healthy nodes are read, and they may be right not to respond.
        """
        places = self._final_places()
        limit_s = self._heal_limits_s()[1] + self._backoff_s + len(self._keys) * _READ_S
        first = concurrency_of(self._context.options) - len(places)
        clients = [self._client(first + number, place) for number, place in enumerate(places)]
        results = await self._wait_settled(clients, limit_s, has_faults=has_faults)
        keys = self._keys
        held = await keys_by_node(self.cluster, self._context, keys)
        clients = [each for each in clients if held.get(each.node.number, keys) or not keys]
        reading = trio.CancelScope()

        async def read_all(client: Client, *, counts_retries: bool = True) -> Played:
            if self._node_down():
                reading.cancel()
            own_keys = held.get(client.node.number, keys)
            return await self._read_node(client, own_keys, counts_retries=counts_retries)

        if has_faults:
            await self._read_healthy_nodes(clients, read_all, limit_s)
            self._reads = None
            return None
        recorded = len(self._context.recorder.events) if results else 0
        with reading:
            problem = await self._read_healed_nodes(clients, read_all, limit_s)
            has_changed = results and results_of(self._context.recorder.events[recorded:]) - results
            if has_changed and (quiet := self._healed.quiet) and quiet.ending == "quiet":
                self._healed = replace(self._healed, quiet=replace(quiet, ending="changing"))
            if any(client.defects for client in clients):
                return None  # the verdict names the bug, and the nodes are not to blame
            if problem and self._early_error:
                self._context.remarks.add_problems([f"even before any fault, {self._early_error}"])
            return problem
        return self._node_down()

    async def _wait_settled(
        self, clients: Sequence[Client], limit_s: float, *, has_faults: bool
    ) -> frozenset[str]:
        """Let the system finish its work. Return the last results if gong has read it meanwhile."""
        if not self._topology.waits_for_quiet(self.workload):
            await self._repeat_outages()
            if self.workload.settles:
                await trio.sleep(self._system.settle_s + self._backoff_s)
            return frozenset()
        self._healed = replace(self._healed, quiet=Quiet("cut short"))
        if has_faults or self.cluster.unexpected_ends:
            return frozenset()
        quiet, results = await self._wait_quiet(clients, limit_s)
        self._healed = replace(self._healed, quiet=quiet)
        return results

    async def _read_node(
        self, client: Client, keys: Sequence[object], *, counts_retries: bool
    ) -> Played:
        """Read these keys once, from the node of a client."""
        write_once = {*self._write_once_keys(self.workload)}
        busy, once = [k for k in keys if k not in write_once], [k for k in keys if k in write_once]
        play_final = partial(self._play_final, counts_retries=counts_retries)
        async with closing_all([client]):
            played = await play_final(self.workload.final(busy), self._worker(client))
        if not once or played.ok < played.failed + played.unknown:
            return played
        # There are many write-once keys, so the node's clients share them.
        async with closing_all(readers := self._readers_beside(client)):
            return await play_final(self.workload.final(once), *map(self._worker, readers))

    def _readers_beside(self, client: Client) -> list[Client]:
        """Return the clients that share a client's reads. Together they would exceed a rate limit."""
        helpers = self._regulars if client.pause_s < _LIMITED_PAUSE_S else ()
        return [each for each in helpers if each.node.number == client.node.number] or [client]

    async def _read_healthy_nodes(
        self,
        clients: Sequence[Client],
        read_all: Callable[[Client], Awaitable[Played]],
        limit_s: float,
    ) -> None:
        """Try the final reads once on each node that no fault affects, and again on the first."""
        healthy = await self.cluster.healthy()
        clients = [client for client in clients if client.node.number in healthy]
        for client in [*clients, clients[0]] if len(clients) > 1 else clients:
            with trio.move_on_after(limit_s):
                await read_all(client)

    async def _read_healed_nodes(
        self,
        clients: Sequence[Client],
        read_all: Callable[..., Awaitable[Played]],
        limit_s: float,
    ) -> str | None:
        """Perform the final reads and return their problem. Note if a rate limit may explain it."""
        self._rate_limits.begin_phase()
        problem = await self._read_until_complete(clients, read_all, limit_s)
        read_each_key = partial(read_all, counts_retries=False)
        if problem and await self._has_only_lost_keys(clients, read_each_key, limit_s):
            problem = None  # the check of the final reads names the keys
        if problem:
            problem = await self._read_slowly(problem, clients, read_all, limit_s)
        final = self._reads
        if final is None or final.doubt or any(client.defects for client in clients):
            return problem
        if problem:
            self._reads = replace(final, doubt=await self._rate_limits.doubt_if_stuck())
        elif not self._context.options.expect_losses and await self._has_unreadable_data(final):
            self._reads = replace(final, doubt=await self._rate_limits.doubt())
        return problem

    async def _losses(self) -> list[Loss]:
        """Return the acknowledged data that some node has not returned."""
        assert self._reads is not None
        history = await trio.to_thread.run_sync(self._context.history)
        losses = losses_in(history, self._reads, model_of(self.workload), self._context.options)
        return [each for each in losses if each.extent is Extent.ACKNOWLEDGED]

    async def _has_unreadable_data(self, final: FinalReads) -> bool:
        if not final.has_failures:
            return False
        return any(each.subject == UNREADABLE for each in await self._losses())

    async def _read_until_complete(
        self,
        clients: Sequence[Client],
        read_all: Callable[[Client], Awaitable[Played]],
        limit_s: float,
    ) -> str | None:
        """Repeat the final reads for a while if they lack acknowledged data. Return their problem."""
        context, model = self._context, model_of(self.workload)
        has_secondaries = self._has_secondaries()
        read = partial(
            read_each_node, limit_s=limit_s, has_secondaries=has_secondaries, blamed=self._blamed
        )
        patience_s = max(self._heal_limits_s()[1], self._system.settle_s) + self._backoff_s
        began, pause_s = trio.current_time(), _CATCH_UP_PAUSE_S
        while not (problem := await read(clients, read_all)) and (final := self._reads):
            final = self._reads = replace(final, has_secondaries=has_secondaries)
            is_over = context.options.expect_losses or final.waited_s >= patience_s
            if is_over or not may_have_losses(final, model, context.options):
                break
            history = await trio.to_thread.run_sync(context.history)
            losses = losses_in(history, final, model, context.options, attempts_min=1)
            if all(each.extent is Extent.NOTHING for each in losses):
                break
            await trio.sleep(min(pause_s, patience_s - final.waited_s))
            self._reads = replace(final, waited_s=trio.current_time() - began)
            pause_s *= 2
        return problem

    async def _serves_refused_reads(self, since: int) -> bool:
        history = await trio.to_thread.run_sync(self._context.history)
        return serves_refused_reads(history, since)

    async def _read_slowly(
        self,
        problem: str,
        clients: Sequence[Client],
        read_all: Callable[[Client], Awaitable[Played]],
        limit_s: float,
    ) -> str | None:
        """Perform the final reads again, with long pauses, if the problem may be a rate limit."""
        if self._reads is None or not await self._serves_refused_reads(self._reads.began):
            return problem
        for client in clients:
            client.retire_process()  # the time limit may have cancelled a request
            client.pause_s = _LIMITED_PAUSE_S
        limit_s += len(self._keys) * _LIMITED_PAUSE_S
        began = time.monotonic_ns()
        remaining = await self._read_until_complete(clients, read_all, limit_s)
        if remaining and await self._serves_refused_reads(began):
            self._reads = replace(
                self._reads, doubt="The node served some reads after refusing them"
            )
        return remaining

    async def _has_only_lost_keys(
        self,
        clients: Sequence[Client],
        read_all: Callable[[Client], Awaitable[Played]],
        limit_s: float,
    ) -> bool:
        """Return whether nodes that seem stuck serve all reads but those of data that is gone.

        If there are few keys, the retries of one such read outnumber the reads that succeed.
        """
        final = self._reads
        if not (final and final.has_successes) or any(client.defects for client in clients):
            return False
        final = self._reads = replace(final, has_secondaries=self._has_secondaries())
        if not await self._losses():
            return False
        for client in (*clients, *self._regulars):  # the time limit may have cancelled a request
            client.retire_process()
        problem = await read_each_node(
            clients, read_all, limit_s=limit_s, has_secondaries=final.has_secondaries
        )
        return not problem and bool(await self._losses())

    async def _repeat_outages(self) -> None:
        """Repeat the outages that another fault may have masked. Only stacks have those."""

    async def _give_new_work(self) -> bool:
        """Test a system that has become idle. Return whether that gave it work."""
        return False

    def _has_secondaries(self) -> bool:
        """Return whether some node may refuse reads by design."""
        return self._service.has_secondaries(len(self._final_places()))

    def _blamed(self, client: Client) -> str:
        """Return the name of the node that has not served a client."""
        return client.node.name

    def _final_places(self) -> Sequence[Node]:
        """Return the nodes whose clients read finally."""
        return self.cluster.client_places

    async def _wait_quiet(
        self, readers: Sequence[Client], limit_s: float
    ) -> tuple[Quiet | None, frozenset[str]]:
        """Repeat the final reads with copies of these clients, which the history does not show."""
        context = self._context

        async def read() -> Sequence[Event] | None:
            scratch = Recorder(None, time.monotonic_ns, keep_events=True)
            copies = [each.with_recorder(scratch) for each in readers]

            async def read_all(client: Client) -> Played:
                reads = self.workload.final(self._keys)
                return await play(
                    reads, [client.perform], random=stream(context.options.seed, "reads")
                )

            async with closing_all(copies):
                problem = await read_each_node(
                    copies, read_all, limit_s=limit_s, has_secondaries=self._has_secondaries()
                )
            return None if problem or self._node_down() else scratch.events

        context.progress.phase = DRAINING
        patience = patience_for(
            self._system,
            self._topology,
            is_virtual=context.options.virtual_time,
            backoff_s=self._backoff_s,
        )
        try:
            return await wait_quiet(
                read,
                context.recorder.events,
                self.workload,
                patience,
                self.cluster.advance_clocks,
                when_idle=self._give_new_work,
                initial_reads=self._initial_reads,
            )
        finally:
            context.progress.phase = "final reads"
