"""Copy the state of one shard from a running replica that has every acknowledged write.

    status: leader ──▶ query succeeds ──▶ status: same leader ──▶ copy, part by part

A leader that answers a query has executed every write that was acknowledged earlier. In a
leaderless protocol, this holds for any replica. A copy that starts later contains those writes.
"""

from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from dataclasses import dataclass
from hashlib import sha256
from random import Random
from typing import Final

import trio

from gong.clients.connection import CannotConnect
from gong.clients.conversation import Conversation, Refused, converse
from gong.node.backup_file import Pair
from gong.node.errors import WireError
from gong.node.state_machine.kv import KeyValueStore
from gong.node.types import Address, ClientId, Query, ReplicaInfo, RequestNumber, Role
from gong.node.wire.messages import (
    CopyReply,
    CopyRequest,
    Executed,
    NotExecuted,
    StatusReply,
    StatusRequest,
    leads_not,
)

ANSWER_TIMEOUT_S: Final = 10.0
"""The timeout for each response, which is long because a busy replica responds slowly."""

_BACK_OFF_S: Final = 0.2


@dataclass(slots=True)
class ShardCopy:
    """The state of one shard, which is received in parts."""

    slot: int
    _replica: Conversation
    _first: CopyReply

    async def pieces(self) -> AsyncIterator[Sequence[Pair]]:
        """Yield keys and values in batches. Raises CannotConnect if the transfer fails."""
        store = KeyValueStore()
        async with aclosing(self.encoded()) as pieces:
            async for piece in pieces:
                try:
                    found = [pair for part in store.decode([piece]) for pair in part.values.items()]
                except WireError as error:
                    raise CannotConnect(
                        f"this cluster is not a key-value store: {error}"
                    ) from error
                yield found

    async def encoded(self) -> AsyncGenerator[bytes]:
        """Yield the pieces as the application has encoded them. Raises CannotConnect."""
        digest = sha256()
        reply, part = self._first, 0
        while not reply.digest:
            digest.update(reply.piece)
            yield reply.piece
            part += 1
            reply = await _part(self._replica, part)
        if digest.digest() != reply.digest:
            raise CannotConnect("the copy was corrupted in transit: its checksum does not match")


@asynccontextmanager
async def copying(replicas: Sequence[ReplicaInfo], *, timeout_s: float) -> AsyncIterator[ShardCopy]:
    """Start a copy from an up-to-date replica within `timeout_s`, or raise CannotConnect."""
    async with AsyncExitStack() as connections:
        yield await _begin(replicas, connections, timeout_s)


async def _begin(
    replicas: Sequence[ReplicaInfo], connections: AsyncExitStack, timeout_s: float
) -> ShardCopy:
    deadline = trio.current_time() + timeout_s
    why = {False: "no replica is known"}
    """The latest error from a leader (True) and from another replica. The leader's is preferred."""
    while True:
        for info in replicas:
            leads = False
            async with AsyncExitStack() as attempt:
                try:
                    address = Address.parse(info.client_address)
                    replica = await attempt.enter_async_context(
                        converse(address, timeout_s=min(ANSWER_TIMEOUT_S, timeout_s))
                    )
                    status = await _status_of_leader(replica)
                    leads = True
                    copy = await _copy_of(replica, status)
                except CannotConnect as error:
                    why[leads] = str(error)
                    continue
                connections.push_async_exit(attempt.pop_all())
                return copy
        if trio.current_time() >= deadline:
            raise CannotConnect(why.get(True, why[False]))
        await trio.sleep(_BACK_OFF_S)


async def _status_of_leader(replica: Conversation) -> StatusReply:
    """Return the status of the replica. Raises CannotConnect if it is not the leader."""
    status = await replica.ask(StatusRequest(), StatusReply)
    if status.role not in (Role.LEADER.value, Role.EQUAL.value):
        raise CannotConnect(leads_not(status.replica, status.leader))
    return status


async def _copy_of(replica: Conversation, before: StatusReply) -> ShardCopy:
    """Start a copy. Raises CannotConnect if the replica has lost the leadership since `before`."""
    # An empty query is not a valid operation and names no key, so it is ordered after all earlier
    # commands.
    question = Query(ClientId(Random().getrandbits(62)), RequestNumber(1), b"")
    answer = await replica.ask(question, object)
    after = await replica.ask(StatusRequest(), StatusReply)
    if isinstance(answer, NotExecuted) and _leadership(before) == _leadership(after):
        raise CannotConnect(f"replica {before.replica} cannot copy its state: {answer.reason}")
    if not isinstance(answer, Executed) or _leadership(before) != _leadership(after):
        raise CannotConnect(f"replica {before.replica} is no longer the leader")
    try:
        first = await _part(replica, 0)
    except Refused as error:
        raise CannotConnect(f"replica {before.replica} cannot copy its state: {error}") from error
    return ShardCopy(first.slot, replica, first)


def _leadership(status: StatusReply) -> tuple[object, ...]:
    return status.role, status.ballot_round, status.ballot_replica


async def _part(replica: Conversation, part: int) -> CopyReply:
    reply = await replica.ask(CopyRequest(part), CopyReply)
    if reply.problem:
        raise CannotConnect(reply.problem)
    return reply
