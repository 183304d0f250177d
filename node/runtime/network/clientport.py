"""Serve the client port: pass requests to the core, and route each response to its client.

   one connection:  reader ──Propose──▶ inbox          (stops reading when its credit is used up)
                    writer ◀── queue ◀── Replies ◀── driver

A request that exceeds a limit, or whose key belongs to another shard, is refused immediately and is never proposed.
"""

import math
from collections.abc import Callable
from contextlib import nullcontext
from functools import partial
from typing import Any, Final

import trio

from gong.node.config import REPLICA_ID_MAX
from gong.node.core.interface import Add, Propose, Read, Remove, Transfer, Withdraw
from gong.node.errors import WireError
from gong.node.readers import Readers
from gong.node.runtime.counters import Counters
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.logs import logger
from gong.node.runtime.network.admin_requests import Inquiries
from gong.node.runtime.network.cluster_guard import ClusterGuard
from gong.node.runtime.network.forwarding import forward
from gong.node.runtime.network.handshake import CLIENTS, expect_hello, keep_alive
from gong.node.runtime.network.limits import FREE_BYTES, RESERVED, Connections
from gong.node.runtime.network.replies import ClientConnection, Replies
from gong.node.runtime.network.screening import Screen
from gong.node.runtime.ticker import clock_ns
from gong.node.settings import Limits
from gong.node.shards import WRONG_SHARD
from gong.node.tls.credentials import Credentials
from gong.node.types import (
    Address,
    Command,
    Query,
    ReplicaId,
    ReplicaInfo,
    RequestNumber,
    Role,
)
from gong.node.wire.messages import (
    NO_SPACE,
    AddRequest,
    Affiliation,
    AllowMisplaced,
    Answer,
    ChangeReply,
    CheckRequest,
    ClusterRequest,
    ConditionRequest,
    CopyRequest,
    ForwardHello,
    NotExecuted,
    Overloaded,
    ReadyRequest,
    RemoveRequest,
    Request,
    StatusReply,
    StatusRequest,
    TransferReply,
    TransferRequest,
    leads_not,
)

_log = logger("clients")

SHARE: Final = 64
"""The messages read from one connection before other tasks run, which take about a millisecond. A
single chunk can hold more than a thousand small requests.
"""

REFUSAL_PAUSE_S: Final = 0.02
"""How long a connection is not read after a refusal (overload, or not the leader), because refusals
also cost time that other clients need. gong's clients wait as long before they retry.
"""


TRANSFER_EVERY_S: Final = 30.0
"""The minimum interval between leadership transfers that a full disk causes."""

Refusal = Answer
"""A response that the port gives itself, without the core."""


class ClientPort:
    """Serves clients until it is cancelled."""

    def __init__(
        self,
        *,
        cluster: str,
        limits: Limits,
        inbox: Inbox[Any],
        replies: Replies,
        status: Callable[[], StatusReply],
        change_members: Callable[[Add | Remove], str],
        counters: Counters,
        readers: Readers,
        inquiries: Inquiries | None = None,
        guard: ClusterGuard | None = None,
        screen: Screen | None = None,
        credentials: Credentials | None = None,
        has_space: Callable[[], bool] = lambda: True,
    ) -> None:
        self._readers = readers
        self._cluster = cluster
        self._limits = limits
        self._inbox = inbox
        self._replies = replies
        self._status = status
        self._change_members = change_members
        self._counters = counters
        self.inquiries = inquiries
        """Answers operators' requests other than the status request."""
        self.guard = guard
        """Tells clients the cluster id, and refuses those that expect another one."""
        self.screen = screen
        """Finds keys of other shards, and estimates the size of responses."""
        self.credentials = credentials
        """The credentials that this replica presents to the leader when it forwards a client."""
        self.has_space = has_space
        """Whether the disk has room for what is proposed."""
        self._transfers_at = -math.inf
        self.connections = Connections(limits, limits.connections_max, reserved=RESERVED)

    async def serve(self, stream: trio.abc.Stream) -> None:
        """Serve one connection; closes `stream`. Errors of this client end with this client."""
        keep_alive(stream, self._limits.read_timeout_s)
        connection = ClientConnection(stream, self.connections, self._limits)
        with self._counters.connection("client", _log):
            try:
                async with connection.open():
                    hello = await expect_hello(connection, CLIENTS, self._cluster)
                    with self.guard.announcing(connection) if self.guard else nullcontext():
                        if isinstance(hello, ForwardHello) and await self._forward(connection):
                            return
                        await self._read(connection)
            finally:
                if self.inquiries is not None:
                    self.inquiries.forget(connection)
                unheard = self._replies.forget(connection)
                if unheard:
                    self._inbox.post(Withdraw(unheard))

    async def _forward(self, connection: ClientConnection) -> bool:
        """Forward the connection to the leader.

        Returns False if this replica is the leader, or if the leader is unknown or unreachable.
        """
        status = self._status()
        leader = None if status.leader == status.replica else self._replies.address(status.leader)
        if leader is None:
            return False
        ours = None if self.guard is None else self.guard.affiliation()
        return await forward(
            connection, Address.parse(leader), self._cluster, self.credentials, ours
        )

    async def _read(self, connection: ClientConnection) -> None:
        handle = partial(self._handle, connection)
        handle_one = partial(self._handle_one, connection)
        is_open = True
        while is_open:
            if connection.was_refused:
                await trio.sleep(REFUSAL_PAUSE_S)
                connection.was_refused = False
            if connection.had_share:
                connection.had_share = False
                await trio.lowlevel.checkpoint()
            if not connection.has_credit:
                await connection.wait_credit()
            # An operator needs a response most when the driver is stuck, as on a full disk.
            if not self._inbox.has_room and not connection.is_operator:
                await self._inbox.wait_room()
            if handle():
                is_open = await connection.read_requests(self._readers, handle, handle_one)

    def _handle(self, connection: ClientConnection) -> bool:
        """Handle the buffered messages. Return False if the connection must wait before more."""
        if connection.was_refused:
            return False
        share_ends = connection.frames + SHARE
        while (message := connection.next_message()) is not None:
            if not self._handle_one(connection, message):
                return False
            if connection.frames == share_ends:
                connection.had_share = True
                return False
            if connection.is_drained:
                break
        return True

    def _handle_one(self, connection: ClientConnection, message: object) -> bool:
        """Handle one message. Return False if the connection must wait before the next one."""
        if type(message) is Request:
            refusal = self._propose(message, connection)
        else:
            refusal = self._attend_to(message, connection)
        if refusal is not None:
            self._refuse(connection, refusal)
            return False
        return connection.has_credit and self._inbox.has_room

    def _attend_to(self, message: object, connection: ClientConnection) -> Refusal | None:
        """Handle any message that is not a command."""
        match message:
            case Query():
                return self._ask(message, connection)
            case Affiliation() if self.guard is not None:
                self.guard.check_client(message)
            case AllowMisplaced():
                connection.allows_misplaced = True
            case StatusRequest():
                connection.post(self._status())
            case TransferRequest() | AddRequest() | RemoveRequest():
                connection.post(self._operate(message))
            case (
                ClusterRequest()
                | ConditionRequest()
                | ReadyRequest()
                | CopyRequest()
                | CheckRequest()
            ) if self.inquiries is not None:
                connection.post(self.inquiries.answer(message, connection))
            case _:
                raise WireError(f"a client may not send {type(message).__name__}")
        return None

    def _refuse(self, connection: ClientConnection, refusal: Refusal) -> None:
        why = type(refusal).__name__
        if isinstance(refusal, Overloaded) and refusal.reason.startswith(NO_SPACE):
            why = "NoSpace"
        elif isinstance(refusal, NotExecuted) and refusal.reason.startswith(WRONG_SHARD):
            why = "WrongShard"
        self._counters.refused_requests[why] += 1
        connection.post(refusal)
        connection.was_refused = True

    def _propose(self, request: Request, connection: ClientConnection) -> Refusal | None:
        """Pass a request to the core, unless it is refused or is already in flight."""
        client, number, body = request.client, request.number, request.body
        name = client, number
        if self._replies.redirect(name, connection):
            return None
        refusal, size = self._admit(request, request.answered, connection)
        if refusal is None and not self.has_space() and self._takes_writes():
            refusal = Overloaded(client, number, f"{NO_SPACE}: this replica only serves reads")
            self.let_another_lead()
        if refusal is None:
            self._replies.expect(name, connection, size)
            if len(body) > FREE_BYTES:
                connection.large_command = name, len(body)
            self._counters.proposals += 1
            command = Command(client, number, request.answered, body)
            self._inbox.post(Propose(command), len(body))
        return refusal

    def _admit(
        self, request: Request | Query, answered: RequestNumber, connection: ClientConnection
    ) -> tuple[Refusal | None, int]:
        """Return the refusal of a request, if any, and the size of the request and its response."""
        client, number, size = request.client, request.number, len(request.body)
        response_bytes = 0
        screen = self.screen
        if screen is not None and screen.own is not None:
            if (response := screen.own(request)) is not None:
                return response, 0
        elif screen is not None:
            operation = screen.operation_of(request)
            if (reason := screen.misdirection(operation)) and not connection.allows_misplaced:
                return NotExecuted(client, number, reason, None, None), 0
            large, large_bytes = connection.large_command
            ahead_bytes = large_bytes if large in connection.waiting else 0
            if response_bytes := screen.response_bytes(operation, ahead_bytes):
                response_bytes = min(response_bytes, connection.share_bytes)
        if response_bytes > FREE_BYTES:
            held = self._replies.bytes + self.connections.output.total
            if held + response_bytes > self._limits.output_total_bytes_max:
                return Overloaded(client, number, f"responses of {held} bytes are in flight"), 0
        refusal = self._replies.obstacle(client, number, answered, size, response_bytes)
        return refusal, size + response_bytes

    def _takes_writes(self) -> bool:
        """Return whether the core would accept a write.

        A follower redirects the client instead, and the leader's disk may have space.
        """
        return self._status().role in (Role.LEADER.value, Role.EQUAL.value)

    def let_another_lead(self) -> None:
        """Transfer leadership, but rarely, because the next leader's disk may also be full."""
        now = trio.current_time()
        if now >= self._transfers_at:
            self._transfers_at = now + TRANSFER_EVERY_S
            self._inbox.post(Transfer(None))

    def _ask(self, query: Query, connection: ClientConnection) -> Refusal | None:
        """Like `_propose`, but a query is outside any session and so is never too far ahead."""
        name = query.client, query.number
        if self._replies.redirect(name, connection):
            return None
        refusal, size = self._admit(query, query.number, connection)
        if refusal is None:
            self._replies.expect(name, connection, size)
            self.read(query)
        return refusal

    def read(self, query: Query) -> None:
        """Hand a query to the core."""
        self._inbox.post(Read(query, clock_ns()), len(query.body))

    def _operate(
        self, message: TransferRequest | AddRequest | RemoveRequest
    ) -> TransferReply | ChangeReply:
        """Handle a request for a leadership transfer or a membership change."""
        match message:
            case TransferRequest(to):
                return self._transfer(to)
            case AddRequest(info):
                return self._add(info)
            case RemoveRequest(replica):
                return ChangeReply(self._change_members(Remove(replica)))

    def _transfer(self, to: ReplicaId) -> TransferReply:
        """Validate a leadership transfer and pass it to the core."""
        status = self._status()
        if status.role != Role.LEADER.value:
            return TransferReply(leads_not(status.replica, status.leader))
        if not self._replies.knows(to):
            return TransferReply(f"{to} is not a replica of this cluster")
        self._inbox.post(Transfer(to))
        return TransferReply("")

    def _add(self, info: ReplicaInfo) -> ChangeReply:
        """Validate the id and addresses of a new replica, and ask the core to add it."""
        if not 1 <= info.replica <= REPLICA_ID_MAX:
            return ChangeReply(
                f"{info.replica} is not a valid replica id: expected 1 to {REPLICA_ID_MAX}"
            )
        for address in (info.peer_address, info.client_address):
            try:
                Address.parse(address)
            except ValueError as error:
                return ChangeReply(str(error))
        return ChangeReply(self._change_members(Add(info)))
