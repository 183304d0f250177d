"""The phases of a Maelstrom test."""

import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from itertools import count
from typing import Final

import trio

from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.concurrency.waiting import until
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.interface import ActiveFault, FaultStats, Target
from gong.harness.faults.traits import Need
from gong.harness.formatting.text import value_text
from gong.harness.maelstrom.clients import Client, Reactions, Shared, rejected_field
from gong.harness.maelstrom.final_progress import FinalProgress, bound_for
from gong.harness.maelstrom.protocol.network import Messages
from gong.harness.maelstrom.protocol.services import Body
from gong.harness.maelstrom.protocol.settings import Settings
from gong.harness.maelstrom.protocol.workloads import Binding
from gong.harness.run.phases.adapter_end import collect_ends
from gong.harness.run.phases.adapter_healing import node_down
from gong.harness.run.phases.cluster_run import ClusterRun
from gong.harness.run.phases.load import play_load
from gong.harness.run.phases.probes import needs_probes, probe, recovery_of_replicas, retry_suspects
from gong.harness.run.phases.replica_recovery import rotating
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import REPLICAS
from gong.harness.workloads import Load, Request, Worker, time_limit
from gong.harness.workloads.steering import DrillKeys
from gong.history import Recorder, Response

FINAL_READS_S: Final = 30.0
"""The time after which a client starts no further final reads."""
_FINAL_LATENCY_S: Final = 0.001
_FINAL_KEYS_MAX: Final = 20
_PROBE_TIMEOUT_S: Final = 10.0
"""A node that is only slower than Maelstrom's timeout has recovered."""
_EXIT_S: Final = 5.0
_DRILL_KEYS: Final = range(1_000_000, 1_010_000)
"""The load keeps moving on to new keys, but does not get this far."""


class Running(ClusterRun):
    """The nodes of one test, and the clients that send requests to them."""

    def __init__(
        self,
        cluster: SystemCluster,
        context: RunContext,
        *,
        settings: Settings,
        binding: Binding,
        messages: Messages,
        reactions: Reactions,
    ) -> None:
        super().__init__(cluster, context)
        self._settings = settings
        self._binding = binding
        self._reactions = reactions
        self._workload = replace(binding.workload, operations=self._binding.operations)
        self._recovery = recovery_of_replicas(self._workload, context)
        self._final_clients = max(settings.clients, len(settings.nodes))
        self._shared = Shared(
            messages=messages,
            binding=binding,
            recorder=context.recorder,
            concurrency=settings.clients + self._final_clients,
            reactions=reactions,
        )
        self.results.loaded = replace(self.results.loaded, asked=self._binding.operations)

    async def start(self) -> None:
        """Start all nodes; raises StartError."""
        self.results.started = replace(
            self.results.started, program=" ".join(self._settings.command)
        )
        await self.cluster.start_all()

    @asynccontextmanager
    async def watched(self) -> AsyncIterator[None]:
        """In a varied run of lin-kv, also record the responses that arrive after the timeout."""
        async with super().watched(), trio.open_nursery() as late:
            if self.context.options.vary and self._binding.needs_majority:
                self._shared = replace(self._shared, late=late)
            yield
            late.cancel_scope.cancel()

    async def wait_ready(self) -> str | None:
        """Send the workload's setup request to every node. Return the problem if one refuses it."""
        setup, messages = self._binding.setup, self._shared.messages
        if setup is None:
            return None
        for node in self.cluster.nodes:
            answer: Body = {}
            try:
                with trio.move_on_after(self._binding.timeout_s):
                    answer = await messages.asker().ask(node, setup)
            except ConnectionError:  # the test fails because of the exit
                self._reactions.note_exit(messages.name(node), setup)
                continue
            if answer.get("type") != f"{setup['type']}_ok":
                what = f"responded with {value_text(answer)}" if answer else "did not respond"
                self._reactions.reject(
                    setup["type"], f"{messages.name(node)} {what} to the {setup['type']} request"
                )
                return self._reactions.mismatch()
            if problem := rejected_field(answer):
                messages.complain(node, problem)
        messages.after_init = setup
        return None

    async def load(self) -> None:
        """Run the load until it is stopped, or until it is pointless to go on."""
        if not self._settings.rate:
            await self.control.stop.wait()
            return
        workers = [self._worker_for(number) for number in range(self._settings.clients)]
        if self._settings.workload == "lin-kv" and Need.REQUESTS in self.context.needs:
            unused = [f"k{number}" for number in reversed(_DRILL_KEYS)]
            self.control.gate.steering.keys = DrillKeys(unused=unused, has_integers=True)
        workload, context = self._workload, self.context
        self.results.loaded = await play_load(
            workload, workload.load, workers, context, self.control, recovery=self._recovery
        )
        await self._notice_exits()

    async def _notice_exits(self) -> None:
        """Wait for the exit status of each node that has closed its output."""
        cluster, messages = self.cluster, self._shared.messages

        def is_exiting(node: int) -> bool:
            return not messages.is_ready(node) and cluster.is_alive(node)

        with trio.move_on_after(_EXIT_S):
            await until(lambda: not any(map(is_exiting, cluster.nodes)))
        cluster.check_alive()

    async def wait_serving(self) -> str | None:
        """Give the nodes time to converge, if there are final reads."""
        if self._workload.settles and not self._reactions.crash:
            self.context.progress.phase = "recovering"
            await trio.sleep(self._settings.recovery_s)
        return None

    async def read_finally(self) -> str | None:
        """Let every client perform the final reads, and at least one client for each node."""
        if self._shared.late is not None:
            return await self._require_progress()
        final, silent = self._workload.final, list[str]()

        async def read(load: Load, number: int) -> None:
            worker = self._worker_for(number, process=self._settings.clients + number)
            played = await self.reader.play(time_limit(load, FINAL_READS_S), worker)
            if played.failed + played.unknown and not played.ok:
                silent.append(self._settings.nodes[number % len(self._settings.nodes)])

        if self._workload.settles and not self._reactions.crash:
            async with trio.open_nursery() as reading:
                for number in range(self._final_clients):
                    reading.start_soon(read, final(self.control.keys), number)
        names = ", ".join(name for name in self._settings.nodes if name in silent)
        return f"no final read succeeded on {names} after the recovery time" if names else None

    async def _require_progress(self) -> str | None:
        """Return the problem if a majority serves no write. `--availability` replaces that rule."""
        context, settings = self.context, self._settings
        if settings.availability is not None or not settings.rate or node_down(self.cluster):
            return None
        self._shared.messages.limit_latency(_FINAL_LATENCY_S)
        processes = count(settings.clients, self._shared.concurrency)
        progress = FinalProgress(
            self._final_control(),
            lambda node: Client(self._shared, node=node, process=next(processes)),
            self.control.keys[-_FINAL_KEYS_MAX:],
            context.options.progress_within_s or bound_for(context.progress),
        )
        return await progress.require(may_partition=Ability.CUT in context.needs)

    async def probe_recovery(self) -> None:
        """Send the load's requests again, unless `--availability` says how many must succeed."""
        context, settings, nodes = self.context, self._settings, self.cluster.nodes
        is_needed = settings.availability is None and needs_probes(self._recovery, context)
        if not is_needed or node_down(self.cluster):
            return
        self._shared.messages.limit_latency(_FINAL_LATENCY_S)
        timeout_s = max(self._binding.timeout_s, _PROBE_TIMEOUT_S)
        shared = replace(
            self._shared,
            binding=replace(self._binding, timeout_s=timeout_s),
            recorder=Recorder(None, time.monotonic_ns, keep_events=True),
            late=None,
        )

        def worker(number: int) -> Worker:
            first = number % len(nodes)
            order = (*nodes[first:], *nodes[:first])
            return rotating([Client(shared, node=node, process=number).perform for node in order])

        patience_s = context.options.progress_within_s or bound_for(context.progress)
        recovery, workers = self._recovery, [*map(worker, range(settings.clients))]
        self.results.healed = await probe(
            self.results.healed, recovery, workers, context, patience_s=patience_s
        )
        self.results.healed = await retry_suspects(self.results.healed, recovery, workers)

    def end(self) -> None:
        """Collect the unexpected exits."""
        self.results.ends = collect_ends(self.cluster, REPLICAS, self.context.remarks)

    def _final_control(self) -> ClusterControl:
        """Return a control whose partitions the history records, but which count as no fault."""
        context = self.context
        target = Target(
            cluster=self.cluster,
            recorder=context.recorder,
            barrier=self.barrier,
            clients=0,
            interval_s=0.0,
            random=context.random,
            fault_stats=FaultStats(faults=dict(context.fault_stats.faults)),
        )
        state = ActiveFault(number=0, nodes=())
        return ClusterControl("final-partition", target, state, aims_at_leader=False)

    def _worker_for(self, number: int, *, process: int | None = None) -> Worker:
        reactions = self._reactions
        client = Client(
            self._shared,
            node=number % len(self._settings.nodes) + 1,
            process=number if process is None else process,
        )

        async def perform(request: Request) -> Response:
            response = await client.perform(request)
            if reactions.is_hopeless and not self.control.stop.is_set():
                self.context.remarks.problem = reactions.mismatch()
                self.control.stop.set()
            return response

        return perform
