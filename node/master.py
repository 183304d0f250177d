"""The master: a registry of replicas, for clients that know only one address.

With several shards, it is what the literature calls the coordinator of a sharded store: it knows
the shards, their replicas and their leaders.

Replicas report their addresses and the leader that they know, and clients query the master. The
master is not a member and does not appoint leaders. It gives each elected leader an epoch, a number
that only grows, so that a client that hears of several leaders can tell which is the latest. Each
shard has its own epochs.

   replica ── Register(ballot, leader) ──▶ master ── Shards(leader, epoch) ──▶ client

The cluster keeps working while the master is down, and the replicas register again when it returns.
Two masters would produce two sequences of epochs. At worst that costs clients an extra round trip,
because a replica that is not the leader redirects them.
"""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

import trio

from gong.node.config import REPLICA_ID_MAX, ClusterConfig
from gong.node.core.ballot import Ballot
from gong.node.epochs import Epoch, EpochFile
from gong.node.errors import ConfigError, NodeError, NoSpace, WireError, WrongPeer
from gong.node.runtime.counters import Counters
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.network.connection import Connection
from gong.node.runtime.network.handshake import Kinds, expect_hello, keep_alive
from gong.node.runtime.network.limits import RESERVED, Connections
from gong.node.runtime.network.listening import listen
from gong.node.runtime.nursery import bare_errors
from gong.node.tls.credentials import check_is
from gong.node.tls.names import MASTER, replica_name
from gong.node.types import ReplicaId, ReplicaInfo
from gong.node.wire.messages import (
    MASTER_CODEC,
    ClientHello,
    Locate,
    Located,
    MemberHello,
    Register,
    Shards,
)
from gong.node.wire.preface import Speaker

_log = logger("master")


class Registry:
    """The registrations of one shard, kept in memory, and its leader's epoch, kept on disk."""

    def __init__(self, file: EpochFile, epoch: Epoch, shard: int = 0) -> None:
        self._file = file
        self._shard = shard
        self._replicas: dict[ReplicaId, ReplicaInfo] = {}
        self._configured_in = -1
        self._members: tuple[ReplicaId, ...] = ()
        """The newest membership that any replica has reported."""
        self._epoch = epoch
        self._saving = trio.Lock()
        self._shortages = Sparingly()

    async def register(self, news: Register) -> None:
        """Record one replica's registration. The leader with the highest ballot wins.

        A new epoch is durable before `located` returns it. Raises StorageError.
        """
        if news.info.replica not in self._replicas:
            _log.info("replica %s registered at %s", news.info.replica, news.info.client_address)
        self._replicas[news.info.replica] = news.info
        if news.members and news.configured_in > self._configured_in:
            self._configured_in, self._members = news.configured_in, news.members
        ballot = Ballot(news.ballot_round, news.ballot_replica)
        # Only the replica that created a ballot can lead with it, and it may not be elected yet.
        if news.leader != ballot.replica or ballot <= self._epoch.ballot:
            return
        async with self._saving:
            epoch = self._epoch.after(ballot, news.leader)
            if epoch is not self._epoch:
                try:
                    await trio.to_thread.run_sync(self._file.save, epoch)
                except NoSpace as error:
                    # Clients are still sent to the previous leader, which redirects them.
                    self._shortages.log(
                        _log, "%s; will retry when a replica next reports the leader", error
                    )
                    return
                self._epoch = epoch
                fields = {"shard": self._shard, "epoch": epoch.number, "leader": epoch.leader}
                _log.info(
                    "shard %s, epoch %s: replica %s leads with ballot %s",
                    self._shard,
                    epoch.number,
                    epoch.leader,
                    epoch.ballot,
                    extra={"fields": fields},
                )

    def located(self) -> Located:
        """Return the replicas, leader and epoch to report to a client."""
        replicas = tuple(
            self._replicas[replica]
            for replica in sorted(self._replicas)
            if not self._members or replica in self._members
        )
        return Located(replicas, self._epoch.leader, self._epoch.number)


class Master:
    """Serves the registries until it is cancelled."""

    def __init__(self, config: ClusterConfig, registries: Sequence[Registry]) -> None:
        """`registries` has one registry for each shard."""
        self._config = config
        self.registries = registries
        self.counters = Counters()
        self.connections = Connections(
            config.limits, config.limits.connections_max, reserved=RESERVED
        )

    async def serve(self, stream: trio.abc.Stream) -> None:
        """Serve one connection, of a client or of a replica; closes `stream`."""
        keep_alive(stream, self._config.limits.read_timeout_s)
        connection = Connection(
            stream,
            MASTER_CODEC,
            connections=self.connections,
            output_bytes_max=self._config.limits.output_bytes_max,
        )
        with self.counters.connection("master", _log):
            async with connection.open():
                kinds: Kinds[ClientHello | MemberHello] = {
                    Speaker.CLIENT: ClientHello,
                    Speaker.MEMBER: MemberHello,
                }
                hello = await expect_hello(connection, kinds, self._config.cluster)
                if isinstance(hello, MemberHello):
                    check_is(stream, cluster=hello.cluster, server=replica_name(hello.sender))
                async for message in connection:
                    await self._on_message(hello, message, connection)

    async def _on_message(
        self, hello: ClientHello | MemberHello, message: object, connection: Connection
    ) -> None:
        match message:
            case Register(info) if isinstance(hello, MemberHello):
                if not 1 <= info.replica <= REPLICA_ID_MAX:
                    raise WrongPeer(f"{info.replica} is not a valid replica id")
                if info.replica != hello.sender:
                    raise WrongPeer(
                        f"replica {hello.sender} tried to register replica {info.replica}"
                    )
                if message.shard >= len(self.registries):
                    raise WrongPeer(f"replica {info.replica} is in unknown shard {message.shard}")
                await self.registries[message.shard].register(message)
            case Locate():
                located = tuple(registry.located() for registry in self.registries)
                connection.post(Shards(self._config.protocol, located))
            case _:
                who = "replica" if isinstance(hello, MemberHello) else "client"
                raise WireError(f"a {who} may not send {type(message).__name__} to the master")


@asynccontextmanager
async def open_master(config: ClusterConfig) -> AsyncIterator[Sequence[Registry]]:
    """Run the master for the duration of the block, and yield one registry for each shard.

    Raises ConfigError. Raises StorageError, at once or later out of the block, if an epoch cannot
    be stored: an epoch that a crash could lose is never published.
    """
    if config.master is None:
        raise ConfigError(
            "master.address is missing: the configuration describes a cluster without a master"
        )
    registries: list[Registry] = []
    for shard in range(len(config.shards)):
        file = EpochFile(config.epoch_path(shard), config.cluster)
        registries.append(Registry(file, await trio.to_thread.run_sync(file.load), shard))
    master = Master(config, registries)
    with bare_errors(NodeError):
        async with trio.open_nursery() as connections:
            await listen(
                connections,
                config.master,
                master.serve,
                port="master",
                counters=master.counters,
                at=config.master_listen,
                credentials=config.credentials(MASTER),
            )
            connections.start_soon(master.connections.watch)
            yield registries
            connections.cancel_scope.cancel()
