"""A client of one cluster, which discovers the shards and routes each key to its shard.

execute(body, key) ──▶ shard_of(key) ──▶ that shard's `ShardClient` ──▶ the shard's leader
"""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from random import Random

import trio

from gong.clients.connection import CannotConnect, Distrust
from gong.clients.errors import Indeterminate, Rejected
from gong.clients.layout import Found, discover
from gong.clients.ordered import WINDOW, OrderedSession, open_session
from gong.clients.routing import BACK_OFF_S, Router
from gong.clients.session import ShardClient
from gong.clients.shards import shard_of
from gong.clients.trust import Trust
from gong.node.bridge import Blocking, blocking_form, bridged, same_form
from gong.node.protocols import PROTOCOLS, UnknownProtocol, find_protocol
from gong.node.types import Address
from gong.node.wire.messages import Affiliation, Located


class Client:
    """A client of one cluster, created by `open_client`. Any number of tasks may share it."""

    def __init__(
        self,
        *,
        cluster: str,
        shards: Sequence[Sequence[Address]],
        master: Address | None,
        protocol: str,
        timeout_s: float,
        random: Random,
        connection_nursery: trio.Nursery,
        tls: Trust | None = None,
        discovers: bool = False,
    ) -> None:
        """With `discovers`, or without `shards`, the cluster's own description takes precedence."""
        self._cluster = cluster
        self._tls = tls
        self._master = master
        self._timeout_s = timeout_s
        self._random = random
        self._connections = connection_nursery
        self._locating = trio.Lock()
        self._why_not_located = "no endpoint responded in time"
        self._protocol = protocol
        self._orders_sessions = find_protocol(protocol).orders_sessions
        self._addresses = tuple(map(tuple, shards))
        """The replica addresses of each shard. Until `_shards` is set, they are only endpoints."""
        self._shards: list[ShardClient] = []
        self._affiliation: Affiliation | None = None
        """The cluster id of the endpoint that described the cluster."""
        if not discovers:
            self._use_given_addresses()

    @property
    def retries(self) -> int:
        """The number of attempts after the first, summed over all requests."""
        return sum(shard.retries for shard in self._shards)

    def responder(self, key: str) -> Address | None:
        """Return the replica that sent the most recent result from this key's shard, if known."""
        return self._shards[shard_of(key, len(self._shards))].responder if self._shards else None

    async def execute(self, body: bytes, *, key: str | None = None) -> bytes:
        """Execute one command exactly once, and return its result.

        `key` selects the shard, and is optional if the cluster has only one. Raises Rejected or
        Indeterminate, never in an exception group. If the call is cancelled, the command may still
        be executed.
        """
        deadline = trio.current_time() + self._timeout_s
        shard = await self._shard(key, deadline)
        return await shard.execute(body, deadline)

    async def query(self, body: bytes, *, key: str | None = None) -> bytes:
        """Run a read-only query against a state that is at least as recent as the call.

        Raises Rejected, never in an exception group, if no response arrives in time.
        """
        deadline = trio.current_time() + self._timeout_s
        shard = await self._shard(key, deadline)
        return await shard.query(body, deadline)

    async def shard_count(self) -> int:
        """Return the number of shards. Raises Rejected if the cluster does not describe itself."""
        if not self._shards:
            await self._locate(trio.current_time() + self._timeout_s)
        return len(self._shards)

    async def query_shard(self, shard: int, body: bytes) -> bytes:
        """Like `query`, for a shard given by its number."""
        deadline = trio.current_time() + self._timeout_s
        if not 0 <= shard < (count := await self.shard_count()):
            raise ValueError(f"there is no shard {shard}; the shards are 0 to {count - 1}")
        return await self._shards[shard].query(body, deadline)

    @asynccontextmanager
    async def session(self, *, window: int = WINDOW) -> AsyncIterator[OrderedSession]:
        """Open a session over all shards of an `mdl` cluster for the duration of a block.

        Operations are issued without waiting, at most `window` at a time, and take effect in issue
        order. Leaving the block waits for their results. Raises Rejected.
        """
        if not self._shards:
            await self._locate(trio.current_time() + self._timeout_s)
        if not self._orders_sessions:
            raise Rejected(f"sessions need protocol 'mdl'; this cluster has {self._protocol!r}")
        async with open_session(
            cluster=self._cluster,
            shards=self._addresses,
            random=self._random,
            timeout_s=self._timeout_s,
            window=window,
            tls=self._tls,
        ) as session:
            if self._affiliation is not None:
                session.pin(self._affiliation)
            yield session

    async def _shard(self, key: str | None, deadline: float) -> ShardClient:
        if not self._shards:
            await self._locate(deadline)
        if len(self._shards) == 1:
            return self._shards[0]
        if key is None:
            raise Rejected("a key is required, because the cluster has several shards")
        return self._shards[shard_of(key, len(self._shards))]

    async def _locate(self, deadline: float) -> None:
        """Learn the protocol and the shards from the cluster. Raises Rejected."""
        with trio.move_on_at(deadline):
            async with self._locating:
                while not self._shards:
                    await self._try_to_locate()
        if not self._shards:
            raise Rejected(self._why_not_located)

    async def _try_to_locate(self) -> None:
        endpoints = [address for shard in self._addresses for address in shard]
        self._random.shuffle(endpoints)  # so that a hung endpoint does not delay every client
        try:
            self._use(await discover(endpoints, self._master, self._cluster, self._tls))
        except Distrust as error:
            raise Rejected(str(error)) from error
        except CannotConnect as error:
            self._why_not_located = str(error)
            await trio.sleep(BACK_OFF_S * (0.5 + self._random.random()))

    def _use_given_addresses(self) -> None:
        self._shards = [self._group(shard, given) for shard, given in enumerate(self._addresses)]

    def _use(self, found: Found) -> None:
        # From here, a reported address may lead to another cluster, as it does outside a tunnel.
        self._cluster, self._affiliation = self._cluster or found.cluster, found.affiliation
        self._protocol = found.protocol
        # This name comes from the network, so look it up but never import it.
        if found.protocol in PROTOCOLS:
            self._orders_sessions = PROTOCOLS[found.protocol].orders_sessions
        self._addresses = _merged(self._addresses, found)
        self._shards = [
            self._group(shard, self._addresses[shard], located)
            for shard, located in enumerate(found.shards)
        ]

    def _group(
        self, shard: int, replicas: Sequence[Address], located: Located | None = None
    ) -> ShardClient:
        router = Router(
            cluster=self._cluster,
            replicas=replicas,
            master=self._master,
            random=self._random,
            connection_nursery=self._connections,
            shard=shard,
            tls=self._tls,
        )
        if self._affiliation is not None and self._affiliation.shard == shard:
            router.pin.remember(self._affiliation)
        if located is not None:
            router.learn(located)
        return ShardClient(router, self._random, is_dispatched=self._orders_sessions)


class BlockingClient(Blocking):
    """A `Client` whose methods block, created by `with open_client(...)`."""

    retries: int
    responder = same_form(Client.responder)
    execute = blocking_form(Client.execute)
    query = blocking_form(Client.query)
    shard_count = blocking_form(Client.shard_count)
    query_shard = blocking_form(Client.query_shard)


def _merged(given: Sequence[Sequence[Address]], found: Found) -> tuple[tuple[Address, ...], ...]:
    """Return the reported addresses of each shard, and those given ones whose shard is certain.

    A given address may be the only way to a replica, for example through a tunnel.
    """
    shards = [
        [Address.parse(info.client_address) for info in located.replicas]
        for located in found.shards
    ]
    if len(shards) == 1:
        shards[0] += [address for group in given for address in group]
    elif found.endpoint is not None:
        shard, address = found.endpoint
        shards[shard].append(address)
    return tuple(tuple(dict.fromkeys(addresses)) for addresses in shards)


def parse_addresses(name: str, addresses: str | Address | Sequence[str | Address]) -> list[Address]:
    """Parse the addresses of the argument `name`. Raises ValueError."""
    if isinstance(addresses, Address):
        return [addresses]
    if isinstance(addresses, str):
        addresses = addresses.split(",")
    try:
        return [
            each if isinstance(each, Address) else Address.parse(str(each).strip())
            for each in addresses
        ]
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None


@bridged("client", BlockingClient, closed=Rejected, cut_short=Indeterminate)
@asynccontextmanager
async def open_client(
    replicas: str | Sequence[str | Address] = (),
    *,
    cluster: str = "",
    shards: Sequence[Sequence[str | Address]] = (),
    master: str | Address | None = None,
    protocol: str | None = None,
    timeout_s: float = 5.0,
    random: Random | None = None,
    tls: str | Path | None = None,
) -> AsyncIterator[Client]:
    """Open a client for the duration of a block. It connects when it is first used.

    Use `async with` under Trio or asyncio, and a plain `with` in blocking code.

    `replicas` are the client addresses of any replicas, as a list or as one string such as
    `"10.0.0.1:7412,10.0.0.2:7412"`. The client learns the protocol, the shards and the other
    replicas from the first one that responds, or from the `master`. To skip that step, pass both
    `protocol` and `shards`, which lists the addresses of each shard in order. `timeout_s` limits
    each call, including all of its waiting and retries. Raises ValueError for a bad argument.

    Leaving the block closes all connections. An exception from the block propagates as it is, not
    in an exception group.

    For a cluster that uses TLS, `tls` is a PEM file with the certificate of the cluster's CA. If
    the cluster requires client certificates, the client's certificate and key come first in that
    file. Raises ConfigError if the file is invalid.
    """
    if not (replicas or shards or master):
        raise ValueError("a client needs replicas, shards or a master")
    if replicas and shards:
        raise ValueError("pass either replicas or shards, not both")
    if not timeout_s > 0:
        raise ValueError(f"timeout_s must be greater than 0, not {timeout_s}")
    try:
        find_protocol(protocol or "multipaxos")
    except UnknownProtocol as unknown:
        raise ValueError(f"protocol: {unknown}") from None
    given = (
        [parse_addresses("replicas", replicas)]
        if replicas
        else [parse_addresses("shards", s) for s in shards]
    )
    if not all(given):
        raise ValueError(f"shards: shard {given.index([])} has no address")
    master = parse_addresses("master", [master])[0] if master else None
    random = random if random is not None else Random()
    trust = None if tls is None else Trust(tls)
    error = None
    async with trio.open_nursery() as connection_nursery:
        client = Client(
            cluster=cluster,
            shards=given,
            master=master,
            protocol=protocol or "multipaxos",
            timeout_s=timeout_s,
            random=random,
            connection_nursery=connection_nursery,
            tls=trust,
            discovers=not (shards and protocol),
        )
        try:
            yield client
        except Exception as raised:
            error = raised  # the nursery would wrap it in an exception group
        connection_nursery.cancel_scope.cancel()
    if error is not None:
        raise error
