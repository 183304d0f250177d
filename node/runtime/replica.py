"""Run one replica as a tree of tasks, whose nesting determines the order of shutdown.

    stages                 the driver of the core, the journal, snapshots
    └─ peer_tasks          the links to and from each peer
       └─ timer_tasks      the ticks for heartbeats and elections
          └─ client_tasks  one more nursery for each client

An exception in any task propagates through its nursery, cancels all other tasks and ends the
process. No stage is restarted inside the process; only links are retried.

`open_replica` recovers the data, has `wiring` create the parts, and then runs this tree.
"""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import replace
from functools import partial
from random import Random
from typing import Any

import trio

from gong.node.config import ClusterConfig
from gong.node.core.interface import Core
from gong.node.errors import Diverged, NodeError
from gong.node.protocols.parts import CoreFactory
from gong.node.runtime.bootstrap import diverged
from gong.node.runtime.bootstrap.recovery import (
    Saved,
    check_joined,
    check_may_rejoin,
    read_back,
)
from gong.node.runtime.bootstrap.rollback_guard import Remembered
from gong.node.runtime.bootstrap.unready import saying_loading
from gong.node.runtime.comparison import OnCompared
from gong.node.runtime.driver import Stop
from gong.node.runtime.identity import Founder, LostItsDisk
from gong.node.runtime.network.delay import delayed
from gong.node.runtime.network.listening import Serve, listen
from gong.node.runtime.network.registration import keep_registered
from gong.node.runtime.network.shared_port import SharedPort
from gong.node.runtime.nursery import bare_errors
from gong.node.runtime.persistence.cluster_file import ClusterFile
from gong.node.runtime.persistence.disk import Disk, OsDisk
from gong.node.runtime.protocol import protocol_of, settings_of
from gong.node.runtime.wiring import Replica
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import ReplicaId, ReplicaInfo, Role
lazy from gong.node.runtime.monitoring.metrics import ReplicaMetrics
lazy from gong.node.runtime.monitoring.metricsport import MetricsPort

__all__ = ["Replica", "open_replica"]


@asynccontextmanager
async def _serving(replica: Replica, *, serves_clients: bool) -> AsyncIterator[None]:
    """Run the tasks of a replica that has loaded its data.

    The stages are not cancelled. They finish their work once no other task can post an event.
    The timers stop before the links, so that the core never times out on a link that was closed.
    """
    async with trio.open_nursery() as stages:
        stages.start_soon(replica.driver.storage.run)
        stages.start_soon(replica.snapshots.run)
        stages.start_soon(replica.driver.run)
        async with (
            replica.readers.open(before=replica.inbox.hold, after=replica.driver.take_batch),
            trio.open_nursery() as peer_tasks,
        ):
            await _start_peers(peer_tasks, replica, serves_clients=serves_clients)
            await _start_metrics(peer_tasks, replica)
            async with trio.open_nursery() as timer_tasks:
                _start_timers(timer_tasks, replica)
                async with trio.open_nursery() as client_tasks:
                    if serves_clients:
                        await _start_clients(client_tasks, replica)
                    yield
                    await _let_another_lead(replica)
                    client_tasks.cancel_scope.cancel()  # last opened, first closed
                timer_tasks.cancel_scope.cancel()
            peer_tasks.cancel_scope.cancel()
        # An explicit event breaks the cycle driver -> storage -> driver; closing a channel cannot.
        replica.inbox.post(Stop())


async def _start_peers(nursery: trio.Nursery, replica: Replica, *, serves_clients: bool) -> None:
    """Open the peer port, and keep a link to each peer."""
    own, peers = replica.own, replica.peers
    serve: Serve = replica.peer_port.serve
    if serves_clients and own.has_one_port:
        serve = SharedPort(peers=serve, clients=replica.client_port.serve).serve
    await listen(
        nursery,
        own.peer_address,
        serve,
        port="peer",
        counters=replica.counters,
        at=own.peer_listen,
        credentials=replica.credentials,
    )
    if replica.remembered is not None:
        nursery.start_soon(replica.remembered.keep)
    nursery.start_soon(replica.peer_port.connections.watch)
    nursery.start_soon(peers.run)
    founders = tuple(info.replica for info in replica.founders or replica.group)
    nursery.start_soon(replica.guard.run, replica.core.status, founders, peers.is_linked)
    if replica.config.has_delays:
        nursery.start_soon(peers.later.run)


def _start_timers(nursery: trio.Nursery, replica: Replica) -> None:
    """Start the ticks for heartbeats and elections, and the periodic registration with the master."""
    config, own = replica.config, replica.own
    nursery.start_soon(replica.ticker.run, replica.inbox)
    if config.master is not None:
        registration = partial(
            keep_registered,
            cluster=config.cluster,
            master=config.master,
            info=ReplicaInfo(replica.replica, str(own.peer_address), str(own.client_address)),
            status=replica.core.status,
            random=replica.random,
            shard=own.shard,
            credentials=replica.credentials,
        )
        nursery.start_soon(registration)


async def _start_clients(nursery: trio.Nursery, replica: Replica) -> None:
    """Open the client port, with any artificial delay that is configured."""
    nursery.start_soon(replica.client_port.connections.watch)
    if replica.own.has_one_port:
        return  # the peer port accepts the clients too
    delay_s = replica.config.delay_s(replica.replica, "clients")

    async def serve_later(stream: trio.abc.Stream) -> None:
        async with delayed(stream, delay_s, replica.peers.later) as slow:
            await replica.client_port.serve(slow)

    serve = serve_later if delay_s else replica.client_port.serve
    await listen(
        nursery,
        replica.own.client_address,
        serve,
        port="client",
        counters=replica.counters,
        at=replica.own.client_listen,
        credentials=replica.credentials,
    )


async def _start_metrics(nursery: trio.Nursery, replica: Replica) -> None:
    """Open the port for metrics and health checks, if there is one."""
    address = replica.own.metrics_address
    if address is None:
        return
    page = ReplicaMetrics(replica)
    serve = MetricsPort(page, replica=replica.replica, obstacle=replica.obstacle).serve
    await listen(nursery, address, serve, port="metrics", counters=replica.counters, at=address)


async def _let_another_lead(replica: Replica) -> None:
    """If this replica is the leader, transfer its leadership before it stops.

    This waits for at most one election timeout, which is less than the cluster would need to
    replace a leader that simply disappeared.
    """
    timing = replica.config.timing
    if replica.core.status().role is not Role.LEADER or not replica.peers.outboxes:
        return
    replica.transfer(None)
    tick_s = timing.tick_ms / 1000
    with trio.move_on_after(timing.election_timeout_ticks * tick_s):
        while replica.core.status().leader in (None, replica.replica):  # noqa: ASYNC110 - and soon over
            await trio.sleep(tick_s)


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
    why_not_serving: Callable[[], str] = lambda: "",
    on_compared: OnCompared | None = None,
    on_stopped: Callable[[], None] = lambda: None,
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
    - `why_not_serving` returns why an embedding program serves no calls, for health checks.
    - `on_compared` takes the result of each comparison with the other replicas' states.
    - `on_stopped` is called after a stop or a cancellation, while the directory is still locked.

    Raises ConfigError, for example if an address cannot be bound. StorageError, Removed and
    Diverged may also end the block later. After a clean stop, everything is durable.
    """
    shard = config.replica(replica).shard
    members = () if joins else config.group(shard)
    disk = disk or OsDisk()
    protocol, machine, make_core = protocol_of(config, replica, core, machine)
    if lost_disk:
        check_may_rejoin(len(config.group(shard)), protocol)
    place = config.journal_path(replica), config.journal_owner(replica)
    file = ClusterFile(disk, place[0].parent, cluster=config.cluster, replica=replica, shard=shard)
    read = partial(read_back, disk, *place, replica, machine, protocol=protocol, cluster_file=file)
    recover = partial(read, members=members, lost_disk=lost_disk, identity=identity)
    restore = partial(_restored, make_core, config, replica, random)
    assemble = partial(Replica, config, replica, protocol=protocol, random=random, disk=disk)
    assemble = partial(assemble, why_not_serving=why_not_serving, on_compared=on_compared)
    saved = None
    try:
        async with saying_loading(config, replica, has_ports=serves_clients):
            saved = await trio.to_thread.run_sync(recover)
            if joins:
                check_joined(saved)
            restored = await trio.to_thread.run_sync(restore, saved)
            running = assemble(restored, machine, saved, remembered=remembered)
            await running.check_against_earlier_starts()
            # Otherwise the first log and snapshot would be kept for as long as the replica runs.
            saved = replace(saved, records=(), snapshot=None)
            await running.driver.replay()
        with _reporting_stop(on_stopped), bare_errors(NodeError):
            async with _serving(running, serves_clients=serves_clients):
                yield running
    except Diverged as error:
        if saved is None:
            raise  # an earlier incarnation has noted it
        raise await diverged.noted(error, disk, place[0].parent, protocol) from error
    finally:
        if saved is not None:
            saved.journal.close()


@contextmanager
def _reporting_stop(on_stopped: Callable[[], None]) -> Iterator[None]:
    has_failed = False
    try:
        yield
    except Exception:
        has_failed = True
        raise
    finally:
        if not has_failed:
            on_stopped()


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
