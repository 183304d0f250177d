"""A session client without sockets, which has several operations in flight.

    think ─▶ some operations, each recorded and sent as soon as the window has room
             each is retried with the same number at its shard's leader until it is answered
             responses are delivered and recorded in issue order

After a failed or unknown operation, all later operations of the session are also failed or unknown,
and a new session begins. Each rule is a separate method, so that a mutant can override it.
"""

from collections import deque
from collections.abc import Iterable
from typing import assert_never

from gong.clients.recording import record_invocation
from gong.harness.simulation.programs.draws import MILLION, Draws
from gong.harness.store.simulation.cores.client import ATTEMPT_TIMEOUT, BACK_OFF_MAX
from gong.harness.store.simulation.cores.pending_requests import PendingRequest, State
from gong.harness.store.simulation.cores.session_clients import SessionClients
from gong.harness.store.simulation.cores.simulated_clients import SimulatedClient
from gong.harness.store.simulation.judging.orders import Tag
from gong.harness.store.simulation.tagged import with_tag
from gong.history import MISMATCH
from gong.node.dispatch import NO_PREDECESSOR, Dispatch, encode_dispatch
from gong.node.types import OPEN_SESSION, ClientId, ReplicaId, RequestNumber
from gong.node.wire.kv import Cas, Done, Get, Mismatch, Operation, decode_result, encode_operation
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


class SessionClient(SimulatedClient):
    """Issues bursts of operations, until it is stopped or crashes."""

    def __init__(self, number: int, clients: SessionClients, draws: Draws, *, process: int) -> None:
        super().__init__(number, draws, process)
        self._clients = clients
        self._overlaps = self._random.chance(MILLION // 2)
        """Whether it starts the next burst while the previous one is still in flight."""
        self._queue: deque[Operation] = deque()
        """The operations that have not been issued yet."""
        self._is_busy = False
        self._begin_session()

    def _begin_session(self) -> None:
        self._token = ClientId(self._random.bits() >> 2)
        self._names: dict[int, ClientId] = {}
        """The session's name at each shard."""
        self._openings: dict[int, PendingRequest] = {}
        self._in_flight: dict[RequestNumber, PendingRequest] = {}
        """The requests that were issued but not yet delivered, in issue order."""
        self._issued = RequestNumber(0)

    # ── Operations ───────────────────────────────────────────────────────────────────────────

    @property
    def pending(self) -> list[Operation] | None:
        """The unfinished operations, or None if there are none."""
        in_flight = [e.operation for e in self._in_flight.values() if e.operation is not None]
        return [*in_flight, *self._queue] or None

    def begin(self, operations: Iterable[Operation]) -> None:
        """Queue operations. `SimulatedClients.done` is called when there is room for more."""
        self._queue.extend(operations)
        self._is_busy = True
        self._fill_window()

    def _fill_window(self) -> None:
        while self._queue and len(self._in_flight) < self._clients.window:
            self._issue(self._queue.popleft())
        if self._is_busy and not self._queue and (self._overlaps or not self._in_flight):
            self._is_busy = False
            self._clients.done(self)

    def _issue(self, operation: Operation) -> None:
        number = self._issued = self.next_number()
        pending = PendingRequest(
            shard=self._clients.shard_of_key(operation.key),
            number=number,
            operation=operation,
            deadline=self._clients.now + self._clients.timeout,
            invocation=record_invocation(
                self._clients.recorder, self.process, operation, session=self.process,
                seq=number,
            ),
        )  # fmt: skip
        self._in_flight[number] = pending
        self._attempt(pending)

    def next_number(self) -> RequestNumber:
        """Return the next operation number. Numbering spans all shards."""
        return RequestNumber(self._issued + 1)

    def tag(self, pending: PendingRequest) -> Tag:
        """Return the tag by which the application identifies the operation."""
        return self.process, pending.number

    # ── Attempts ─────────────────────────────────────────────────────────────────────────────

    def _attempt(self, pending: PendingRequest) -> None:
        if self.is_crashed or not self._is_current(pending):
            return
        pending.attempt += 1
        if not self.is_patient and self._clients.now >= pending.deadline:
            self._give_up(pending)
            return
        self._clients.loop.after(ATTEMPT_TIMEOUT, self._on_silence, pending, pending.attempt)
        request = self._request(pending)
        if request is None:
            self._open(pending.shard)
            return
        pending.asked = self._choose_replica(pending.shard)
        self._clients.send(self, pending.asked, request)

    def _is_current(self, pending: PendingRequest) -> bool:
        """Whether the session is still waiting for this request."""
        if pending.state is not State.PENDING:
            return False
        if pending.number == OPEN_SESSION:
            return self._openings.get(pending.shard) is pending
        return self._in_flight.get(pending.number) is pending

    def _open(self, shard: int) -> None:
        if shard not in self._openings:
            self._openings[shard] = PendingRequest(
                shard=shard,
                number=OPEN_SESSION,
                deadline=self._clients.now + self._clients.timeout,
            )
            self._attempt(self._openings[shard])

    def _request(self, pending: PendingRequest) -> Request | None:
        """Build the request, or return None if the session is not yet open at its shard."""
        if pending.operation is None:
            return Request(self._token, OPEN_SESSION, OPEN_SESSION, b"")
        name = self._names.get(pending.shard)
        if name is None:
            return None
        body = with_tag(self.tag(pending), encode_operation(pending.operation))
        dispatch = Dispatch(self.predecessor(pending), body)
        return Request(name, pending.number, self.answered, encode_dispatch(dispatch))

    def predecessor(self, pending: PendingRequest) -> int:
        """Return the shard of the previous operation, or -1 if that has been delivered."""
        before = self._in_flight.get(RequestNumber(pending.number - 1))
        return NO_PREDECESSOR if before is None else before.shard

    @property
    def answered(self) -> RequestNumber:
        """The number up to which all responses have been delivered."""
        first = next(iter(self._in_flight), None)
        return self._issued if first is None else RequestNumber(first - 1)

    def _choose_replica(self, shard: int) -> ReplicaId:
        believed = self._clients.leader_for(self, shard)
        return believed or self._random.choice(self._clients.hosts_of(shard))

    def _on_silence(self, pending: PendingRequest, attempt: int) -> None:
        if attempt == pending.attempt and self._is_current(pending) and not self.is_crashed:
            if pending.asked is not None:
                pending.may_be_executed = True
                pending.problem = "no answer in time"
            self._leave(pending, None)

    def on_broken(self, replica: ReplicaId, *, is_certain: bool) -> None:
        """Handle a broken connection to a replica.

        Earlier attempts may have used it too, so no request is certainly unsent.
        """
        if self.is_crashed:
            return
        for pending in (*self._openings.values(), *self._in_flight.values()):
            if pending.asked == replica and self._is_current(pending):
                pending.may_be_executed = True
                pending.problem = "the connection broke"
                self._leave(pending, None)

    def _leave(self, pending: PendingRequest, leader: ReplicaId | None) -> None:
        """Retry at `leader`, or at any replica, after a short backoff."""
        pending.attempt += 1
        pending.asked = None
        self._clients.believe(self, leader, pending.shard)
        pause = self._random.below(BACK_OFF_MAX)
        self._clients.loop.after(pause, self._after_pause, pending, pending.attempt)

    def _after_pause(self, pending: PendingRequest, attempt: int) -> None:
        if attempt == pending.attempt:
            self._attempt(pending)

    def _give_up(self, pending: PendingRequest) -> None:
        if pending.operation is None:
            # The next operation for this shard opens it again.
            del self._openings[pending.shard]
            return
        pending.state = State.GIVEN_UP
        self._settle()

    # ── Answers ──────────────────────────────────────────────────────────────────────────────

    def on_answer(self, replica: ReplicaId, answer: Answer) -> None:
        """Handle a response."""
        pending = self._pending_request_of(replica, answer)
        if self.is_crashed or pending is None or pending.state is not State.PENDING:
            return
        match answer:
            case Opened(_, name):
                self._clients.believe(self, replica, pending.shard)
                self._on_opened(pending, name)
            case Executed():
                self._clients.believe(self, replica, pending.shard)
                pending.state = State.ANSWERED
                pending.result = decode_result(answer.body)
                pending.stamp = None if answer.stamp is None else (pending.shard, answer.stamp)
                self._settle()
            case Failed():
                pending.problem = answer.reason
                self.fail_from(pending)
                self._settle()
            case Expired() if pending.number == OPEN_SESSION:
                self._leave(pending, replica)  # there is no room for a session now
            case Expired():
                pending.problem = "the shard has forgotten this session"
                pending.may_be_executed = True
                pending.state = State.GIVEN_UP
                self._settle()
            case NotExecuted() | Overloaded():
                pending.problem = f"refused: {answer.reason}"
                self._leave(pending, answer.leader if isinstance(answer, NotExecuted) else replica)
            case Interrupted():
                pending.may_be_executed = True
                pending.problem = "the leader stepped down"
                self._leave(pending, answer.leader)
            case TooLarge():
                raise AssertionError(f"a simulated core never sends {answer}")
            case _:
                assert_never(answer)

    def _on_opened(self, pending: PendingRequest, name: ClientId) -> None:
        self._names[pending.shard] = name
        pending.state = State.ANSWERED
        for waiting in list(self._in_flight.values()):
            if waiting.shard == pending.shard and waiting.asked is None:
                self._attempt(waiting)

    def _pending_request_of(self, replica: ReplicaId, answer: Answer) -> PendingRequest | None:
        """Return the request that a response belongs to, or None if it is no longer awaited."""
        shard = self._clients.shard_of(replica)
        number = getattr(answer, "number", OPEN_SESSION)  # `Opened` answers request 0
        if number == OPEN_SESSION:
            return self._openings.get(shard) if answer.client == self._token else None
        pending = self._in_flight.get(number)
        is_mine = pending is not None and pending.shard == shard
        return pending if is_mine and answer.client == self._names.get(shard) else None

    def fail_from(self, first: PendingRequest) -> None:
        """Mark an operation and all later ones as failed."""
        for pending in self._in_flight.values():
            if pending.number >= first.number:
                pending.state = State.FAILED

    def _settle(self) -> None:
        """Deliver the known outcomes in issue order."""
        while (pending := self.next_to_hand_over()) is not None:
            if pending.state is State.ANSWERED:
                del self._in_flight[pending.number]
                self._hand_over(pending)
            else:
                self._end_session()
        self._fill_window()

    def next_to_hand_over(self) -> PendingRequest | None:
        """The oldest operation, if its outcome is known."""
        oldest = next(iter(self._in_flight.values()), None)
        return None if oldest is None or oldest.state is State.PENDING else oldest

    def _hand_over(self, pending: PendingRequest) -> None:
        operation, invocation = pending.operation, pending.invocation
        assert operation is not None
        assert invocation is not None
        if isinstance(pending.result, Mismatch) and isinstance(operation, Cas):
            self._clients.recorder.fail(invocation, MISMATCH, stamp=pending.stamp)
            return
        # Record even a result of the wrong type, so that the checks see it.
        read = pending.result.value if isinstance(pending.result, Done) else None
        self._clients.recorder.ok(
            invocation,
            read if isinstance(operation, Get) else invocation.value,
            stamp=pending.stamp,
        )
        if isinstance(pending.result, Done):
            self._clients.learn(self, operation, pending.result)

    def _end_session(self) -> None:
        """End the session after a failed or unknown operation, which affects all later ones.

        A new session begins as a new process. In the liveness phase it retries the reads, because
        no fault remains that could excuse a permanent failure.
        """
        for pending in self._in_flight.values():
            assert pending.invocation is not None
            if pending.state is State.FAILED or pending.is_certainly_not_executed:
                self._clients.recorder.fail(pending.invocation, pending.problem)
            else:
                self._clients.recorder.info(pending.invocation, pending.problem)
        if self.is_patient:
            operations = [pending.operation for pending in self._in_flight.values()]
            self._queue.extendleft(each for each in reversed(operations) if isinstance(each, Get))
        self.process += self._clients.processes
        self._begin_session()
