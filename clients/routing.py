"""Route a client's requests: follow redirects to the leader, or try each replica with a back-off.

All of a client's requests share one connection at a time, to the replica that is believed to lead.
"""

from collections.abc import Sequence
from contextlib import suppress
from random import Random
from typing import Final

import trio

from gong.clients.cluster_pin import ClusterPin
from gong.clients.connection import (
    CannotConnect,
    ConnectionLost,
    ReplicaConnection,
    connect,
    locate,
)
from gong.clients.layout import ANSWER_TIMEOUT_S
from gong.clients.replica_selector import ReplicaSelector
from gong.clients.trust import Trust
from gong.node.types import Address
from gong.node.wire.messages import Located

CONNECT_TIMEOUT_S: Final = 1.0
BACK_OFF_S: Final = 0.02
"""The pause after a failed attempt. It is a fraction of an election, so that little time is lost."""
OVERLOAD_BACK_OFF_S_MAX: Final = 1.0
"""The longest pause after an overload. The pause doubles from `BACK_OFF_S` up to this."""
FOLLOW_MEMBERS_S: Final = 1.0
"""How often `follow_members` asks. That costs one small request on the open connection."""


class Router:
    """Finds a connection for the next attempt. Connections run in `connection_nursery`."""

    def __init__(
        self,
        *,
        cluster: str,
        replicas: Sequence[Address],
        master: Address | None,
        random: Random,
        connection_nursery: trio.Nursery,
        shard: int = 0,
        tls: Trust | None = None,
    ) -> None:
        """`replicas` are at least one of a shard's replicas, and `shard` is its number."""
        self._cluster = cluster
        self._tls = tls
        self._shard = shard
        self.pin = ClusterPin()
        self._selector = ReplicaSelector(replicas, random)
        self._master = master
        self._random = random
        self._connections = connection_nursery
        self._current: ReplicaConnection | None = None
        self._connecting = trio.Lock()
        self._epoch = 0
        self.address: Address | None = None
        """The address of the connection that was opened last."""
        self.failures = 0
        """The number of consecutive failed connection attempts."""
        self.allows_misplaced = False
        """Whether replicas are asked to accept keys of other shards, in order to remove them."""

    @property
    def known(self) -> int:
        """The number of known replicas."""
        return len(self._selector)

    async def connection(self) -> ReplicaConnection:
        """Return the current connection or open a new one. Raises CannotConnect after one attempt."""
        async with self._connecting:
            if self._current is not None and not self._current.is_lost:
                return self._current
            if self.failures > len(self._selector):
                await self._ask_master()
            began, address = trio.current_time(), self._selector.current
            try:
                connection = await connect(
                    address,
                    self._cluster,
                    timeout_s=CONNECT_TIMEOUT_S,
                    is_forwarded=self._selector.is_forwarding,
                    tls=self._tls,
                    pin=self.pin,
                    allows_misplaced=self.allows_misplaced,
                )
            except CannotConnect:
                self._selector.note(address, since=began, is_reached=False)
                self.failures += 1
                self._selector.try_next()
                raise
            self._selector.note(address, since=began, is_reached=True)
            self.failures = 0
            self._current, self.address = connection, address
            self._connections.start_soon(connection.run)
            return connection

    def leave(self, connection: ReplicaConnection, *, leader_address: str | None = None) -> None:
        """Stop using `connection`, and switch to the leader that it named or to the next replica."""
        if connection is not self._current:
            return  # another task has already switched
        self._current = None
        connection.retire()
        self._selector.switch_to(None if leader_address is None else Address.parse(leader_address))

    async def back_off(self, overloads: int, deadline: float) -> None:
        """Sleep for a short random time, which grows with the number of consecutive `overloads`."""
        longest = min(BACK_OFF_S * 2.0 ** min(overloads, 10), OVERLOAD_BACK_OFF_S_MAX)
        pause = longest * (0.5 + self._random.random())
        await trio.sleep_until(min(trio.current_time() + pause, deadline))

    async def follow_members(self, given: Sequence[Address]) -> None:
        """Keep the known replicas current until cancelled, so that all of them may be replaced.

        The `given` addresses are kept, because they may be the only way to a replica.
        """
        configured_in = 0
        while True:
            await trio.sleep(FOLLOW_MEMBERS_S)
            try:
                connection = await self.connection()
            except CannotConnect:
                continue  # the next attempt goes to another replica
            status = None
            with trio.move_on_after(ANSWER_TIMEOUT_S), suppress(ConnectionLost, CannotConnect):
                status = await connection.ask_status()
            if status is None or status.leader is None:
                self.leave(connection)
            elif status.members and status.configured_in >= configured_in:
                configured_in = status.configured_in
                members = [Address.parse(info.client_address) for info in status.members]
                self._selector.keep_only([*members, *given])

    async def _ask_master(self) -> None:
        """Refresh the replicas from the master. If it is absent or down, keep the known ones."""
        self.failures = 0
        if self._master is None:
            return
        try:
            located = await locate(
                self._master, self._cluster, timeout_s=CONNECT_TIMEOUT_S, tls=self._tls
            )
        except CannotConnect:
            return
        if self._shard < len(located.shards):
            self.learn(located.shards[self._shard])

    def learn(self, located: Located) -> None:
        """Apply the cluster's view of this shard."""
        for info in located.replicas:
            address = Address.parse(info.client_address)
            self._selector.learn(address)
            # Another master, or one that has lost its file, may only know an earlier leader.
            if info.replica == located.leader and located.epoch >= self._epoch:
                self._epoch = located.epoch
                self._selector.learn(address, leads=True)
