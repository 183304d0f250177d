"""A sequential client, like `gong.clients.session` and `gong.clients.recording` without sockets.

    think ─▶ record invocation ─▶ attempt ─▶ response ─▶ record outcome
                                   │  ▲
                                   └──┘ refused, interrupted, broken or timed out: retry
                                        elsewhere with the same number

Outcomes follow the real client's rules. An operation is recorded as *fail* only if every attempt
was refused or never sent, or if it was a query, which changes nothing. Otherwise it is *info*
(unknown), after which the client uses a new session and a new process number. Each rule is a
separate method, so that a mutant can override it.
"""

from typing import Final

from gong.clients.recording import record_invocation, record_result
from gong.clients.session import Session
from gong.harness.simulation.programs.draws import Draws
from gong.harness.simulation.programs.rates import MS
from gong.harness.store.simulation.cores.simulated_clients import SimulatedClient, SimulatedClients
from gong.history import Invocation
from gong.node.types import OPEN_SESSION, ClientId, Query, ReplicaId, RequestNumber
from gong.node.wire.kv import Done, Get, Mismatch, Operation, decode_result, encode_operation
from gong.node.wire.messages import (
    Answer,
    Executed,
    Expired,
    Failed,
    Interrupted,
    NotExecuted,
    Opened,
    Overloaded,
    Request,
    TooLarge,
)

ATTEMPT_TIMEOUT: Final = 300 * MS
"""The timeout of one attempt. An election usually takes less."""

BACK_OFF_MAX: Final = 30 * MS


class Client(SimulatedClient):
    """Performs one operation at a time, until it is stopped or crashes."""

    pending: Operation | None = None
    shard = 0
    """The shard of the current request."""

    def __init__(
        self, number: int, clients: SimulatedClients, draws: Draws, *, process: int
    ) -> None:
        super().__init__(number, draws, process)
        self.session: Session | None = None
        self._clients = clients
        self._life = 0
        """A generation counter that invalidates the timers of earlier attempts."""
        self._invocation: Invocation | None = None
        self._deadline = 0
        self._request: Request | Query | None = None
        self._nonce = ClientId(self._random.bits() >> 2)
        self._queries = RequestNumber(0)
        self._asked: ReplicaId | None = None
        self._may_be_executed = False
        self._problem = ""

    # ── Operations ───────────────────────────────────────────────────────────────────────────

    def begin(self, operation: Operation) -> None:
        """Start an operation. `SimulatedClients.done` is called when it ends."""
        assert self.pending is None
        self.pending = operation
        self._may_be_executed = False
        self._problem = "no time to ask"
        self._deadline = self._clients.now + self._clients.timeout
        self._invocation = self.note_invocation(operation)
        self._next_attempt()

    def note_invocation(self, operation: Operation) -> Invocation:
        """Record the invocation before anything is sent."""
        return record_invocation(self._clients.recorder, self.process, operation)

    def crash(self) -> None:
        """Crash the client, leaving the outcome of a pending operation unknown."""
        super().crash()
        self._life += 1

    # ── Attempts ─────────────────────────────────────────────────────────────────────────────

    def _next_attempt(self) -> None:
        if self.is_crashed or self.pending is None:
            return
        self._life += 1
        if not self.is_patient and self._clients.now >= self._deadline:
            self.conclude(None)
            return
        if self._request is None or self._request.number == OPEN_SESSION:
            self._request = self._open_or_ask()
        else:
            self._request = self.request_again(self._request)
        self._asked = self.choose_replica(self.pending)
        self._clients.loop.after(ATTEMPT_TIMEOUT, self._on_silence, self._life)
        self._clients.send(self, self._asked, self._request)

    def _open_or_ask(self) -> Request | Query:
        assert self.pending is not None
        if isinstance(self.pending, Get) and not self._clients.reads_through_log:
            self._queries = RequestNumber(self._queries + 1)
            return Query(self._nonce, self._queries, self.question(self.pending))
        if self.session is None:
            again = self._request
            nonce = again.client if again is not None else ClientId(self._random.bits() >> 2)
            return Request(nonce, OPEN_SESSION, OPEN_SESSION, b"")
        number = self.session.next_number()
        body = encode_operation(self.pending)
        return Request(self.session.name, number, self.session.answered, body)

    def question(self, operation: Get) -> bytes:
        """Return the body of a query."""
        return encode_operation(operation)

    def request_again(self, request: Request | Query) -> Request | Query:
        """Return the request to retry. Keeping its number ensures at-most-once execution."""
        return request

    def choose_replica(self, operation: Operation) -> ReplicaId:
        """Choose the presumed leader, or a random replica if none is known."""
        believed = self._clients.leader_for(self, self.shard)
        return believed or self._random.choice(self._clients.hosts_of(self.shard))

    def _on_silence(self, life: int) -> None:
        if life == self._life and not self.is_crashed:
            self._may_be_executed |= self._may_have_effect()
            self._problem = "no answer in time"
            self._leave(None)

    def on_broken(self, replica: ReplicaId, *, is_certain: bool) -> None:
        """Handle a broken connection. `is_certain` means that the request was never sent."""
        if self.pending is not None and self._asked == replica and not self.is_crashed:
            self._may_be_executed |= self._may_have_effect() and not is_certain
            self._problem = "the connection broke"
            self._leave(None)

    def _leave(self, leader: ReplicaId | None) -> None:
        """Retry at `leader`, or at any replica, after a short backoff."""
        self._life += 1
        self._clients.believe(self, leader, self.shard)
        self._asked = None
        pause = self._random.below(BACK_OFF_MAX)
        self._clients.loop.after(pause, self._after_pause, self._life)

    def _after_pause(self, life: int) -> None:
        if life == self._life:
            self._next_attempt()

    def _is_about_operation(self) -> bool:
        return self._request is not None and self._request.number != OPEN_SESSION

    def _may_have_effect(self) -> bool:
        return self._is_about_operation() and isinstance(self._request, Request)

    # ── Answers ──────────────────────────────────────────────────────────────────────────────

    def on_answer(self, replica: ReplicaId, answer: Answer) -> None:
        """Handle a response."""
        if self.is_crashed or self.pending is None or not self.is_mine(answer):
            return
        match answer:
            case Opened(_, name):
                self.session = self.make_session(name)
                self._request = None
                self._clients.believe(self, replica, self.shard)
                self._next_attempt()
            case Executed():
                self._clients.believe(self, replica, self.shard)
                self.conclude(answer)
            case Expired():
                self._may_be_executed = True
                self._problem = "the cluster has forgotten this session"
                self.conclude(None)
            case NotExecuted():
                self._problem = f"refused: {answer.reason}"
                self._leave(answer.leader)
            case Overloaded() | TooLarge() | Failed():
                raise AssertionError(f"a simulated core never sends {answer}")
            case Interrupted():
                self._may_be_executed |= self._may_have_effect()
                self._problem = "the leader stepped down"
                self._leave(answer.leader)

    def make_session(self, name: ClientId) -> Session:
        """Create the request numbering for a newly opened session."""
        return Session(name)

    def is_mine(self, answer: Answer) -> bool:
        """Whether a response belongs to the current request."""
        number = getattr(answer, "number", RequestNumber(0))  # `Opened` answers request 0
        request = self._request
        return request is not None and (answer.client, number) == (request.client, request.number)

    def conclude(self, answer: Executed | None) -> None:
        """Record the operation's outcome: ok, failed or unknown."""
        operation, invocation, recorder = self.pending, self._invocation, self._clients.recorder
        assert operation is not None
        assert invocation is not None
        result = None if answer is None else decode_result(answer.body)
        if isinstance(result, Done | Mismatch):
            self._finish_number()
            self.note_result(invocation, operation, result)
            if isinstance(result, Done):
                self._clients.learn(self, operation, result)
        elif self._may_be_executed:
            recorder.info(invocation, self._problem)
            self.retire()
        else:
            recorder.fail(invocation, self._problem)
            self._finish_number()
        self.pending = None
        self._request = None
        self._life += 1
        self._clients.done(self)

    def retire(self) -> None:
        """Switch to a new process and a new session after an unknown outcome."""
        self.process += self._clients.processes
        self.session = None

    def note_result(
        self, invocation: Invocation, operation: Operation, result: Done | Mismatch
    ) -> None:
        """Record a decoded result."""
        record_result(self._clients.recorder, invocation, operation, result)

    def _finish_number(self) -> None:
        if self.session is not None and self._may_have_effect():
            assert self._request is not None
            self.session.finish(self._request.number)
