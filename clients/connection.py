"""One connection to one replica, shared by any number of requests in flight.

ask(request) ──▶ replica ──▶ reader task ──▶ wakes the caller, found by (client, number)
"""

import math
import os
from contextlib import suppress
from typing import Final

import trio

from gong.clients.cluster_pin import ClusterPin
from gong.clients.trust import Trust, usual_trust
from gong.node.errors import NotTrusted, WireError
from gong.node.tls.mistakes import NEEDS_TLS
from gong.node.types import OPEN_SESSION, Address, ClientId, Query, RequestNumber
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.messages import (
    CLIENT_CODEC,
    FRAME_BYTES_MAX,
    MASTER_CODEC,
    OTHER_CLUSTER,
    Affiliation,
    AllowMisplaced,
    Answer,
    ClientHello,
    Executed,
    Expired,
    Failed,
    ForwardHello,
    Goodbye,
    Interrupted,
    Locate,
    NotExecuted,
    Opened,
    Overloaded,
    Request,
    Shards,
    StatusReply,
    StatusRequest,
    TooLarge,
    explain_unknown,
)
from gong.node.wire.preface import Speaker, preface

CHUNK_BYTES: Final = 64 * 1024

_EXTEND_EVERY_S: Final = 0.1
"""How often progress extends the timeouts of all pending requests; a fraction of the shortest."""


class ConnectionLost(Exception):
    """The connection ended. A request that had no response may or may not be executed."""


class CannotConnect(Exception):
    """No connection was established, so no request was sent."""


class Distrust(CannotConnect):
    """The two sides disagree about TLS, a certificate or the cluster id.

    Retrying is useless until an operator has fixed the problem.
    """


class _Dismissed(Exception):
    """The replica said goodbye. The message is its reason."""


class _PendingRequest:
    """A request that is waiting for its response."""

    def __init__(self, timeout_s: float) -> None:
        self.timeout_s = timeout_s
        self.waiting = trio.CancelScope(deadline=trio.current_time() + timeout_s)
        self.done = trio.Event()
        self.answer: Answer | StatusReply | None = None


class ReplicaConnection:
    """An open connection, created by `connect` and closed by `retire` or by the other side."""

    def __init__(self, stream: trio.abc.Stream, pin: ClusterPin | None = None) -> None:
        self._stream = stream
        self._pin = pin
        self._sending = trio.Lock()
        self._pending: dict[tuple[ClientId, RequestNumber] | None, _PendingRequest] = {}
        self._lost_because: str | None = None
        self._distrust = ""
        """Why the other side discarded everything that was sent, if it did; see `Distrust`."""
        self._reader_scope = trio.CancelScope()
        self._retired = False
        self._extended_at = -math.inf

    @property
    def is_lost(self) -> bool:
        """Whether the connection has ended, so that no more responses will arrive."""
        return self._lost_because is not None

    async def ask(self, request: Request | Query, timeout_s: float = math.inf) -> Answer:
        """Send one request or query and wait for its response. Raises ConnectionLost.

        Raises TooSlowError after `timeout_s` without progress. The time that the request spends
        behind earlier ones does not count while their responses keep arriving. Cancellation does
        not withdraw the request, which may still be executed.
        """
        answer = await self._ask((request.client, request.number), request, timeout_s)
        assert not isinstance(answer, StatusReply)
        return answer

    async def ask_status(self) -> StatusReply:
        """Return the replica's status. Raises ConnectionLost.

        Only one such call may be in progress at a time.
        """
        answer = await self._ask(None, StatusRequest())
        assert isinstance(answer, StatusReply)
        return answer

    async def run(self) -> None:
        """Read responses until the connection ends. Errors of the other side are not raised."""
        with self._reader_scope:
            decoder = FrameDecoder(FRAME_BYTES_MAX)
            reason = "the other side closed the connection"
            try:
                while data := await self._stream.receive_some(CHUNK_BYTES):
                    decoder.receive_data(bytes(data))
                    while (payload := decoder.next_frame()) is not None:
                        self._on_message(CLIENT_CODEC.decode(payload))
                    if decoder.incomplete_bytes > CHUNK_BYTES:
                        self._on_progress()
            except trio.BrokenResourceError, trio.ClosedResourceError:
                reason = "the connection broke"
            except _Dismissed as error:
                reason = f"the replica closed the connection: {error}"
            except WireError as error:
                reason = f"the other side does not speak our protocol: {error}"
            finally:
                self._lose(reason)
                # Closing a socket sends no data, so there is nothing to wait for.
                await trio.aclose_forcefully(self._stream)

    def retire(self) -> None:
        """Close the connection as soon as no request is waiting for a response."""
        self._retired = True
        if not self._pending:
            self._reader_scope.cancel()

    async def _ask(
        self,
        key: tuple[ClientId, RequestNumber] | None,
        message: Request | Query | StatusRequest,
        timeout_s: float = math.inf,
    ) -> Answer | StatusReply:
        question = self._pending[key] = _PendingRequest(timeout_s)
        try:
            with question.waiting:
                await self._send(message)
                await question.done.wait()
        finally:
            if self._pending.get(key) is question:
                del self._pending[key]
            if self._retired:
                self.retire()
        if self._distrust:
            raise Distrust(self._distrust)
        if question.answer is not None:
            return question.answer
        if question.waiting.cancelled_caught:
            raise trio.TooSlowError(f"no answer within {timeout_s:.3g} s")
        raise ConnectionLost(self._lost_because)

    def _on_progress(self) -> None:
        """Restart all timeouts, because the oldest request or a large response has advanced."""
        now = trio.current_time()
        if now >= self._extended_at + _EXTEND_EVERY_S:
            self._extended_at = now
            for question in self._pending.values():
                question.waiting.deadline = now + question.timeout_s

    async def _send(self, message: object) -> None:
        if self._distrust:
            raise Distrust(self._distrust)
        if self._lost_because is not None:
            raise ConnectionLost(self._lost_because)
        data = frame(CLIENT_CODEC.encode(message), FRAME_BYTES_MAX)
        async with self._sending:
            try:
                await self._stream.send_all(data)
            except (trio.BrokenResourceError, trio.ClosedResourceError) as error:
                self._lose("the connection broke")
                raise ConnectionLost(self._lost_because) from error
            except trio.Cancelled:
                # Part of a frame may have been sent, so the stream is unusable.
                self._lose("a request was cancelled while it was being sent")
                raise

    def _on_message(self, message: object) -> None:
        match message:
            case Affiliation() if self._pin is not None:
                self._pin.remember(message)
                return
            case Goodbye(reason):
                if reason.startswith((NEEDS_TLS, OTHER_CLUSTER)):
                    self._distrust = reason
                raise _Dismissed(explain_unknown(reason))
            case StatusReply():
                question = self._pending.pop(None, None)
            case Opened(client, _):
                question = self._pending.pop((client, OPEN_SESSION), None)
            case Executed():
                key = message.client, message.number
                if len(self._pending) > 1 and key == next(iter(self._pending)):
                    self._on_progress()
                question = self._pending.pop(key, None)
            case Expired() | Failed() | NotExecuted() | Overloaded() | TooLarge() | Interrupted():
                question = self._pending.pop((message.client, message.number), None)
            case _:
                raise WireError(f"a replica does not send {type(message).__name__}")
        if question is not None:
            question.answer = message
            question.done.set()

    def _lose(self, reason: str) -> None:
        if self._lost_because is None:
            self._lost_because = reason
        questions, self._pending = self._pending, {}
        for question in questions.values():
            question.done.set()


def greeting(cluster: str, *, is_forwarded: bool, pin: ClusterPin | None = None) -> bytes:
    """Return the first bytes to send to a replica; `is_forwarded` asks it to relay to the leader."""
    hello = ForwardHello(cluster) if is_forwarded else ClientHello(cluster)
    if pin is not None:
        return pin.greeting(hello)
    return preface(Speaker.CLIENT) + frame(CLIENT_CODEC.encode(hello), FRAME_BYTES_MAX)


async def connect(
    address: Address,
    cluster: str,
    *,
    timeout_s: float,
    is_forwarded: bool = False,
    tls: Trust | None = None,
    pin: ClusterPin | None = None,
    allows_misplaced: bool = False,
) -> ReplicaConnection:
    """Connect and send the greeting. Raises CannotConnect.

    The caller must run the connection's `run()`, which also closes it.
    """
    stream = await open_stream(address, timeout_s, cluster=cluster, tls=tls)
    first = greeting(cluster, is_forwarded=is_forwarded, pin=pin)
    if allows_misplaced:
        first += frame(CLIENT_CODEC.encode(AllowMisplaced()), FRAME_BYTES_MAX)
    try:
        await stream.send_all(first)
    except trio.BrokenResourceError as error:
        await trio.aclose_forcefully(stream)
        raise CannotConnect(f"{address} closed the connection at once") from error
    except trio.Cancelled:
        await trio.aclose_forcefully(stream)
        raise
    return ReplicaConnection(stream, pin)


async def ask_status(address: Address, cluster: str, *, timeout_s: float) -> StatusReply:
    """Return one replica's status, using a new connection. Raises CannotConnect."""
    status = None
    with trio.move_on_after(timeout_s):
        connection = await connect(address, cluster, timeout_s=timeout_s)
        async with trio.open_nursery() as connection_nursery:
            connection_nursery.start_soon(connection.run)
            with suppress(ConnectionLost):
                status = await connection.ask_status()
            connection_nursery.cancel_scope.cancel()
    if status is None:
        raise CannotConnect(f"no status from {address} within {timeout_s} s")
    return status


async def locate(
    master: Address, cluster: str, *, timeout_s: float, tls: Trust | None = None
) -> Shards:
    """Ask the master for each shard's replicas and leader; raises CannotConnect."""
    located = None
    with trio.move_on_after(timeout_s):
        try:
            located = await _ask_master(master, cluster, timeout_s, tls)
        except Distrust:
            raise
        except (CannotConnect, trio.BrokenResourceError, WireError) as error:
            raise CannotConnect(f"the master does not answer: {error}") from error
    if located is None:
        raise CannotConnect(f"the master at {master} did not answer within {timeout_s} s")
    return located


async def _ask_master(master: Address, cluster: str, timeout_s: float, tls: Trust | None) -> Shards:
    decoder = FrameDecoder(FRAME_BYTES_MAX)
    async with await open_stream(master, timeout_s, cluster=cluster, tls=tls) as stream:
        await stream.send_all(preface(Speaker.CLIENT, is_operator=True))
        for question in (ClientHello(cluster), Locate()):
            await stream.send_all(frame(MASTER_CODEC.encode(question), FRAME_BYTES_MAX))
        while (payload := decoder.next_frame()) is None:
            data = await stream.receive_some(CHUNK_BYTES)
            if not data:
                raise WireError(f"{master} closed the connection")
            decoder.receive_data(bytes(data))
        answer = MASTER_CODEC.decode(payload)
    if isinstance(answer, Goodbye) and answer.reason.startswith(NEEDS_TLS):
        raise Distrust(f"{master}: {answer.reason}")
    if not isinstance(answer, Shards) or not answer.shards:
        raise WireError(f"{master} answered {answer}")
    return answer


async def open_stream(
    address: Address, timeout_s: float, *, cluster: str = "", tls: Trust | None = None
) -> trio.abc.Stream:
    """Connect to a replica or the master without sending a message. Raises CannotConnect.

    The stream uses TLS if `tls` is given, or if `trust.speaking_tls` has set a default.
    """
    tls = tls or usual_trust()
    try:
        with trio.fail_after(timeout_s):
            stream = await trio.open_tcp_stream(address.host, address.port)
        return stream if tls is None else await tls.handshake(stream, cluster)
    except NotTrusted as error:
        raise Distrust(f"{address}: {error}") from error
    except trio.BrokenResourceError as error:
        raise CannotConnect(f"{address} closed the connection at once") from error
    except OSError as error:
        # Report the operating system's error, for the first address if the name has several.
        tried = error.__cause__
        why = tried.exceptions[0] if isinstance(tried, ExceptionGroup) else tried
        number = getattr(why, "errno", None)
        reason = os.strerror(number) if number else error
        raise CannotConnect(f"cannot connect to {address}: {reason}") from error
    except trio.TooSlowError as error:
        raise CannotConnect(
            str(error) or f"no connection to {address} within {timeout_s} s"
        ) from error
