"""The phases of a run with an adapter: start its nodes, run the workload and the final reads."""

import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Final

import trio
from msgspec import structs

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.final_reads import read_each_node
from gong.harness.cluster.interface import DEFECTS, MAIN, Node, System
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.polling import polling
from gong.harness.cluster.terms import terms_of
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.final_reads import (
    UNREADABLE,
    Extent,
    Loss,
    losses_in,
    may_have_losses,
    serves_refused_reads,
)
from gong.harness.run.observations import DRAINING, FinalReads, Quiet
from gong.harness.run.phases import half_open
from gong.harness.run.phases.leaders import (
    keys_by_node,
    note_replicas,
    record_shards,
    recording_leaders,
)
from gong.harness.run.phases.loading import Loading
from gong.harness.run.phases.maintenance import maintaining
from gong.harness.run.phases.quiet import patience_for, results_of, wait_quiet
from gong.harness.run.phases.rate_limits import RateLimits
from gong.harness.run.phases.replica_recovery import rotating
from gong.harness.run.phases.value_probe import longest_value
from gong.harness.run.system_under_test import NodePlace, RunContext
from gong.harness.run.topology import Topology
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.streams import stream
from gong.harness.timeline.access import Access
from gong.harness.user_code import with_place
from gong.harness.workloads import (
    Played,
    Request,
    Worker,
    Workload,
    WorkloadError,
    play,
)
from gong.harness.workloads.custom import fitted, model_of
from gong.harness.workloads.effects import record_initial
from gong.harness.workloads.key_turnover import with_turnover
from gong.harness.workloads.per_client import STANDBYS_PER_NODE, seeded, with_standbys
from gong.harness.workloads.transactions import TransactionsLoad
from gong.harness.workloads.write_once import VALUE_BYTES
from gong.history import Event, Ok, Recorder, Response

HEAL_TIMEOUT_S: Final = 30.0
"""The least time that nodes get to serve requests after healing, before the system is stuck."""
_FIRST_WRITE_S: Final = 15.0
"""A cluster that is healthy may still have to elect its first leader."""
_LIMITED_PAUSE_S: Final = 1.0
"""The pause after a refusal by a system that may limit its rate. Most such limits are per second."""
_READ_S: Final = 0.1
"""The additional time for each final read. It is a guess; most reads take about 1 ms."""
_HEALTH_PAUSE_S: Final = 0.1
_CATCH_UP_PAUSE_S: Final = 0.5
"""The first pause before the final reads are repeated. Each further one is twice as long."""
UNUSED_PROCESS: Final = 2**31 - 1


def concurrency_of(options: RunOptions) -> int:
    """Return the number of clients: the regular ones, and each node's standbys and final reader."""
    return options.clients + options.replicas * (STANDBYS_PER_NODE + 1)


def heal_limit_s(system: System) -> float:
    """Return how long the system may take to serve again after healing.

    A system that is slow to start may be as slow to elect a leader.
    """
    return max(HEAL_TIMEOUT_S, system.start_timeout_s)


class AdapterRun(Loading):
    """The nodes of one run, and the clients of one load."""

    def __init__(
        self,
        cluster: SystemCluster,
        context: RunContext,
        topology: Topology,
        *,
        served: set[int] | None = None,
        processes: range | None = None,
    ) -> None:
        """Several loads on one cluster share `served`, and start their `processes` apart."""
        super().__init__(context)
        self.cluster = cluster
        self.workload: Workload
        """The workload as the client runs it. `fit` sets it."""
        self._system, self._topology = cluster.system, topology
        self._value_bytes_max = cluster.system.value_bytes_max
        self._processes = processes or range(concurrency_of(context.options))
        self._clients: list[Client] = []
        self._regulars: list[Client] = []
        self._initial_reads: Sequence[Event] = ()
        self._served_initially: list[tuple[Request, Ok]] = []
        self._early_error = ""
        """How the final reads failed before the load, if that counts."""
        self._served = set() if served is None else served
        """The nodes whose clients had a request served before the first fault."""
        self._rate_limits = RateLimits(lambda: bool(context.observed.fault_stats.faults))
        context.observed.last_words = cluster.reported
        context.observed.launches = cluster.launches
        context.observed.log_patterns = self._system.log_patterns

    async def start(self) -> None:
        """Start all nodes; raises StartError."""
        try:
            await self.cluster.start_all(self._context.progress.note_wait)
        finally:
            self._context.progress.note_wait("")
            self._context.observed.program = self._program()

    def _program(self) -> str:
        return self.cluster.program

    @asynccontextmanager
    async def watched(self) -> AsyncIterator[None]:
        """Record the changes of leader during the block, and then the shards of its keys."""
        await note_replicas(self.cluster, self._context)
        async with recording_leaders(self.cluster, self._context):
            yield
        await record_shards(self.cluster, self._context)

    async def wait_ready(self) -> str | None:
        """Prepare the workload of the run. Return the reason if that fails."""
        options, custom = self._context.options, self._context.test.own_workload
        problem = await self.fit(custom or options.workload, keys=options.keys)
        if problem is None and len(keys := self._write_once_keys(self.workload)) > 1:
            await self._limit_values(keys[-1])
        return problem or await self.read_initially()

    async def read_initially(self) -> str | None:
        """Perform the final reads before the load, to see which effects exist. Describe a bug in them.

        Another error may only mean that there is no data yet, so it is kept for later.
        """
        if not self._topology.waits_for_quiet(self.workload):
            return None
        scratch = Recorder(None, keep_events=True)
        client, errors = self._client(0).with_recorder(scratch), list[str]()

        async def perform(request: Request) -> Response:
            if not isinstance(response := await client.perform(request), Ok):
                errors.append(f"the final read {request.f} failed with {response.error}")
                trying.cancel()
            else:
                self._served_initially.append((request, response))
                self._context.progress.worked.add(request.f)
            return response

        async with closing_all([client]):
            with trio.move_on_after(HEAL_TIMEOUT_S) as trying:
                await play(self.workload.final(()), [perform], random=stream(0, "initial reads"))
        if problem := self._judge_initial_reads(client, "".join(errors[:1])):
            return problem
        if not trying.cancelled_caught and not errors:
            # They stand in for the final reads, when the load may have retired their process.
            self._initial_reads = [
                structs.replace(e, process=UNUSED_PROCESS) for e in scratch.events
            ]
        return record_initial(self.workload.invariants, scratch.events, self._context.recorder)

    def _judge_initial_reads(self, client: Client, error: str) -> str | None:
        """Ignore their errors, because a cluster may still be electing its first leader."""
        del client, error
        return None

    async def _limit_values(self, spare_key: str) -> None:
        """Restrict the write-once keys to what the adapter can store. A declared limit is trusted."""
        is_declared = self._system.value_bytes_max != System.value_bytes_max
        sizes = [0] if is_declared else sorted(set(VALUE_BYTES))
        read, write = self.workload.operations[:2]
        wait_s = min(_FIRST_WRITE_S, self._context.options.time_limit_s)
        longest = await longest_value(
            self.cluster, spare_key, sizes, read=read, write=write, wait_s=wait_s
        )
        if longest == sizes[-1]:
            return
        self._value_bytes_max = longest
        self._context.observed.notes.append(
            f"Before the load, gong tried to write the new key {spare_key} and read it back, "
            "without success. The run therefore had no write-once keys, which look for lost "
            "writes. The adapter may have a fixed set of keys, or the server may have served a "
            "stale read."
            if longest is None
            else f"Values of {sizes[sizes.index(longest) + 1]:,} bytes were not tested, because "
            "gong could not write one and read it back before the load. Set the adapter's "
            "`value_bytes_max` to the length that the system supports."
        )

    async def fit(
        self, workload: Workload | str, *, keys: int | None, nodes: Sequence[int] = ()
    ) -> str | None:
        """Fit the workload to the methods of a client. Return the reason if that fails.

        A secondary may refuse to connect, so each of the nodes is tried, by default all.
        """
        problems = []
        for node in nodes or self.cluster.nodes:
            probe = self._client(0, self.cluster.client_places[node - 1])
            try:
                await self._fit_to(probe, workload, keys)
            except WorkloadError as error:
                return str(error)
            except trio.TooSlowError:
                limit_s = self._system.start_timeout_s
                return (
                    f"the {terms_of(self._system).system}'s client() took more than {limit_s:.0f} s"
                )
            except Exception as error:
                problems.append(
                    f"the {terms_of(self._system).system}'s client() raised {with_place(error)}"
                )
                if isinstance(error, DEFECTS):
                    return problems[-1]
            else:
                return None
            finally:
                await probe.close()
        return problems[0]

    async def _fit_to(self, probe: Client, workload: Workload | str, keys: int | None) -> None:
        with trio.fail_after(self._system.start_timeout_s):
            methods = await probe.methods()
            self._context.observed.client = (await probe.session()).made
        if self._context.options.consistency == "causal" and workload == "kv":
            # The check must know which write each result came from, which these leave open.
            methods -= {"cas", "delete", "append"}
        self.workload = fitted(workload, methods, keys=keys)
        self._context.observed.asked = self.workload.operations

    def _standbys(self) -> int:
        """Return the number of spare clients, which can read from a node that a fault has cut off."""
        options, workload = self._context.options, self.workload
        # Without reads, standby clients would mostly add operations with unknown outcomes.
        has_reads = any(map(workload.accesses.is_read, workload.operations))
        is_useful = options.nemesis and workload.any_client and has_reads
        return STANDBYS_PER_NODE * options.replicas if is_useful else 0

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
        async with closing_all(clients), maintaining(self.cluster, self._context, self._log):
            if not (options.virtual_time or options.test == PYTEST):
                await self._connect(self._regulars)
            await self._play_load(workload, load, [self._worker(client) for client in clients])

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

    async def wait_serving(self) -> str | None:
        """Wait until every node is healthy."""
        await self.cluster.settle()
        has_backlog = self._topology.waits_for_quiet(self.workload)
        half_open.hasten_keepalives(self.cluster, self._context.observed, has_backlog=has_backlog)
        limit_s = self._heal_limits_s()[0] + self._backoff_s
        healthy: list[int] = []
        with trio.move_on_after(limit_s), polling(self.cluster.logs, _HEALTH_PAUSE_S) as pauses:
            while len(healthy := await self.cluster.healthy()) < len(self.cluster.nodes):
                if down := self._node_down():
                    return down
                await pauses.pause()
            return None
        return self._not_back(healthy, limit_s)

    @property
    def _backoff_s(self) -> float:
        return self._context.observed.fault_stats.backoff_s

    def _heal_limits_s(self) -> tuple[float, float]:
        """Return the time that the nodes have to become healthy, and then to serve the final reads."""
        limit_s = heal_limit_s(self._system)
        return limit_s, limit_s

    def _not_back(self, healthy: Sequence[int], limit_s: float) -> str:
        names = [place.name for place in self.cluster.places if place.number in healthy]
        said = (
            f"not every node was healthy within {limit_s:.0f} s of healing the cluster; "
            f"healthy nodes: {', '.join(names) or 'none'}"
        )
        advice = "if the system needs longer, raise the adapter's start_timeout_s"
        return "; ".join((said, *(self._system.complaints() or [advice])))

    def _node_down(self) -> str | None:
        """Say which node has exited, if any. Waiting for it would be pointless."""
        cluster = self.cluster
        cluster.check_alive()
        down = [
            p.name
            for p in cluster.places
            if p.number in cluster.nodes and not cluster.is_up(p.number)
        ]
        return f"{down[0]} is not running" if down else None

    async def read_finally(self, *, has_faults: bool = False) -> str | None:
        """Read every key from each node, once the system has had the time that it needs to settle.

        With `has_faults`, only healthy nodes are read, and they may be right not to respond.
        """

        async def read_all(client: Client, *, counts_retries: bool = True) -> Played:
            if self._node_down():
                reading.cancel()
            busy, once = self._busy_and_write_once(held.get(client.node.number, keys))
            play_final = partial(self._play_final, counts_retries=counts_retries)
            async with closing_all([client]):
                played = await play_final(self.workload.final(busy), self._worker(client))
            if not once or played.ok < played.failed + played.unknown:
                return played
            # There are many write-once keys, so the node's clients share them.
            async with closing_all(readers := self._readers_beside(client)):
                return await play_final(self.workload.final(once), *map(self._worker, readers))

        reading = trio.CancelScope()
        places = self._final_places()
        limit_s = self._heal_limits_s()[1] + self._backoff_s + len(self._keys) * _READ_S
        first = concurrency_of(self._context.options) - len(places)
        clients = [self._client(first + number, place) for number, place in enumerate(places)]
        observed, results = self._context.observed, None
        if self._topology.waits_for_quiet(self.workload):
            observed.quiet = Quiet("cut short")
            if not (has_faults or self.cluster.unexpected_ends):
                observed.quiet, results = await self._wait_quiet(clients, limit_s)
        else:
            await self._repeat_outages()
            if self.workload.settles:
                await trio.sleep(self._system.settle_s + self._backoff_s)
        keys = self._keys
        held = await keys_by_node(self.cluster, self._context, keys)
        clients = [each for each in clients if held.get(each.node.number, keys) or not keys]
        if has_faults:
            await self._read_healthy_nodes(clients, read_all, limit_s)
            observed.final_reads = None
            return None
        recorded = len(self._context.recorder.events) if results else 0
        with reading:
            problem = await self._read_healed_nodes(clients, read_all, limit_s)
            has_changed = results and results_of(self._context.recorder.events[recorded:]) - results
            if has_changed and observed.quiet and observed.quiet.ending == "quiet":
                observed.quiet = replace(observed.quiet, ending="changing")
            if any(client.defects for client in clients):
                return None  # the verdict names the bug, and the nodes are not to blame
            if problem and self._early_error:
                observed.add_problems([f"even before any fault, {self._early_error}"])
            return problem
        return self._node_down()

    def _busy_and_write_once(self, keys: Sequence[object]) -> tuple[list[object], list[object]]:
        write_once = {*self._write_once_keys(self.workload)}
        return [k for k in keys if k not in write_once], [k for k in keys if k in write_once]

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
        final = self._context.observed.final_reads
        if final is None or final.doubt or any(client.defects for client in clients):
            return problem
        if problem:
            final.doubt = await self._rate_limits.doubt_if_stuck()
        elif not self._context.options.expect_losses and await self._has_unreadable_data(final):
            final.doubt = await self._rate_limits.doubt()
        return problem

    async def _losses(self, final: FinalReads) -> list[Loss]:
        """Return the data that no node has returned."""
        history = await trio.to_thread.run_sync(self._context.history)
        losses = losses_in(history, final, model_of(self.workload), self._context.options)
        return [each for each in losses if each.extent is Extent.EVERY_NODE]

    async def _has_unreadable_data(self, final: FinalReads) -> bool:
        if not final.has_failures:
            return False
        return any(each.subject == UNREADABLE for each in await self._losses(final))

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
        while not (problem := await read(clients, read_all)) and (
            final := context.observed.final_reads
        ):
            final.has_secondaries = has_secondaries
            is_over = context.options.expect_losses or final.waited_s >= patience_s
            if is_over or not may_have_losses(final, model, context.options):
                break
            history = await trio.to_thread.run_sync(context.history)
            losses = losses_in(history, final, model, context.options, attempts_min=1)
            if all(each.extent is Extent.UNKNOWN for each in losses):
                break
            await trio.sleep(min(pause_s, patience_s - final.waited_s))
            final.waited_s = trio.current_time() - began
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
        if (final := self._context.observed.final_reads) is None:
            return problem
        if not await self._serves_refused_reads(final.began):
            return problem
        for client in clients:
            client.retire_process()  # the time limit may have cancelled a request
            client.pause_s = _LIMITED_PAUSE_S
        limit_s += len(self._keys) * _LIMITED_PAUSE_S
        began = time.monotonic_ns()
        remaining = await self._read_until_complete(clients, read_all, limit_s)
        if remaining and await self._serves_refused_reads(began):
            final.doubt = "The node served some reads after refusing them"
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
        final = self._context.observed.final_reads
        if not (final and final.has_successes) or any(client.defects for client in clients):
            return False
        final.has_secondaries = self._has_secondaries()
        if not await self._losses(final):
            return False
        for client in (*clients, *self._regulars):  # the time limit may have cancelled a request
            client.retire_process()
        problem = await read_each_node(
            clients, read_all, limit_s=limit_s, has_secondaries=final.has_secondaries
        )
        return not problem and bool(await self._losses(final))

    async def probe_recovery(self) -> None:
        """Send the load's requests with new clients, whose operations the history does not show."""
        if not self._needs_probes or self._node_down() or any(c.defects for c in self._clients):
            return
        # The clients of a group have one process number, which an unknown outcome retires.
        scratch = partial(Recorder, None, time.monotonic_ns, keep_events=True)
        groups = [
            [
                self._client(number, place).with_recorder(scratch())
                for place in self._places_for(number)
            ]
            for number in range(len(self._regulars))
        ]
        members = (
            each for group in groups[:1] for each in group if each.node.number in self.cluster.nodes
        )
        by_node = {client.node.name: self._followed(client) for client in members}
        self._rate_limits.begin_phase()
        async with closing_all([client for group in groups for client in group]):
            workers = [*map(self._probing_worker, groups)]
            await self._probe(workers, self._patience_s(), by_node=by_node)
        unserved = self._context.observed.unserved
        for place, each in enumerate(unserved):
            if each.state == "broken" and (doubt := await self._rate_limits.doubt(each.includes)):
                unserved[place] = replace(each, state="unclear", doubt=doubt)

    def _places_for(self, client: int) -> Sequence[Node]:
        """Return the nodes that a client tries in turn. The new primary may have had no client."""
        places = self.cluster.client_places
        first = client % len(places)
        return (*places[first:], *places[:first])

    def _probing_worker(self, clients: Sequence[Client]) -> Worker:
        return rotating([*map(self._followed, clients)])

    def _followed(self, client: Client) -> Worker:
        """Return a worker whose exceptions the checks of rate limits and of the recovery see."""
        send = self._rate_limits.following(client)

        async def perform(request: Request) -> Response:
            response = await send(request)
            self._recovery.errors[request.client] = client.last_error
            return response

        return perform

    def _patience_s(self) -> float:
        """Return for how long after the final reads an operation may still fail."""
        promised_s = self._context.options.progress_within_s or 0
        return max(heal_limit_s(self._system), self._system.settle_s, promised_s)

    async def _repeat_outages(self) -> None:
        """Repeat the outages that another fault may have masked. Only stacks have those."""

    async def _give_new_work(self) -> bool:
        """Test a system that has become idle. Return whether that gave it work."""
        return False

    def _has_secondaries(self) -> bool:
        """Return whether some nodes refused their clients even before the first fault."""
        return len(self._served) < len(self._final_places())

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

    def end(self) -> None:
        """Collect the unexpected server exits and the adapter bugs."""
        self.cluster.check_alive()
        observed = self._context.observed
        observed.unexpected_ends += self.cluster.unexpected_ends
        observed.unexpected_ends += self._system.complaints()
        observed.notes += self.cluster.restart_notes()
        observed.with_unwatched_processes = self.cluster.with_unwatched_processes()
        observed.half_open = half_open.unnoticed(self.cluster)
        observed.warnings += (
            *self.cluster.forced_stops.values(),
            *self.cluster.start_warnings,
            *self.cluster.unread_assertions(),
        )
        if self.cluster.sole_writer is not None and self._regulars:
            observed.warnings += self.cluster.sole_writer.warnings()
        found = [*self.cluster.defects, *(d for client in self._clients for d in client.defects)]
        observed.defects += list(dict.fromkeys(found))[:3]  # clients repeat a bug with other values
        for client in self._clients:
            observed.tracebacks.update(client.tracebacks)
        observed.add_problems(self.cluster.hook_errors)  # --keep gives its verdict now

    def halt(self) -> None:
        """Kill the servers, unless they exist apart from the run."""
        if not self._system.implements("command"):
            return
        self.cluster.check_alive()
        running = [node for node in self.cluster.nodes if self.cluster.is_up(node)]
        for node in running:
            self.cluster.pause(node)  # so that no node reacts to the end of another
        for node in running:
            self.cluster.kill(node)

    def places(self) -> Sequence[NodePlace]:
        """Return where each node is, with the address that clients use."""
        cluster = self.cluster
        if not self._system.implements("command"):
            return [NodePlace(name=node.name) for node in cluster.places]
        return [
            NodePlace(
                name=node.name,
                address=node.address() if (node.number, MAIN) in cluster.ports else "has no port",
                data=cluster.data(node),
                log=str(cluster.logs / f"{node.name}.log"),
                processes=cluster.processes(node.number),
            )
            for node in cluster.client_places
        ]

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
        self._clients.append(client)
        return client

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

    def _worker(self, client: Client) -> Worker:
        send, observed = self._followed(client), self._context.observed

        async def perform(request: Request) -> Response:
            called = trio.current_time()
            if not observed.fault_stats.faults:
                observed.early_answers.setdefault(client.node.name, False)
            response = await send(request)
            self._note_writer(client, request, response, called)
            self._note_response(client, request, response)
            if not observed.fault_stats.faults:
                if isinstance(response, Ok):
                    self._served.add(client.node.number)
                if isinstance(response, Ok) or client.refusals:
                    observed.early_answers[client.node.name] = True
            return response

        return perform
