"""gong's own replicas as a system under test: `gong run --system gong`."""

import time
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext
from dataclasses import replace
from functools import partial
from random import SystemRandom
from typing import Any, Final

import trio

from gong.clients import Client, KvClient, RecordingClient, open_client
from gong.harness.cluster.interface import System
from gong.harness.cluster.network.interface import Ability, Network
from gong.harness.cluster.network.opening import Kind, open_network
from gong.harness.errors import InputError, as_input_error
from gong.harness.faults.cues import Cues
from gong.harness.faults.fault import Lacks, Need
from gong.harness.formatting.plurals import count_of
from gong.harness.planning.faults import NO_MESSAGES, OF_PACKETS, best_network, lacks_of_network
from gong.harness.planning.options import OWN_OPTIONS, PartialOptions, RunOptions
from gong.harness.run.factories.configuration import checked_as, complete_options
from gong.harness.run.observations import Ends, Healed, Loaded, Observed
from gong.harness.run.phases.control import LoadControl
from gong.harness.run.phases.final_reader import FinalReader
from gong.harness.run.phases.load import play_load, with_write_once_keys
from gong.harness.run.phases.probes import needs_probes, probe, recovery_of_replicas, retry_suspects
from gong.harness.run.system_under_test import NodePlace, RunContext, SystemFactory, SystemUnderTest
from gong.harness.store import certificates
from gong.harness.store.bursts import MEAN, in_bursts
from gong.harness.store.cluster import LocalCluster, open_cluster
from gong.harness.store.fault_targets import Replicas
from gong.harness.store.layout import check_layout
from gong.harness.store.leader_observer import Observer
from gong.harness.store.placement import spread_leaders
from gong.harness.store.requests import METHODS, ListingClient, perform
from gong.harness.store.session_client import SessionClient
from gong.harness.store.timing import timing_of
from gong.harness.store.workload import store_workload
from gong.harness.streams import stream
from gong.harness.workloads import Request, Worker
from gong.harness.workloads.custom import fitted
from gong.harness.workloads.load import Answered
from gong.harness.workloads.per_client import seeded
from gong.history import Ok, Outcome, Recorder, Response
from gong.node.core.ballot import Ballot
from gong.node.protocols import UnknownProtocol, find_protocol
from gong.node.types import Address, ReplicaId

FIRST_LEADER_TIMEOUT_S: Final = 20.0
HEAL_TIMEOUT_S: Final = 30.0
"""The cluster is stuck if any replica does not serve within this time after healing."""
OPERATION_TIMEOUT_S: Final = 2.0
"""Longer than an election, so that most operations survive one by retrying."""
SESSION_OPERATION_TIMEOUT_S: Final = 5.0
"""The timeout for an operation in a session, which may have to wait for elections in two shards.

If it expires, all later operations of the session also have unknown outcomes, and such operations
are the most expensive ones to check.
"""
FINAL_READ_TIMEOUT_S: Final = 10.0
_LISTED_MAX: Final = 100
"""The number of keys that are listed after the final reads. It keeps runs with many keys short."""


class OwnReplicas(SystemFactory):
    """A master and the replicas of all shards, with gong's own clients."""

    own_options = OWN_OPTIONS
    operation_timeout_s = OPERATION_TIMEOUT_S

    def configure(self, given: PartialOptions) -> RunOptions:
        """Reject the options that the store does not support."""
        if given.get("hosts") not in (None, ()):
            raise InputError(
                "--hosts: gong's own store runs only locally; name another with --system"
            )
        defaults: PartialOptions = {"appends_and_deletes": True, "lists_keys": True}
        options = complete_options(self.test, given, defaults, None)
        if self.test.own_workload is None and options.workload != "kv":
            raise InputError(
                f"--workload: {options.workload} is for other systems; gong's own store supports "
                "only kv"
            )
        with as_input_error(UnknownProtocol, where="--protocol"):
            find_protocol(options.protocol)
        check_layout(options.protocol, options.nodes, options.shards, options.coordination)
        if options.tls and (problem := certificates.why_not()):
            raise InputError(f"--tls: {problem}")
        return options

    def lacks(self, options: RunOptions, wanted: Kind | None, needs: Collection[object]) -> Lacks:
        """Return what the protocol, the layout and the network do not allow."""
        lacks = {
            Need.VERSIONS: "gong's own store runs only the installed version",
            Need.CHILDREN: f"the nodes of {options.system} are killed as a whole; use kill",
            Need.TERMINATE: f"the nodes of {options.system} can only be killed; use kill",
            Need.MESSAGES: NO_MESSAGES,
            **lacks_of_network(options, wanted),
        }
        if not find_protocol(options.protocol).has_leader:
            lacks[Need.LEADER] = f"protocol {options.protocol} has no leader"
        has_links = any(isinstance(need, Ability) for need in needs)
        if options.protocol != "multipaxos" or options.shards > 1 or options.tls:
            lacks[Need.MEMBERSHIP] = "it needs --protocol multipaxos, one shard and no --tls"
        elif options.virtual_time and (has_links or wanted == "proxies"):
            lacks[Need.MEMBERSHIP] = (
                "in virtual time, a new replica would bypass the proxies that network faults need"
            )
        elif (
            Need.MEMBERSHIP in needs
            and (wanted or (has_links and self.network(needs))) == "proxies"
        ):
            lacks[Need.MEMBERSHIP] = "a new replica would bypass the proxies; use namespaces"
        return lacks

    def network(self, needs: Collection[object]) -> Kind:
        """Prefer proxies, which the replicas always use if they are there."""
        needs_more = any(need in needs for need in (*OF_PACKETS, Need.MEMBERSHIP))
        return best_network() if needs_more else "proxies"

    def node_names(self, options: RunOptions) -> Sequence[str]:
        """Return the names of the replicas of all shards."""
        return [f"replica-{n}" for n in range(1, options.nodes * options.shards + 1)]

    def describe(self, options: RunOptions) -> str:
        """Say that this is not the user's system, in case they forgot to name that."""
        return f"gong's own store, {count_of(options.nodes, 'replica')} of {options.protocol}"

    def header(self, options: RunOptions) -> Mapping[str, Any]:
        """Return the fields that describe the cluster and its guarantee."""
        said: dict[str, Any] = {
            "model": checked_as(self.test.own_workload or "kv"),
            "protocol": options.protocol,
            "replicas": options.nodes,
        }
        if options.shards > 1:
            said["shards"] = options.shards
        if options.coordination is not None:
            said["coordination"] = options.coordination
        guarantee = find_protocol(options.protocol).consistency
        if said["model"] == "kv" and guarantee != "linearizable":
            said["consistency"] = guarantee
        return said

    @asynccontextmanager
    async def open(self, context: RunContext) -> AsyncIterator[SystemUnderTest]:
        """Configure a master and the replicas in the run directory."""
        options, open_links = context.options, nullcontext[Network | None](None)
        if options.network != "direct":
            open_links = open_network(  # type: ignore[assignment]
                options.network, nodes=options.nodes, random=stream(options.seed, "network")
            )
        async with (
            open_links as network,
            open_cluster(
                replicas=options.nodes,
                shards=options.shards,
                protocol=options.protocol,
                coordination=options.coordination,
                timing=timing_of(
                    replicas=options.nodes * options.shards, protocol=options.protocol
                ),
                directory=context.directory.path,
                # The name and the ports must not depend on the seed. Otherwise, two concurrent runs
                # with the same seed would share them, and clients would reach the wrong replicas.
                cluster=f"run-{SystemRandom().getrandbits(64):016x}",
                random=SystemRandom(),
                network=network,
                tls=options.tls,
            ) as cluster,
        ):
            yield _Own(cluster, context, network)


class _Own:
    """gong's own replicas, and the clients that run the workload against them."""

    def __init__(self, cluster: LocalCluster, context: RunContext, network: Network | None) -> None:
        self._context, self._local = context, cluster
        self._loaded, self._healed = Loaded(), Healed()
        self._ends = Ends(last_words=cluster.reported, launches=cluster.launches)
        self._options = options = context.options
        custom = context.test.own_workload
        self._workload = (
            store_workload(options.keys, appends_and_deletes=options.appends_and_deletes)
            if custom is None
            else fitted(custom, METHODS, keys=options.keys)
        )
        self._has_sessions = cluster.config.rules.orders_sessions and custom is None
        rate = options.rate
        if self._has_sessions:
            self._workload = in_bursts(
                self._workload, options.keys, appends_and_deletes=options.appends_and_deletes
            )
            rate = rate and rate / MEAN
        self._control = LoadControl(context.progress, rate=rate)
        self._recovery = recovery_of_replicas(self._workload, context)
        self._reader = FinalReader(self._control, context.random)
        self.barrier, self.cues = self._control.gate, Cues()
        self._observer = Observer(cluster.config, self._on_leader)
        self.cluster = Replicas(cluster, self._observer, network)
        self._node_names: dict[Address | None, str] = {
            address: f"replica-{replica}"
            for replicas, addresses in zip(cluster.config.shards, cluster.shards, strict=True)
            for replica, address in zip(replicas, addresses, strict=True)
        }

    async def start(self) -> None:
        """Start master and replicas; raises StartError."""
        await self._local.start_all()

    @asynccontextmanager
    async def watched(self) -> AsyncIterator[None]:
        """Poll the status of all replicas for the duration of the block."""
        async with trio.open_nursery() as observing:
            observing.start_soon(self._observer.run)
            yield
            observing.cancel_scope.cancel()

    async def wait_ready(self) -> str | None:
        """Wait until every shard has a leader, and spread the leaders over the processes."""
        with trio.move_on_after(FIRST_LEADER_TIMEOUT_S):
            await self._observer.wait(self._observer.all_led)
        if not self._observer.all_led():
            return f"no leader within {FIRST_LEADER_TIMEOUT_S:.0f} s"
        if (
            len(self._observer.shards) > 1
            and self._local.config.rules.has_leader
            and not await spread_leaders(self._local, self._observer)
        ):
            return "the leaders could not be spread over the processes"
        return None

    async def load(self) -> None:
        """Run all clients until `stop_loading` is called."""
        options, context, control = self._options, self._context, self._control
        workload, load = self._workload, self._workload.load
        if workload.any_client:
            load = seeded(load, seed=options.seed, clients=options.clients)
        limit = System.value_bytes_max
        load = with_write_once_keys(workload, load, context, control, value_bytes_max=limit)
        keep_open = self._keep_sessions_open if self._has_sessions else self._keep_open
        ended = trio.Event()
        async with trio.open_nursery() as clients:
            workers = [await clients.start(keep_open, n, ended) for n in range(options.clients)]
            self._loaded = await play_load(
                workload,
                load,
                workers,
                context,
                control,
                recovery=self._recovery,
                counts=not self._has_sessions,
            )
            ended.set()

    def stop_loading(self) -> None:
        """Stop sending new requests."""
        self._control.stop.set()

    async def _keep_open(
        self, number: int, ended: trio.Event, task_status: trio.TaskStatus[Worker]
    ) -> None:
        async with self._client(number, OPERATION_TIMEOUT_S) as client:
            task_status.started(self._worker(client, number))
            try:
                await ended.wait()
            finally:
                self._loaded = replace(self._loaded, retries=self._loaded.retries + client.retries)

    async def _keep_sessions_open(
        self, number: int, ended: trio.Event, task_status: trio.TaskStatus[Worker]
    ) -> None:
        async with self._client(number, SESSION_OPERATION_TIMEOUT_S) as client:
            sessions = SessionClient(
                KvClient(client),
                self._context.recorder,
                process=number,
                concurrency=self._options.clients + 1,
                random=stream(self._options.seed, "session", number),
                count=self._context.progress.count,
                node_names=self._node_names,
            )
            async with trio.open_nursery() as running:
                running.start_soon(sessions.run)
                task_status.started(sessions.perform)
                await ended.wait()
                sessions.close()
            self._loaded = replace(self._loaded, retries=self._loaded.retries + sessions.retries)

    def _client(
        self, number: int, timeout_s: float, only: Sequence[Sequence[Address]] = ()
    ) -> AbstractAsyncContextManager[Client]:
        return open_client(
            cluster=self._local.config.cluster,
            shards=only or self._local.shards,
            master=None if only else self._local.config.master,
            protocol=self._options.protocol,
            timeout_s=timeout_s,
            random=stream(self._options.seed, "store client", number),
        )

    def _worker(self, client: Client, number: int, kind: type[KvClient] = KvClient) -> Worker:
        recording = RecordingClient(
            kind(client),
            self._context.recorder,
            process=number,
            concurrency=self._options.clients + 1,
            served_by=lambda key: self._node_names.get(client.responder(key)),
        )
        return partial(perform, recording)

    async def wait_serving(self) -> str | None:
        """Wait until each replica has executed all that was chosen."""
        with trio.move_on_after(HEAL_TIMEOUT_S) as timeout:
            await self._observer.wait(self._observer.all_serve)
        if not timeout.cancelled_caught:
            return None
        return (
            f"not every replica served requests within {HEAL_TIMEOUT_S:.0f} s after the cluster "
            f"was healed; responding replicas: {sorted(self._observer.statuses)}, leader: "
            f"{self._observer.leader}"
        )

    async def read_finally(self) -> str | None:
        """Read every key, from each replica in turn if replicas serve reads without a leader."""
        shards = self._local.shards
        if self._local.config.rules.has_leader:
            return await self._read_keys(shards)
        for place in range(self._options.nodes):
            alone = [[addresses[place]] for addresses in shards]
            if problem := await self._read_keys(alone):
                return f"replica {place + 1}: {problem}"
        return None

    async def _read_keys(self, shards: Sequence[Sequence[Address]]) -> str | None:
        number, unread = self._options.clients, None
        async with self._client(number, FINAL_READ_TIMEOUT_S, shards) as client:

            async def read(worker: Worker, verb: str, request: Request) -> Response:
                nonlocal unread
                if not isinstance(response := await worker(request), Ok):  # the client has retried
                    unread = f"the key {request.key!r} could not be {verb}"
                    reading.cancel()
                return response

            keys = sorted(self._control.keys, key=str)
            with trio.CancelScope() as reading:
                getting = partial(read, self._worker(client, number), "read")
                await self._reader.play(self._workload.final(keys), getting)
                if (
                    self._options.lists_keys
                    and self._context.test.own_workload is None
                    and not unread
                ):
                    listing = partial(read, self._worker(client, number, ListingClient), "listed")
                    await self._reader.play(self._workload.final(keys[:_LISTED_MAX]), listing)
        return unread and f"{unread} after the cluster was healed"

    async def probe_recovery(self) -> None:
        """Send the load's requests again, and single operations in place of bursts."""
        if not needs_probes(self._recovery, self._context):
            return
        if self._has_sessions:
            self._follow_single_operations()
        number, scratch = self._options.clients, Recorder(None, time.monotonic_ns, keep_events=True)
        patience_s = max(HEAL_TIMEOUT_S, self._options.progress_within_s or 0)
        async with self._client(number, FINAL_READ_TIMEOUT_S) as client:
            recordings = [
                RecordingClient(KvClient(client), scratch, process=each, concurrency=number)
                for each in range(number)
            ]
            recovery, workers = self._recovery, [partial(perform, each) for each in recordings]
            self._healed = await probe(
                self._healed, recovery, workers, self._context, patience_s=patience_s
            )
            self._healed = await retry_suspects(self._healed, recovery, workers)

    def _follow_single_operations(self) -> None:
        """A burst has a response even if its operations fail, so the history must say what worked."""
        options = self._options
        single = store_workload(options.keys, appends_and_deletes=options.appends_and_deletes)
        self._recovery = recovery_of_replicas(single, self._context)
        self._recovery.rest = single.load
        operations = self._context.history().operations
        served = {(o.f, o.key): o.value for o in operations if o.outcome is Outcome.OK}
        for (f, key), value in served.items():
            self._recovery.follow(Answered(Request(f, key, value), Ok(process=0, f=f)))

    def end(self) -> None:
        """Record the servers that exited unexpectedly."""
        self._local.check_alive()
        self._ends = replace(self._ends, unexpected_ends=[*self._local.unexpected_ends])

    def observed(self) -> Observed:
        """Return the results of the phases, as far as they have come."""
        reads = self._reader.result
        return Observed(load=self._loaded, healing=self._healed, final_reads=reads, ends=self._ends)

    def halt(self) -> None:
        """Kill all replicas."""
        self._local.check_alive()
        for node in self.cluster.nodes:
            if self.cluster.is_up(node):
                self.cluster.kill(node)

    def places(self) -> Sequence[NodePlace]:
        """Return where each replica is."""
        local, run = self._local, self._context.directory.path.absolute()
        addresses = {name: address for address, name in self._node_names.items()}
        return [
            NodePlace(
                name=(name := f"replica-{replica}"),
                address=str(addresses[name]),
                data=str(run / "data" / name),
                log=str(local.log_of(replica).absolute()),
                processes=[local.pid(replica)] if local.is_up(replica) else [],
            )
            for replica in local.replicas
        ]

    def _on_leader(self, replica: ReplicaId, ballot: Ballot) -> None:
        context = self._context
        context.progress.leader = f"replica {replica}"
        context.progress.ballot = str(ballot)
        details: dict[str, object] = {"replica": replica, "ballot": str(ballot)}
        if self._options.shards > 1:
            shard = self._local.config.replica(replica).shard
            context.progress.ballot = f"{ballot} (shard {shard})"
            details["shard"] = shard
        context.recorder.annotate("nemesis", "leader", details)
