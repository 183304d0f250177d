"""Answer operators' requests for the cluster layout, state digests and copies of the state.

   client ── CopyRequest(0) ──▶ makes a shallow copy of the map
          ◀── slot, piece ─────
          ── CopyRequest(1) ──▶ encodes the next piece …
          ◀── slot, digest ──── … and finally sends the digest of all pieces

The client sets the pace. A piece is encoded only when it is requested, so a slow reader costs only
the memory of the values that have changed since the copy began.
"""

from collections.abc import Callable, Iterator
from hashlib import sha256
from typing import Final

import trio

from gong.node.config import ClusterConfig
from gong.node.errors import NotEncodable
from gong.node.runtime.comparison import Comparison
from gong.node.runtime.network.peers import Peers
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import Command, ReplicaId
from gong.node.wire.messages import (
    CheckReply,
    CheckRequest,
    ClusterReply,
    ClusterRequest,
    ConditionReply,
    ConditionRequest,
    CopyReply,
    CopyRequest,
    LinkState,
    Located,
    ReadyReply,
    ReadyRequest,
)

COPIES_MAX: Final = 2
"""The limit on concurrent copies. Each one retains the state from the time when it began."""

IDLE_S: Final = 30.0
"""A copy that has been idle for this long is dropped to make room for a new one."""


class Copy:
    """The state at one moment, handed out piece by piece."""

    def __init__(self, machine: SessionedStateMachine) -> None:
        self._slot = machine.executed_upto
        self._pieces: Iterator[bytes] = machine.copy_application()
        self._digest = sha256()
        self._part = -1
        self._last = CopyReply(self._slot, b"", b"", "")
        self.asked_at = trio.current_time()

    def part(self, part: int) -> CopyReply:
        """Return the next part, or the previous part again. Any other part is refused."""
        self.asked_at = trio.current_time()
        if part == self._part:
            return self._last
        if part != self._part + 1 or self._last.digest:
            return CopyReply(self._slot, b"", b"", f"part {part} does not follow part {self._part}")
        self._part = part
        piece = next(self._pieces, b"")
        self._digest.update(piece)
        self._last = CopyReply(self._slot, piece, b"" if piece else self._digest.digest(), "")
        return self._last


class Inquiries:
    """Answers operators' requests for one replica. No method awaits."""

    def __init__(
        self,
        config: ClusterConfig,
        replica: ReplicaId,
        *,
        peers: Peers,
        leader: Callable[[], ReplicaId | None],
        condition: Callable[[], ConditionReply],
        obstacle: Callable[[], str],
        machine: SessionedStateMachine,
        comparison: Comparison | None,
        propose: Callable[[Command], None],
    ) -> None:
        """`comparison` is None if the protocol's replicas need not pass through equal states."""
        self._comparison = comparison
        self._propose = propose
        self._config = config
        self._shard = config.replica(replica).shard
        self._own = next(info for info in config.group(self._shard) if info.replica == replica)
        self._peers = peers
        self._leader = leader
        self._condition = condition
        self._obstacle = obstacle
        self._machine = machine
        self._copies: dict[object, Copy] = {}
        """The copy in progress on each connection."""

    def answer(
        self,
        message: ClusterRequest | ConditionRequest | ReadyRequest | CopyRequest | CheckRequest,
        connection: object,
    ) -> ClusterReply | ConditionReply | ReadyReply | CopyReply | CheckReply:
        """Return the response to a request that arrived on `connection`."""
        match message:
            case CopyRequest(part):
                return self._copy(part, connection)
            case CheckRequest(begins):
                return self._check(begins=begins)
            case ClusterRequest():
                return self.cluster()
            case ConditionRequest():
                return self._condition()
            case ReadyRequest():
                return ReadyReply(self._obstacle())

    def forget(self, connection: object) -> None:
        """Drop the copy of a connection that has closed."""
        self._copies.pop(connection, None)

    def cluster(self) -> ClusterReply:
        """Return the addresses of all replicas and the state of this replica's links."""
        clients = self._peers.client_addresses
        own = [peer.info for peer in self._peers if peer.info.replica in clients]
        own = sorted([self._own, *own], key=lambda info: info.replica)
        return ClusterReply(
            cluster=self._config.cluster,
            protocol=self._config.protocol,
            shard=self._shard,
            shards=tuple(
                Located(tuple(own), self._leader())
                if shard == self._shard
                else Located(self._config.group(shard), None)
                for shard in range(len(self._config.shards))
            ),
            links=tuple(
                LinkState(
                    peer.info.replica,
                    peer.info.peer_address,
                    peer.link.is_connected,
                    peer.link.refused_because,
                )
                for peer in self._peers
            ),
        )

    def _check(self, *, begins: bool) -> CheckReply:
        if self._comparison is None:
            why = f"replica states cannot be compared with protocol {self._config.protocol}"
            return CheckReply("", (), 0, 0, why, has_diverged=False)
        behind = self._machine.compared_behind
        if begins and behind is not None:
            self._propose(behind)
        return self._comparison.report()

    def _copy(self, part: int, connection: object) -> CopyReply:
        if part == 0:
            self._copies.pop(connection, None)
            if problem := self._make_room():
                return CopyReply(0, b"", b"", problem)
            try:
                self._copies[connection] = Copy(self._machine)
            except NotEncodable as error:
                return CopyReply(0, b"", b"", str(error))
        copy = self._copies.get(connection)
        if copy is None:
            return CopyReply(
                0, b"", b"", "no copy is in progress on this connection; request part 0 first"
            )
        return copy.part(part)

    def _make_room(self) -> str:
        """Drop idle copies. Return an error message if there are still too many."""
        now = trio.current_time()
        for connection, copy in list(self._copies.items()):
            if now - copy.asked_at > IDLE_S:
                del self._copies[connection]
        if len(self._copies) < COPIES_MAX:
            return ""
        return f"this replica is already serving {COPIES_MAX} copies of its state; try again later"
