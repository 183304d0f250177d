"""Run one replica as a tree of tasks, whose nesting determines the order of shutdown.

    open_replica(config)                     leaving the block stops the replica
    └─ journal opened, recovery done         meanwhile, the ports only say that it is loading
       └─ stages                             end after all tasks that can post events
          ├─ storage stage
          ├─ snapshotter
          ├─ driver
          ├─ readers: one task that reads for all connections
          └─ peers
             ├─ ticker, registration with the master, artificial delays
             ├─ peer port ─ one task per link
             ├─ peers ─ one link to each current peer
             ├─ metrics port, if there is one
             └─ clients
                └─ client port ─ one nursery per client

An exception in any task propagates through its nursery, cancels all other tasks and ends the
process. No stage is restarted inside the process; only links are retried.
"""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import replace
from functools import partial
from random import Random
from typing import Any, Final

import trio

from gong.node.config import ClusterConfig
from gong.node.core.interface import Add, Core, Propose, Reconfigure, Remove, Status, Transfer
from gong.node.errors import Diverged, NodeError
from gong.node.protocols.parts import CoreFactory, ReplicaParts
from gong.node.readers import Readers
from gong.node.runtime.bootstrap import diverged
from gong.node.runtime.bootstrap.recovery import (
    Saved,
    check_joined,
    check_may_rejoin,
    read_back,
    way_back,
)
from gong.node.runtime.bootstrap.rollback_guard import Remembered
from gong.node.runtime.bootstrap.unready import saying_loading
from gong.node.runtime.comparison import Comparison
from gong.node.runtime.counters import Counters
from gong.node.runtime.driver import Driver, Event, Stop
from gong.node.runtime.identity import Founder, LostItsDisk, tell
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.monitoring.health import Complaints, obstacle
from gong.node.runtime.monitoring.process import gong_version, resident_bytes
from gong.node.runtime.network.admin_requests import Inquiries
from gong.node.runtime.network.clientport import ClientPort
from gong.node.runtime.network.cluster_guard import ClusterGuard
from gong.node.runtime.network.delay import delayed
from gong.node.runtime.network.heard_states import OwnVotes, hard_state_of
from gong.node.runtime.network.listening import Serve, listen
from gong.node.runtime.network.peer_probe import check_runs_nowhere_else
from gong.node.runtime.network.peerlink import PeerPort
from gong.node.runtime.network.peers import Peers
from gong.node.runtime.network.registration import keep_registered
from gong.node.runtime.network.replies import Replies
from gong.node.runtime.network.screening import Screen
from gong.node.runtime.network.settings_check import shared_settings
from gong.node.runtime.network.shared_port import SharedPort
from gong.node.runtime.nursery import bare_errors
from gong.node.runtime.persistence.cluster_file import ClusterFile
from gong.node.runtime.persistence.disk import Disk, OsDisk
from gong.node.runtime.persistence.snapshots import NEVER, Policy
from gong.node.runtime.persistence.snapshotter import Snapshotter
from gong.node.runtime.persistence.storage import StorageStage
from gong.node.runtime.protocol import protocol_of, settings_of
from gong.node.runtime.ticker import Ticker
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.tls.names import replica_name
from gong.node.types import Address, Configuration, ReplicaId, ReplicaInfo, Role
from gong.node.wire.framing import frame
from gong.node.wire.messages import (
    FRAME_BYTES_MAX,
    OTHER_CLUSTER,
    ConditionReply,
    IdentityReply,
    IdentityRequest,
    PeerState,
    StatusReply,
    leads_not,
)

_log = logger("replica")

_INCARNATION_BITS: Final = 62
"""Enough random bits that two starts of one replica get different incarnation numbers."""


class Replica:
    """Connects the parts of one replica. `open_replica` starts its tasks."""

    why_not_serving: Callable[[], str] | None = None
    """Returns why an application that embeds the replica serves no calls, if it does not."""
    on_stopped: Callable[[], None] | None = None
    """Called after a stop or a cancellation, while the directory is still locked."""

    def __init__(
        self,
        config: ClusterConfig,
        replica: ReplicaId,
        core: Core[Any, Any],
        machine: SessionedStateMachine,
        *,
        protocol: ReplicaParts,
        random: Random,
        disk: Disk,
        saved: Saved,
    ) -> None:
        assert saved.cluster_file is not None
        self.config = config
        self.guard = guard = ClusterGuard(config, saved.cluster_file)
        self._saved_members, self._directory_ids = saved.members, saved.directory_ids
        self._protocol = protocol
        self.replica = replica
        self.counters = Counters()
        self._credentials = config.credentials(replica_name(replica))
        self.incarnation = random.getrandbits(_INCARNATION_BITS)
        self._started_at = trio.current_time()
        self._own = config.replica(replica)
        self._core = core
        self._random = random
        self._machine = machine
        self.inbox: Inbox[Event] = Inbox()
        self.readers = Readers()
        self._ticker = Ticker(config.timing.tick_ms / 1000)
        self._remembered: Remembered | None = None
        self.peers = Peers(
            config,
            replica,
            self.incarnation,
            random,
            lambda: self._core.status().configuration.removed,
            hard_state=hard_state_of(core.status()) if protocol.vouches else None,
            way_back=way_back(len(self._members()), protocol),
            credentials=self._credentials,
            guard=guard,
        )
        self.outboxes = self.peers.outboxes
        # A joining replica knows only the replicas in its configuration file.
        self.peers.turn_to(core.status().acquainted or config.group(self._own.shard))
        self.replies = Replies(self.peers.client_addresses, config.limits)
        self.peer_port = PeerPort(
            cluster=config.cluster,
            replica=replica,
            admit=self.peers.admit,
            is_dismissed=self._is_dismissed,
            limits=config.limits,
            inbox=self.inbox,
            counters=self.counters,
            readers=self.readers,
            protocol=protocol,
            settings=shared_settings(config),
            identify=self._identify,
            guard=guard,
        )
        self.peers.on_gone, self.peer_port.on_left = self.peer_port.part_from, self.peers.leave
        self.client_port = self._client_port()
        self.comparison = self._comparison() if protocol.has_common_states else None
        self.client_port.inquiries = self._inquiries()
        # Read the version now, so that a status request does not block the replica on file I/O.
        self._version = gong_version()
        self._journal = saved.journal
        self.snapshots = self._snapshotter(disk, saved)

    def _client_port(self) -> ClientPort:
        port = ClientPort(
            cluster=self.config.cluster,
            limits=self.config.limits,
            inbox=self.inbox,
            replies=self.replies,
            status=self.status,
            change_members=self.change_members,
            counters=self.counters,
            readers=self.readers,
        )
        port.credentials, port.guard = self._credentials, self.guard
        port.screen = Screen(self.config, self.replica, self._machine)
        return port

    def _inquiries(self) -> Inquiries:
        return Inquiries(
            self.config,
            self.replica,
            peers=self.peers,
            leader=lambda: self._core.status().leader,
            condition=self.condition,
            obstacle=self.obstacle,
            machine=self._machine,
            comparison=self.comparison,
            propose=lambda command: self.inbox.post(Propose(command)),
        )

    def _comparison(self) -> Comparison:
        comparison = Comparison(self.replica, self._machine, self._members)
        comparison.tell = self.send_to_shard
        comparison.on_doubt = partial(Sparingly().log, _log, "%s")
        self.peer_port.on_digest = comparison.on_told
        return comparison

    def _on_tick(self, own_votes: OwnVotes, complaints: Complaints) -> None:
        if self.comparison is not None:
            self.comparison.on_tick()
        own_votes.on_tick()
        complaints.on_tick()

    @property
    def configuration(self) -> Configuration:
        """The newest members that this replica knows to be chosen."""
        return self._core.status().configuration

    def _members(self) -> tuple[ReplicaId, ...]:
        """Return the replicas whose majority decides which state is correct."""
        members = self._core.status().configuration.members
        return members or tuple(info.replica for info in self.config.group(self._own.shard))

    def send_to_shard(self, message: object) -> None:
        """Send a message to the other replicas of the shard, without a turn of the driver."""
        self.peers.send_to_shard(frame(self._protocol.peer_codec.encode(message), FRAME_BYTES_MAX))

    def status(self) -> StatusReply:
        """Return the current status. This is cheap, apart from one read of /proc."""
        status = self._core.status()
        return StatusReply(
            replica=status.replica,
            role=status.role.value,
            ballot_round=status.ballot.round,
            ballot_replica=status.ballot.replica,
            leader=status.leader,
            chosen_upto=status.chosen_upto,
            executed_upto=self._machine.executed_upto,
            accepted_upto=status.accepted_upto,
            truncated_upto=status.truncated_upto,
            snapshot_slot=status.snapshot_slot,
            peers=tuple(
                PeerState(
                    each.info.replica,
                    each.link.is_connected,
                    each.info.replica in self.peer_port.links,
                    each.outbox.queued_bytes,
                )
                for each in self.peers
            ),
            connections=len(self.client_port.connections),
            requests=len(self.replies),
            refused=self.counters.refused,
            version=self._version,
            uptime_ms=round(1000 * (trio.current_time() - self._started_at)),
            resident_bytes=resident_bytes(),
            incarnation=self.incarnation,
            peer_address=str(self._own.peer_address),
            client_address=str(self._own.client_address),
            members=status.configuration.replicas,
            configured_in=status.configuration.slot,
            is_settled=status.is_settled,
            change=status.change or self._doubt(status),
        )

    def _doubt(self, status: Status) -> str:
        """Describe any unresolved divergence. A leader's `change` is only about membership."""
        if self.comparison is None or status.role is Role.LEADER:
            return ""
        return self.comparison.doubt

    def condition(self) -> ConditionReply:
        """Return what impairs this replica."""
        return ConditionReply(
            is_disk_full=not self._journal.has_space(),
            lacks_snapshot_space=self.snapshots.lacks_space,
            lag=self._core.status().lag,
        )

    def alarm(self) -> str:
        """Return why the state cannot be saved, or an empty string. The replica still serves."""
        return self._machine.alarm

    def obstacle(self) -> str:
        """Return the reason why this replica is not ready, or an empty string if it is ready."""
        group = self.config.group(self._own.shard)
        linked = {each.info.replica for each in self.peers if each.link.is_connected}
        reason = obstacle(
            self._core.status(),
            self.condition(),
            linked=sum(info.replica in linked for info in group),
            group=len(group),
        )
        if not reason and self.why_not_serving is not None:
            return self.why_not_serving()
        refusals = (each.link.refused_because for each in self.peers)
        mismatch = next((each for each in refusals if each.startswith(OTHER_CLUSTER)), "")
        return f"{reason}; {mismatch}" if reason and mismatch else reason

    def _is_dismissed(self, replica: ReplicaId) -> bool:
        """Return whether `replica` was removed and a later slot was chosen without it."""
        status = self._core.status()
        return status.is_settled and replica in status.configuration.removed

    def _identify(self, request: IdentityRequest) -> IdentityReply:
        """Answer the identity request of a replica that has no journal."""
        return tell(
            self._core.status(), self._saved_members, self._directory_ids.get(request.sender, 0)
        )

    async def recall(self, remembered: Remembered) -> None:
        """Check the disk against the previous incarnation's votes, and keep recording new ones.

        Raises OldCopy, or TurnedAway if this replica is already running elsewhere.
        """
        members = self._core.status().configuration.replicas or self._saved_members
        known = [info.peer_address for info in members if info.replica == self.replica]
        addresses = (str(self.config.replica(self.replica).peer_address), *known)
        await check_runs_nowhere_else(self.config, self.replica, addresses, self._credentials)
        remembered.check(self._protocol.vouches, self.peers.hard_state, self.peers.way_back)
        self._remembered = remembered

    def _snapshotter(self, disk: Disk, saved: Saved) -> Snapshotter:
        return Snapshotter(
            disk=disk,
            journal=saved.journal,
            policy=Policy(
                slots=self.config.snapshots.slots,
                journal_bytes=self.config.snapshots.journal_bytes,
            )
            if self._protocol.takes_snapshots
            else NEVER,
            machine=self._machine,
            inbox=self.inbox,
            newest=saved.snapshot,
            origin=self.guard.affiliation,
        )

    def make_driver(self) -> Driver:
        """Create the driver and its storage stage."""
        driver = Driver(
            replica=self.replica,
            core=self._core,
            codec=self._protocol.peer_codec,
            machine=self._machine,
            inbox=self.inbox,
            storage=partial(
                StorageStage,
                self._journal,
                self._protocol.record_codec,
                self.counters.syncs,
                gives_way=len(self.config.hosted(self._own.host)) > 1,
            ),
            outboxes=self.outboxes,
            replies=self.replies,
            counters=self.counters,
            snapshots=self.snapshots,
            turn_to=self.peers.turn_to,
            ticker=self._ticker,
        )
        driver.filling = self._protocol.filling
        driver.comparison = self.comparison
        own_votes = OwnVotes(self.replica, self._protocol.vouches, self.send_to_shard)
        driver.on_own = own_votes.observe
        if self._remembered is not None:
            driver.on_said = self._remembered.on_said
        self._ticker.on_tick = partial(
            self._on_tick, own_votes, Complaints(self.replica, self._core.status)
        )
        self.client_port.has_space = self._journal.has_space
        return driver

    def start_stages(self, stages: trio.Nursery, driver: Driver) -> None:
        """Start the driver, the storage stage and the snapshotter.

        Only the first two modify the core, the state machine and the journal. The snapshotter works
        on copies of the state and has its own files.
        """
        stages.start_soon(driver.storage.run)
        stages.start_soon(self.snapshots.run)
        stages.start_soon(driver.run)

    async def start_peers(self, peer_tasks: trio.Nursery, *, serves_clients: bool) -> None:
        """Start the ticker, the links to and from peers, and the registration with the master."""
        config = self.config
        serve: Serve = self.peer_port.serve
        if serves_clients and self._own.has_one_port:
            serve = SharedPort(peers=serve, clients=self.client_port.serve).serve
        await listen(
            peer_tasks,
            self._own.peer_address,
            serve,
            port="peer",
            counters=self.counters,
            at=self._own.peer_listen,
            credentials=self._credentials,
        )
        if self._remembered is not None:
            peer_tasks.start_soon(self._remembered.keep)
        peer_tasks.start_soon(self.peer_port.connections.watch)
        peer_tasks.start_soon(self.peers.run)
        first = tuple(info.replica for info in self._saved_members or config.group(self._own.shard))
        peer_tasks.start_soon(self.guard.run, self._core.status, first, self.peers.is_linked)
        if config.has_delays:
            peer_tasks.start_soon(self.peers.later.run)
        if self._own.metrics_address is not None:
            await _listen_for_scrapes(peer_tasks, self._own.metrics_address, self)
        peer_tasks.start_soon(self._ticker.run, self.inbox)
        if config.master is not None:
            registration = partial(
                keep_registered,
                cluster=config.cluster,
                master=config.master,
                info=ReplicaInfo(
                    self.replica, str(self._own.peer_address), str(self._own.client_address)
                ),
                status=self._core.status,
                random=self._random,
                shard=self._own.shard,
                credentials=self._credentials,
            )
            peer_tasks.start_soon(registration)

    async def start_clients(self, client_tasks: trio.Nursery) -> None:
        """Open the client port, with any artificial delay that is configured."""
        client_tasks.start_soon(self.client_port.connections.watch)
        if self._own.has_one_port:
            return
        delay_s = self.config.delay_s(self.replica, "clients")

        async def serve_later(stream: trio.abc.Stream) -> None:
            async with delayed(stream, delay_s, self.peers.later) as slow:
                await self.client_port.serve(slow)

        serve = serve_later if delay_s else self.client_port.serve
        await listen(
            client_tasks,
            self._own.client_address,
            serve,
            port="client",
            counters=self.counters,
            at=self._own.client_listen,
            credentials=self._credentials,
        )

    def transfer(self, to: ReplicaId | None) -> None:
        """Start a leadership transfer if this replica leads. `status` shows the outcome."""
        self.inbox.post(Transfer(to))

    def change_members(self, change: Add | Remove) -> str:
        """Start a membership change and return "", or return the reason why it cannot start.

        Only the leader can do this. `status` shows the outcome.
        """
        status = self._core.status()
        if status.role is not Role.LEADER:
            return leads_not(self.replica, status.leader)
        if self.config.acquaintances(self.replica):
            return (
                "the members are fixed when shards coordinate, because each shard must know the"
                " members of the others"
            )
        if self._protocol.obstacle is None:
            return f"the members are fixed with protocol {self.config.protocol}"
        problem = self._protocol.obstacle(status, change)
        if not problem:
            self.inbox.post(Reconfigure(change))
        return problem

    async def let_another_lead(self) -> None:
        """If this replica is the leader, transfer its leadership before it stops.

        This waits for at most one election timeout, which is less than the cluster would need to
        replace a leader that simply disappeared.
        """
        timing = self.config.timing
        if self._core.status().role is not Role.LEADER or not self.outboxes:
            return
        self.transfer(None)
        tick_s = timing.tick_ms / 1000
        with trio.move_on_after(timing.election_timeout_ticks * tick_s):
            while self._core.status().leader in (None, self.replica):  # noqa: ASYNC110 - and soon over
                await trio.sleep(tick_s)

    def stop(self) -> None:
        """Let the driver and the storage stage finish. No task may post events after this call."""
        # An explicit event breaks the cycle driver -> storage -> driver; closing a channel cannot.
        self.inbox.post(Stop())


@asynccontextmanager
async def open_replica(
    config: ClusterConfig,
    replica: ReplicaId,
    *,
    random: Random,
    disk: Disk | None = None,
    core: CoreFactory | None = None,
    machine: SessionedStateMachine | None = None,
    identity: Founder | LostItsDisk | None = None,
    lost_disk: bool = False,
    joins: bool = False,
    serves_clients: bool = True,
    remembered: Remembered | None = None,
) -> AsyncIterator[Replica]:
    """Run one replica for the duration of the block.

    Without a journal, it founds a new cluster unless `identity` says otherwise, so call
    `founding.find_identity` first if the directory may be lost or the cluster may already exist.

    - `lost_disk`: an empty directory means lost data. The replica recovers from the others, all of
      which must respond once, before it votes.
    - `joins`: this replica is not a member yet, although the configuration lists it.
    - `serves_clients=False` opens no client port; the embedding program is the only client.
    - `remembered` holds earlier votes, to detect a rollback.
    - `core` replaces the core factory, and `machine` the key-value store.

    Raises ConfigError, for example if an address cannot be bound. StorageError, Removed and
    Diverged may also end the block later. After a clean stop, everything is durable.
    """
    shard = config.replica(replica).shard
    group = config.group(shard)
    disk = disk or OsDisk()
    protocol, machine, make_core = protocol_of(config, replica, core, machine)
    if lost_disk:
        check_may_rejoin(len(group), protocol)
    place = config.journal_path(replica), config.journal_owner(replica)
    file = ClusterFile(disk, place[0].parent, cluster=config.cluster, replica=replica, shard=shard)
    read = partial(read_back, disk, *place, replica, machine, protocol=protocol, cluster_file=file)
    members = () if joins else group
    restore = partial(_restored, make_core, config, replica, random)
    assemble = partial(Replica, config, replica, protocol=protocol, random=random, disk=disk)
    saved = None
    try:
        async with saying_loading(config, replica, has_ports=serves_clients):
            saved = await trio.to_thread.run_sync(
                partial(read, members=members, lost_disk=lost_disk, identity=identity)
            )
            if joins:
                check_joined(saved)
            restored = await trio.to_thread.run_sync(restore, saved)
            running = assemble(restored, machine, saved=saved)
            if remembered is not None:
                await running.recall(remembered)
            # Otherwise the first log and snapshot would be kept for as long as the replica runs.
            saved = replace(saved, records=(), snapshot=None)
            driver = running.make_driver()
            await driver.replay()
        async with _serving(running, driver, serves_clients=serves_clients):
            yield running
    except Diverged as error:
        if saved is None:
            raise  # an earlier incarnation has noted it
        raise await diverged.noted(error, disk, place[0].parent, protocol) from error
    finally:
        if saved is not None:
            saved.journal.close()


@asynccontextmanager
async def _serving(
    running: Replica, driver: Driver, *, serves_clients: bool
) -> AsyncIterator[None]:
    """Run the tasks of a replica that has loaded its data."""
    with _reporting_stop(running), bare_errors(NodeError):
        async with trio.open_nursery() as stages:
            running.start_stages(stages, driver)
            async with (
                running.readers.open(before=running.inbox.hold, after=driver.take_batch),
                trio.open_nursery() as peer_tasks,
            ):
                await running.start_peers(peer_tasks, serves_clients=serves_clients)
                async with trio.open_nursery() as client_tasks:
                    if serves_clients:
                        await running.start_clients(client_tasks)
                    yield
                    await running.let_another_lead()
                    client_tasks.cancel_scope.cancel()  # last opened, first closed
                peer_tasks.cancel_scope.cancel()
            running.stop()


@contextmanager
def _reporting_stop(running: Replica) -> Iterator[None]:
    has_failed = False
    try:
        yield
    except Exception:
        has_failed = True
        raise
    finally:
        if not has_failed and running.on_stopped is not None:
            running.on_stopped()


def _restored(
    make_core: CoreFactory, config: ClusterConfig, replica: ReplicaId, random: Random, saved: Saved
) -> Core[Any, Any]:
    """Create the core from the state that was recovered from the disk."""
    return make_core(
        replica=replica,
        members=config.group(config.replica(replica).shard),
        settings=settings_of(config),
        random=random,
        records=saved.records,
        snapshot=saved.snapshot,
    )


async def _listen_for_scrapes(nursery: trio.Nursery, address: Address, replica: Replica) -> None:
    # Imported lazily, so that a replica without a metrics port starts faster.
    from gong.node.runtime.monitoring.metrics import ReplicaMetrics  # noqa: PLC0415
    from gong.node.runtime.monitoring.metricsport import MetricsPort  # noqa: PLC0415

    page = ReplicaMetrics(replica)
    serve = MetricsPort(page, replica=replica.replica, obstacle=replica.obstacle).serve
    await listen(nursery, address, serve, port="metrics", counters=replica.counters, at=address)
