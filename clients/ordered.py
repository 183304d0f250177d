"""A session over all shards, whose operations are issued without waiting and take effect in order.

    issue(a), issue(b), issue(c) ──▶ connections, one per shard ──▶ leaders
    await a, await b             ◀── in issue order ◀── responses, in any order

The system behaves as if a session's operations ran one after another in issue order, each exactly
once, between its issue and its response (multi-dispatch linearizability). Failures are reported as
follows:

    the operation is invalid, or failed    Rejected, as are all later ones: none is ever executed
    every attempt was refused or not sent  Rejected at the deadline, as are all later ones
    no response arrived in time            Indeterminate, as are all later ones that did not fail

Any of these ends the session, because later operations must not take effect without earlier ones. A
new session is unaffected.
"""

from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from random import Random
from typing import Any, Final, NoReturn

import trio

from gong.clients.errors import ClientError, Indeterminate, NoRoom, Rejected
from gong.clients.handle import Handle, nobody
from gong.clients.refusals import rejection_for, too_large
from gong.clients.shard_connection import Settled, ShardConnection, Unknown
from gong.clients.shards import shard_of
from gong.clients.trust import Trust
from gong.node.bridge import Owned
from gong.node.dispatch import NO_PREDECESSOR
from gong.node.readers import Readers
from gong.node.types import Address, ClientId, RequestNumber
from gong.node.wire.messages import (
    COMMAND_BYTES_MAX,
    TOO_OLD,
    UPGRADE_STEP,
    Affiliation,
    Executed,
    Failed,
)

WINDOW: Final = 64
"""The default limit on a session's operations in flight."""
WINDOW_MAX: Final = 1000
"""The largest window. Replicas reject operations 1024 or more ahead of the last completed one."""

ENVELOPE_BYTES: Final = 64
"""An upper bound on the bytes that a dispatch adds to a body."""


class OrderedSession(Owned):
    """A session created by `open_session`.

    Only one task may use it at a time, because the order of its calls is the issue order.
    """

    def __init__(
        self,
        *,
        cluster: str,
        shards: Sequence[Sequence[Address]],
        readers: Readers,
        random: Random,
        timeout_s: float,
        window: int,
        is_dispatched: bool,
        tls: Trust | None,
        connections: trio.Nursery,
    ) -> None:
        self._timeout_s = timeout_s
        self._window = window
        self._tasks = connections
        self._in_flight: deque[Handle[Any]] = deque()
        """The operations whose outcomes have not been delivered, in issue order."""
        self._answered = RequestNumber(0)
        self._last = RequestNumber(0)
        self._over_because: str | None = None
        self._moved = trio.Event()
        """Set when an outcome is delivered, the session ends, or an idle session issues."""
        self._unflushed: dict[int, None] = {}
        self._issued = trio.Event()
        token = ClientId(random.getrandbits(62))
        self._connections = [
            ShardConnection(
                cluster=cluster,
                replicas=replicas,
                readers=readers,
                random=random,
                token=token,
                answered=lambda: self._answered,
                settle=partial(self._on_settled, shard),
                is_dispatched=is_dispatched,
                tls=tls,
            )
            for shard, replicas in enumerate(shards)
        ]
        self._running: dict[int, None] = {}
        """The shards whose connections have been started."""
        self.is_rejection: Callable[[bytes], bool] = lambda _: False
        """Whether a result says that the application rejected the operation."""

    @property
    def room(self) -> int:
        """The number of operations that can be issued now without exceeding the window."""
        return self._window - len(self._in_flight)

    @property
    def next_seq(self) -> RequestNumber:
        """The sequence number of the next operation."""
        return RequestNumber(self._last + 1)

    @property
    def is_over(self) -> bool:
        """Whether an operation failed or has an unknown outcome, so that no more can be issued."""
        return self._over_because is not None

    @property
    def retries(self) -> int:
        """The number of times that an operation was sent again."""
        return sum(connection.retries for connection in self._connections)

    def pin(self, affiliation: Affiliation) -> None:
        """Accept only this cluster id for its shard. Call this before the first operation."""
        self._connections[affiliation.shard].pin.remember(affiliation)

    def issue[ResultT](
        self,
        key: str,
        body: bytes,
        decode: Callable[[bytes], ResultT],
        told: Callable[[Handle[ResultT]], None] = nobody,
    ) -> Handle[ResultT]:
        """Issue `body` to the shard of `key`, ordered after all earlier operations. Never blocks.

        `told` is called when the outcome is delivered, in issue order, and must not raise. Raises
        Rejected if the session is over or `body` is too large, and NoRoom if the window is full.
        """
        in_flight = self._in_flight
        if self._over_because is not None or len(in_flight) >= self._window:
            self.check_may_issue()
        if len(body) > COMMAND_BYTES_MAX - ENVELOPE_BYTES:
            self.reject(too_large(body, COMMAND_BYTES_MAX - ENVELOPE_BYTES))
        shard = shard_of(key, len(self._connections))
        seq = self._last = RequestNumber(self._last + 1)
        deadline = trio.current_time() + self._timeout_s
        handle = Handle(self, seq, shard, body, deadline, decode, told)
        if not in_flight:
            self._wake()
        in_flight.append(handle)
        if shard not in self._unflushed:
            self._flush_soon(shard)
        self._connections[shard].ask(handle)
        return handle

    def reject(self, why: str) -> NoReturn:
        """Raise Rejected for an operation that cannot be issued, and let no later one follow it."""
        self._close(why)
        raise Rejected(why)

    def _flush_soon(self, shard: int) -> None:
        if shard not in self._running:
            self._running[shard] = None
            self._tasks.start_soon(self._connections[shard].run)
        self._unflushed[shard] = None
        self._issued.set()

    def check_may_issue(self) -> None:
        """Raise Rejected if the session is over, or NoRoom if the window is full."""
        if self._over_because is not None:
            raise Rejected(f"the session is over: {self._over_because}")
        if self.room <= 0:
            raise NoRoom(f"{self._window} operations are in flight; call wait_room() first")

    async def wait_room(self) -> None:
        """Wait until the window has room or the session is over."""
        self.flush()
        while self.room <= 0 and not self.is_over:
            await self._moved.wait()

    async def wait_moved(self) -> None:
        """Wait until an outcome is delivered, the session ends, or an idle session issues."""
        await self._moved.wait()

    async def wait_all(self) -> None:
        """Wait until the outcomes of all issued operations have been delivered."""
        self.flush()
        while self._in_flight:
            await self._moved.wait()

    def flush(self) -> None:
        """Send all issued operations now. Without this call, they are sent shortly afterwards."""
        for shard in self._unflushed:
            self._connections[shard].flush()
        self._unflushed.clear()

    def shard_before(self, seq: RequestNumber) -> int:
        """Return the shard of the operation before `seq`, or -1 if it has completed or is absent."""
        place = seq - 2 - self._answered
        return self._in_flight[place].shard if place >= 0 else NO_PREDECESSOR

    async def keep_sending(self) -> None:
        """Flush issued operations in the background, even if no task awaits them, until cancelled."""
        while True:
            await self._issued.wait()
            self._issued = trio.Event()
            self.flush()

    async def keep_time(self) -> None:
        """Abandon the session when an operation passes its deadline. Runs until cancelled."""
        while True:
            if self._in_flight:
                first = self._in_flight[0]
                if first.deadline <= trio.current_time():
                    connection = self._connections[first.shard]
                    why = f"no answer in time: {connection.why}"
                    self.abandon(why, rejection_for(connection.overload))
                    continue
                with trio.move_on_at(first.deadline):
                    await self._moved.wait()
            else:
                await self._moved.wait()

    def abandon(self, why: str, rejection: type[Rejected] = Rejected) -> None:
        """End the session without waiting. Operations that may take effect become indeterminate."""
        self._close(why)
        is_unknown = False
        for handle in self._in_flight:
            is_unknown = is_unknown or handle.unrefused > 0
            handle.settle(Indeterminate(why) if is_unknown else rejection(why))
        self._hand_over()

    def _on_settled(self, shard: int, messages: list[Settled]) -> None:
        responder = self._connections[shard].replica
        for message in messages:
            # The operations in flight have consecutive numbers.
            place = message.number - 1 - self._answered
            if not 0 <= place < len(self._in_flight):
                continue
            match message:
                case Executed():  # matching its fields would be slow
                    handle = self._in_flight[place]
                    handle.responder = responder
                    handle.settle(message.body, message.stamp)
                case Failed(_, _, reason):
                    self._fail(place, reason)
                case Unknown(_, reason):
                    self._lose(place, reason)
        self._hand_over()

    def _fail(self, place: int, reason: str) -> None:
        """Reject the operations from `place` on. No shard will ever execute them."""
        self._close(reason)
        for handle in list(self._in_flight)[place:]:
            handle.settle(Rejected(reason))

    def _lose(self, place: int, why: str) -> None:
        """Mark the operations from `place` on as indeterminate, since no response will come."""
        self._close(why)
        for handle in list(self._in_flight)[place:]:
            handle.settle(Indeterminate(why))

    def _close(self, why: str) -> None:
        if self._over_because is None:
            self._over_because = why
            self._wake()

    def _hand_over(self) -> None:
        """Deliver outcomes in issue order, up to the first operation that is not settled."""
        moved = False
        while self._in_flight and self._in_flight[0].is_settled:
            moved = True
            outcome = self._deliver_first()
            if isinstance(outcome, ClientError):
                # Do this first, so that no later operation appears to succeed without this one.
                self._fail_successors(outcome)
                break
            if self.is_rejection(outcome):
                # Only a leader of an older version executes such an operation, and it goes on.
                why = f"an earlier operation was rejected, but {TOO_OLD}. {UPGRADE_STEP}"
                self._overrule_all(Indeterminate(why))
                break
        if moved:
            self._wake()

    def _deliver_first(self) -> bytes | ClientError:
        handle = self._in_flight.popleft()
        self._answered = handle.seq
        self._connections[handle.shard].drop(handle.seq)
        return handle.hand_over()

    def _fail_successors(self, outcome: ClientError) -> None:
        """Propagate an operation's error to all operations that were issued after it."""
        self._close(str(outcome))
        if isinstance(outcome, Rejected):
            self._overrule_all(Rejected(f"an earlier operation was not executed: {outcome}"))
        else:
            why = f"the outcome of an earlier operation is unknown: {outcome}"
            self._overrule_all(Indeterminate(why))

    def _overrule_all(self, error: ClientError) -> None:
        self._close(str(error))
        for handle in self._in_flight:
            handle.overrule(error)
        while self._in_flight:
            self._deliver_first()

    def _wake(self) -> None:
        self._moved.set()
        self._moved = trio.Event()


@asynccontextmanager
async def open_session(
    *,
    cluster: str,
    shards: Sequence[Sequence[Address]],
    random: Random,
    readers: Readers | None = None,
    timeout_s: float = 5.0,
    window: int = WINDOW,
    is_dispatched: bool = True,
    tls: Trust | None = None,
) -> AsyncIterator[OrderedSession]:
    """Open a session over the replicas of each shard for the duration of a block.

    Leaving the block waits for all issued operations, up to `timeout_s` for each. If the block
    raises, the operations in flight have an unknown outcome, and the exception propagates as it is,
    not in an exception group.

    `readers` may be shared by many sessions; if it is given, the caller must run it. Pass
    `is_dispatched=False` for plain Multi-Paxos shards, which execute operations as they arrive: an
    operation is then ordered only after those that completed before it was issued.
    """
    if not 1 <= window <= WINDOW_MAX:
        raise ValueError(f"window must be from 1 to {WINDOW_MAX}, not {window}")
    error = None
    async with AsyncExitStack() as own:
        if readers is None:
            readers = Readers()
            await own.enter_async_context(readers.open())
        async with trio.open_nursery() as connections:
            session = OrderedSession(
                cluster=cluster,
                shards=shards,
                readers=readers,
                random=random,
                timeout_s=timeout_s,
                window=window,
                is_dispatched=is_dispatched,
                tls=tls,
                connections=connections,
            )
            connections.start_soon(session.keep_sending)
            connections.start_soon(session.keep_time)
            try:
                yield session
                await session.wait_all()
            except Exception as raised:
                error = raised  # the nursery would wrap it in an exception group
            finally:
                session.abandon("the session was closed")
                connections.cancel_scope.cancel()
    if error is not None:
        raise error
