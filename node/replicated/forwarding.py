"""Send a member's calls to the leader's client port, while it is outdated or its disk is full.

    member ── probe, then batches of Request | Query ──▶ the leader, which treats it like any client

The member still follows the log, so it knows the leader and the addresses of all members. The rules are
those of `gong.clients.session`, which `node` may not import: an update keeps its number and its session
until it has an outcome, so it is executed at most once however often it is sent.

Invariant: an update has a number exactly if it may have been executed.
"""

from collections.abc import Callable
from functools import partial
from itertools import islice
from random import Random
from typing import Final

import trio

from gong.node.errors import NotEncodable, WireError
from gong.node.outcomes import Indeterminate
from gong.node.replicated.caller import Call, late_error
from gong.node.replicated.machine import RESULT_TOO_LARGE
from gong.node.runtime.network.connection import CHUNK_BYTES
from gong.node.runtime.network.replies import FIRST_CREDIT, RequestId
from gong.node.tls.credentials import Credentials, connect
from gong.node.types import OPEN_SESSION, Address, ClientId, Query, RequestNumber
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.messages import (
    CLIENT_CODEC,
    FRAME_BYTES_MAX,
    Answer,
    ClientHello,
    Evicted,
    Executed,
    Expired,
    Goodbye,
    NotExecuted,
    Opened,
    Overloaded,
    Request,
)
from gong.node.wire.preface import Speaker, preface

_PAUSE_S: Final = 0.02
"""The pause after a failed attempt. It is a fraction of an election, so that little time is lost."""

_PROBE_S: Final = 0.25
"""How often the leader is asked whether it serves, and refused calls are sent again."""

_NO_LEADER: Final = "no member with the newer release leads"

_Batch = list[tuple[Request | Query, Callable[[Answer], None]]]
"""Requests, each with the function that takes its response."""


class Forwarder:
    """The forwarded calls in progress. Each belongs to a waiting task, which bounds their number."""

    def __init__(
        self, cluster: str, credentials: Credentials | None, random: Random, timeout_s: float
    ) -> None:
        self._cluster = cluster
        self._credentials = credentials
        self._random = random
        self._timeout_s = timeout_s
        self._calls: dict[Call, None] = {}
        self._leader: str | None = None
        self._conversation = trio.CancelScope()
        self._idle = trio.lowlevel.ParkingLot()
        self._session: ClientId | None = None
        self._last = OPEN_SESSION
        self.problem = _NO_LEADER
        """Why calls cannot be forwarded at present, or an empty string."""

    @property
    def has_calls(self) -> bool:
        """Whether a call is in progress."""
        return bool(self._calls)

    def submit(self, call: Call) -> None:
        """Start a call that has not been executed. Its `on_done` is called unless it is withdrawn."""
        call.obstacle = ""
        self._calls[call] = None
        self._idle.unpark_all()

    def withdraw(self, call: Call) -> None:
        """Forget a call. An update that was sent may still be executed."""
        self._calls.pop(call, None)

    def give_up(self, now: float, why: Callable[[], str]) -> None:
        """End the calls whose deadline is not after `now`."""
        for call in [call for call in self._calls if call.deadline <= now]:
            self._finish(call, late_error(call, call.obstacle or why()))

    def route(self, leader: str | None) -> None:
        """Send everything to this address, or nothing while there is none."""
        if leader != self._leader:
            self._leader = leader
            self.problem = _NO_LEADER
            self._conversation.cancel()

    async def run(self) -> None:
        """Keep a connection to the leader until cancelled."""
        while True:
            with trio.CancelScope() as self._conversation:
                if (leader := self._leader) is None:
                    await trio.sleep_forever()
                assert leader is not None
                try:
                    await self._converse(Address.parse(leader))
                except* (OSError, trio.BrokenResourceError, trio.TooSlowError, WireError) as errors:
                    self.problem = f"{leader}: {str(errors.exceptions[0]) or 'it does not respond'}"
                await trio.sleep(_PAUSE_S)

    async def _converse(self, leader: Address) -> None:
        with trio.fail_after(self._timeout_s):
            stream = await connect(leader, self._credentials, cluster=self._cluster)
        async with stream:
            hello = _framed(ClientHello(self._cluster))
            await stream.send_all(preface(Speaker.CLIENT, reads_evictions=True) + hello)
            exchange = partial(self._exchange, stream, FrameDecoder(FRAME_BYTES_MAX))
            while True:
                await exchange([(self._query(b""), self._on_probed)])
                with_calls_until = trio.current_time() + _PROBE_S
                while not self.problem and trio.current_time() < with_calls_until:
                    if batch := self._next_batch():
                        await exchange(batch)
                    else:
                        with trio.move_on_at(with_calls_until):
                            await self._idle.park()
                if self.problem:
                    await trio.sleep(_PAUSE_S)

    async def _exchange(
        self, stream: trio.abc.Stream, decoder: FrameDecoder, batch: _Batch
    ) -> None:
        """Send requests, and wait for all of their responses."""
        waiting: dict[RequestId, Callable[[Answer], None]] = {
            (request.client, request.number): take for request, take in batch
        }
        with trio.fail_after(self._timeout_s):
            async with trio.open_nursery() as sending:
                # The leader stops reading while its responses are not read.
                sending.start_soon(stream.send_all, b"".join(_framed(it) for it, _ in batch))
                while waiting:
                    answer = await _receive(stream, decoder)
                    if take := waiting.pop((answer.client, answer.number), None):
                        take(answer)

    def _nonce(self) -> ClientId:
        return ClientId(1 << 62 | self._random.getrandbits(62))

    def _query(self, body: bytes) -> Query:
        return Query(self._nonce(), RequestNumber(1), body)

    def _next_batch(self) -> _Batch:
        due = list(islice((call for call in self._calls if not call.obstacle), FIRST_CREDIT))
        if self._session is None and not all(call.is_read for call in due):
            return [(Request(self._nonce(), OPEN_SESSION, OPEN_SESSION, b""), self._on_opened)]
        oldest = min((call.number for call in self._calls if call.number), default=self._last + 1)
        batch: _Batch = []
        for call in due:
            take = partial(self._on_answer, call, is_first=call.number == OPEN_SESSION)
            if call.is_read:
                batch.append((self._query(call.body), take))
                continue
            if call.number == OPEN_SESSION:
                call.number = self._last = RequestNumber(self._last + 1)
            assert self._session is not None
            request = Request(self._session, call.number, RequestNumber(oldest - 1), call.body)
            batch.append((request, take))
        return batch

    def _on_probed(self, answer: Answer) -> None:
        is_serving = type(answer) is Executed and not answer.body
        self.problem = "" if is_serving else _report(answer)
        # If the deadline cut a repetition short, Rejected would become Indeterminate.
        answered_by = trio.current_time() + _PROBE_S
        for call in self._calls:
            if is_serving and (call.number or call.deadline > answered_by):
                call.obstacle = ""

    def _on_opened(self, answer: Answer) -> None:
        if type(answer) is not Opened:
            self.problem = _report(answer)
            return
        # The new session would execute these again.
        for call in [call for call in self._calls if call.number]:
            problem = "the outcome of the call is unknown: the leader has forgotten its session"
            self._finish(call, Indeterminate(problem))
        self._session = answer.session
        self._last = OPEN_SESSION

    def _on_answer(self, call: Call, answer: Answer, *, is_first: bool) -> None:
        """`is_first` says that no earlier attempt may have been executed."""
        if type(answer) is Executed:
            self._finish(call, answer.body or NotEncodable(RESULT_TOO_LARGE))
            return
        if is_first and isinstance(answer, NotExecuted | Overloaded | Evicted):
            call.number = OPEN_SESSION
        if isinstance(answer, Expired):
            self._session = None
        else:
            call.obstacle = _problem(answer)

    def _finish(self, call: Call, outcome: bytes | Exception) -> None:
        if call in self._calls:
            del self._calls[call]
            call.outcome = outcome
            call.on_done()


def _problem(answer: Answer) -> str:
    if isinstance(answer, NotExecuted | Overloaded):
        return answer.reason
    return "the leader has stopped serving"


def _report(answer: Answer) -> str:
    """Name the source, because a reason that says "this member" means the leader."""
    return f"the last known leader reports: {_problem(answer)}"


def _framed(message: object) -> bytes:
    return frame(CLIENT_CODEC.encode(message), FRAME_BYTES_MAX)


async def _receive(stream: trio.abc.Stream, decoder: FrameDecoder) -> Answer:
    while (payload := decoder.next_frame()) is None:
        if not (data := await stream.receive_some(CHUNK_BYTES)):
            raise trio.BrokenResourceError("it has closed the connection")
        decoder.receive_data(bytes(data))
    message = CLIENT_CODEC.decode(payload)
    if not isinstance(message, Answer):
        raise WireError(message.reason if isinstance(message, Goodbye) else f"it sent {message!r}")
    return message
