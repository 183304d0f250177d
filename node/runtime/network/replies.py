"""Track which connection waits for each response, and limit the requests in flight.

If a client retries a request on another connection, the newest connection gets the response. A
request whose connection has closed still counts until the replica has finished with it, because it
still occupies memory.

The size of a request includes the expected size of its response. A connection is not read while its
requests and unsent responses fill its share, so requests for large values wait in the socket until
the client has read earlier responses.
"""

from collections.abc import Callable, Mapping
from typing import Final

import msgspec
import trio

from gong.node.core.interface import Refusal, Refused
from gong.node.marks import sometimes
from gong.node.readers import Readers
from gong.node.runtime.network.connection import Connection
from gong.node.runtime.network.limits import FREE_BYTES, Connections
from gong.node.settings import Limits
from gong.node.types import ClientId, Query, ReplicaId, RequestNumber
from gong.node.wire.codec import DECODING_ERRORS
from gong.node.wire.messages import (
    CLIENT_CODEC,
    REQUESTS_AHEAD_MAX,
    Answer,
    Evicted,
    Expired,
    Interrupted,
    NotExecuted,
    Overloaded,
    Request,
    TooLarge,
)

_ASKED_ELSEWHERE = sometimes("a request is asked again on another connection before its answer")
_INTERRUPTED = sometimes("a client is told that its request was interrupted")

RequestId = tuple[ClientId, RequestNumber]

FIRST_CREDIT: Final = 64
"""The requests in flight allowed to a client that has not yet shown that it reads responses. A
request costs the client a few bytes but may cost each replica a megabyte of work, so credit grows
only as responses are read.
"""

HALF_MIN: Final = 16
"""When half of a client's responses are ready and at least this many remain, the first half is
sent, so that the client reads it while the rest is executed. Fewer are not worth a system call.
"""

_decode_asked: Final = msgspec.msgpack.Decoder(Request | Query).decode

_SHARES: Final = 16
"""One connection may have 1/_SHARES of `request_bytes_max` in flight, plus one command."""


class ClientConnection(Connection):
    """One client's connection and the requests that it waits for."""

    def __init__(self, stream: trio.abc.Stream, connections: Connections, limits: Limits) -> None:
        super().__init__(
            stream,
            CLIENT_CODEC,
            connections=connections,
            output_bytes_max=limits.output_total_bytes_max,
        )
        self.waiting: dict[RequestId, int] = {}
        """The requests in flight, with the size of each."""
        self._waiting_bytes = 0
        self._requests_max = limits.requests_per_connection_max
        self._credit = min(FIRST_CREDIT, self._requests_max)
        self.share_bytes = min(limits.request_bytes_max // _SHARES, limits.output_bytes_max)
        """The size of requests and unsent responses beyond which this connection is not read."""
        self._answered: trio.Event | None = None
        """Present only while the reader waits for credit."""
        self.was_refused = False
        """Whether a request was refused and the pause that follows has not yet passed."""
        self.large_command: tuple[RequestId | None, int] = (None, 0)
        """The latest large command and its size. While it is in flight, a read may return as much."""
        self.allows_misplaced = False
        """Whether the client may use keys of other shards."""
        self.had_share = False
        """Whether this connection has used its share of reading, so that others go first."""

    async def read_requests(
        self, readers: Readers, handle: Callable[[], bool], handle_one: Callable[[object], bool]
    ) -> bool:
        """Like `read`, but pass a message that arrives alone, as most do, to `handle_one`."""

        def take(data: bytes) -> bool:
            payload = None if self.was_refused else self._decoder.lone_frame(data)
            if payload is None:
                self._keep(data)
                return handle()
            self.frames += 1
            try:
                message = _decode_asked(payload)
            except DECODING_ERRORS:
                message = self._codec.decode(payload)
            return handle_one(message)

        return await self._read(readers, take)

    def expect(self, request: RequestId, size: int) -> None:
        """Note that the response to `request` belongs on this connection."""
        if request not in self.waiting:
            self.waiting[request] = size
            self._waiting_bytes += size

    def answer(self, request: RequestId, answer: Answer) -> None:
        """Queue a response for the next `flush`, or send it now if it is the last one awaited."""
        if type(answer) is Expired and self.reads_evictions:
            answer = Evicted(answer.client, answer.number)
        self._waiting_bytes -= self.waiting.pop(request, 0)
        sent_before = self.sent_bytes
        if self.waiting:
            self.queue(answer)
            if HALF_MIN <= len(self.waiting) <= len(self._output):
                self.flush()
        else:
            self.send(answer)
        # Bytes that the kernel has only just accepted have not been read yet either.
        if (
            self._credit < self._requests_max
            and self.unsent_bytes + self.sent_bytes - sent_before <= FREE_BYTES
            and not self.was_refused
        ):
            self._credit += 1
        if self._answered is not None:
            self._answered.set()

    def refused(self) -> None:
        """Pause reading after a refused request, and then allow only one request in flight."""
        self.was_refused = True
        self._credit = 1

    def release(self, request: RequestId) -> None:
        """Note that the response to `request` will go to another connection."""
        self._waiting_bytes -= self.waiting.pop(request, 0)
        if self._answered is not None:
            self._answered.set()

    @property
    def has_credit(self) -> bool:
        """Whether this client may have another request in flight."""
        return (
            len(self.waiting) < self._credit
            and self._waiting_bytes + self.unsent_bytes <= self.share_bytes
        )

    async def wait_credit(self) -> None:
        """Wait until this client may have another request in flight."""
        while not self.has_credit:
            self._answered = trio.Event()
            await self._answered.wait()
        self._answered = None

    def _has_sent(self, length: int) -> None:
        super()._has_sent(length)
        if self._answered is not None:
            self._answered.set()


class Replies:
    """Maps requests in flight to their connections. Readers add them, and the driver answers."""

    def __init__(self, client_addresses: Mapping[ReplicaId, str], limits: Limits) -> None:
        self._addresses = client_addresses
        self._limits = limits
        self._waiting: dict[RequestId, tuple[ClientConnection | None, int]] = {}
        """The connection (None once it has closed) and the size of each request."""
        self._by_session: dict[ClientId, int] = {}
        self._answered: dict[ClientConnection, None] = {}
        """The connections that have unflushed responses."""
        self.bytes = 0
        """The total size of the requests in flight."""

    def __len__(self) -> int:
        return len(self._waiting)

    def obstacle(
        self,
        client: ClientId,
        number: RequestNumber,
        answered: RequestNumber,
        size: int,
        response_bytes: int = 0,
    ) -> Overloaded | TooLarge | None:
        """Return the refusal for a request that exceeds a limit, or None if it can be accepted."""
        limits = self._limits
        if size > limits.command_bytes_max:
            return TooLarge(client, number, limits.command_bytes_max)
        if len(self._waiting) >= limits.requests_max:
            why = f"{limits.requests_max} requests are in flight"
        elif self.bytes + size + response_bytes > limits.request_bytes_max:
            why = f"requests of {self.bytes} bytes are in flight"
        elif self._by_session.get(client, 0) >= limits.requests_per_session_max:
            why = f"{limits.requests_per_session_max} requests of this session are in flight"
        elif number - answered > REQUESTS_AHEAD_MAX:
            why = (
                f"request {number} is too far ahead: this session has acknowledged responses only"
                f" up to {answered}"
            )
        else:
            return None
        return Overloaded(client, number, why)

    def expect(self, request: RequestId, connection: ClientConnection, size: int) -> None:
        """From now on the answer to `request`, which has `size` bytes, goes to `connection`."""
        self._waiting[request] = (connection, size)
        self._by_session[request[0]] = self._by_session.get(request[0], 0) + 1
        self.bytes += size
        connection.expect(request, size)

    def redirect(self, request: RequestId, connection: ClientConnection) -> bool:
        """If `request` is already in flight, route its response to `connection` and return True."""
        if request not in self._waiting:
            return False
        before, size = self._waiting[request]
        if before is not connection:
            _ASKED_ELSEWHERE.hit()
            if before is not None:
                before.release(request)
        self._waiting[request] = (connection, size)
        connection.expect(request, size)
        return True

    def forget(self, connection: ClientConnection) -> tuple[RequestId, ...]:
        """Forget a closed connection, and return the requests that it was still waiting for.

        The client will retry them elsewhere.
        """
        self._answered.pop(connection, None)
        unheard = []
        for request in connection.waiting:
            waiting = self._waiting.get(request)
            if waiting is not None and waiting[0] is connection:
                self._waiting[request] = (None, waiting[1])
                unheard.append(request)
        connection.waiting.clear()
        return tuple(unheard)

    def answer(self, answer: Answer) -> None:
        """Route a response to the connection that waits for it. On most replicas there is none.

        Responses leave together at the next `flush`. The last one that a client waits for leaves
        immediately, so that the client can send more while the rest of the slot is executed.
        """
        if not self._waiting:
            return
        client = answer.client
        request = (client, answer.number)
        waiting = self._waiting.pop(request, None)
        if waiting is None:
            return
        connection, size = waiting
        self.bytes -= size
        if left := self._by_session.pop(client) - 1:
            self._by_session[client] = left
        if connection is not None:
            connection.answer(request, answer)
            if connection.waiting:
                self._answered[connection] = None

    def flush(self) -> None:
        """Send all answers; never waits."""
        for connection in self._answered:
            connection.flush()
        self._answered.clear()

    def refuse(self, refused: Refused, leader: ReplicaId | None) -> None:
        """Tell a client that this attempt was certainly not executed, and pause its connection."""
        client, number = refused.client, refused.number
        connection, _ = self._waiting.get((client, number), (None, 0))
        if connection is not None:
            connection.refused()
        if refused.why is Refusal.OVERLOADED:
            self.answer(Overloaded(client, number, "the leader has too many pending requests"))
        else:
            reason = refused.why.value
            self.answer(NotExecuted(client, number, reason, leader, self.address(leader)))

    def interrupt_all(self, leader: ReplicaId | None) -> None:
        """Tell all waiting clients that the outcome of their requests is unknown."""
        for client, number in list(self._waiting):
            _INTERRUPTED.hit()
            self.answer(Interrupted(client, number, leader, self.address(leader)))

    def knows(self, replica: ReplicaId) -> bool:
        """Whether `replica` is a member of the cluster."""
        return replica in self._addresses

    def address(self, leader: ReplicaId | None) -> str | None:
        """Return the leader's client address, if it is known."""
        return None if leader is None else self._addresses.get(leader)
