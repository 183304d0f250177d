"""Ordering: how a shard's leader takes an operation from its arrival to its position in the log.

    the predecessor                     the operation
    none, or already answered      ──▶  decided immediately
    decided on this shard          ──▶  decided directly after it
    waiting, or on another shard   ──▶  announced ──▶ coordinated ──▶ decided
    on this shard, but not seen    ──▶  parked until the predecessor arrives

A decision is a log entry, and takes effect when it is executed. Decisions are numbered, and one
takes effect only if all earlier ones did. Within a term, an operation is therefore never executed
without those that its leader decided before it (rule F1).

A leader places only operations that the application is certain to accept, because their successors
may be executed first on other shards. It fails the others, which ends their sessions.

An operation is certain to be accepted if it is valid whichever of the earlier, unexecuted decisions
on its key survive. Otherwise the leader waits until they are executed. Only the leader applies this
rule, so all versions execute a given log alike.
"""

from collections.abc import Callable
from typing import Final

from gong.node.core.interface import Refusal, Refused
from gong.node.core.mdl.context import Context
from gong.node.core.mdl.messages import Tag
from gong.node.core.mdl.pending_operations import Operation
from gong.node.core.mdl.settings import Coordination
from gong.node.dispatch import (
    NO_PREDECESSOR,
    Announce,
    Dispatch,
    Fail,
    Place,
    Stamp,
    Standing,
    read_dispatch,
)
from gong.node.marks import sometimes
from gong.node.types import ClientId, Command, RequestNumber

_NO_DISPATCH = sometimes("a request is not a valid dispatch")
_ASKED_AGAIN = sometimes("a dispatch is resent while it is pending")
_FROM_STATE = sometimes("a dispatch is answered from the state")
_TOO_MANY = sometimes("a leader refuses a dispatch because too many are pending")
_PARKED = sometimes("an operation waits for a missing predecessor on its own shard")
_BEHIND = sometimes("an operation is decided directly after its predecessor")
_NOT_YET = sometimes("an operation is coordinated before its leader may decide")
_DOOMED = sometimes("an operation fails because its predecessor failed or never arrived")
_REJECTED = sometimes("an operation fails because the application would reject it")
_HELD = sometimes("an operation waits for earlier changes of its key, which may make it invalid")
_WITHDRAWN = sometimes("an operation without a log entry is withdrawn")
_GIVEN_UP = sometimes("an operation without a log entry times out")

_EXECUTED: Final = Standing.PLACED, Standing.ANSWERED
_FAILED: Final = Standing.FAILED


class Orderer:
    """Manages a leader's pending operations, from arrival until they are executed or fail."""

    def __init__(self, context: Context, on_certain: Callable[[Tag], None]) -> None:
        """`on_certain` is called when an operation that other shards await may be certain."""
        self._pending: Final = context.pending
        self._log: Final = context.log
        self._machine: Final = context.machine
        self._shards: Final = context.shards
        self._outbox: Final = context.outbox
        self._clock: Final = context.clock
        self._coordination: Final = context.coordination
        self._limits: Final = context.limits
        self._on_certain: Final = on_certain

    # ── What clients send ────────────────────────────────────────────────────────────────────

    def on_dispatch(self, command: Command) -> None:
        """Process an operation sent by a client."""
        client, seq = command.client, command.number
        dispatch = read_dispatch(command.body)
        problem = self._problem(command, dispatch)
        if dispatch is None or problem:
            _NO_DISPATCH.hit()
            self.respond(self._machine.refusal(client, seq, problem))
            return
        known = self._machine.known_answer(client, seq)
        if known is not None:
            _FROM_STATE.hit()
            self.respond(known)
        elif (operation := self._pending.get(client, seq)) is not None:
            _ASKED_AGAIN.hit()  # a duplicate: the response will follow
            if operation.waits and command.answered >= seq - 1:
                operation.chain = ()
                self.advance(operation)
        elif not self._has_room(command, dispatch):
            _TOO_MANY.hit()
            self._outbox.refuse(command, Refusal.OVERLOADED)
        else:
            self._take(command, dispatch)

    def _has_room(self, command: Command, dispatch: Dispatch) -> bool:
        """Whether another pending operation may be accepted.

        Waiting operations must not shut out the predecessors that they need. The limit is therefore
        twice as high for operations that wait for nothing. A session's first unanswered operation
        is always one of those, whichever shard it goes to.
        """
        most = self._limits.operations_max
        if self._pending.count < most:
            return True
        waits = dispatch.after != NO_PREDECESSOR and command.answered < command.number - 1
        return not waits and self._pending.count < 2 * most

    def _problem(self, command: Command, dispatch: Dispatch | None) -> str:
        """Explain why the request is not a valid operation, or return an empty string."""
        if dispatch is None:
            return "expected a dispatch: a request to a shard must name its predecessor's shard"
        if dispatch.after >= self._shards.count:
            return (
                f"the request names shard {dispatch.after} for its predecessor, "
                f"but the shards are numbered 0 to {self._shards.count - 1}"
            )
        if command.number == 1 and dispatch.after != NO_PREDECESSOR:
            return "the request names a predecessor, but it is the first operation of its session"
        return ""

    def _take(self, command: Command, dispatch: Dispatch) -> None:
        client, seq, answered = command.client, command.number, command.answered
        token = self._machine.token(client)
        assert token is not None, "its session is open"
        after = NO_PREDECESSOR if answered >= seq - 1 else dispatch.after
        operation = Operation(client, seq, token, after, dispatch.body, answered, self._clock.now)
        self._pending.add(operation)
        self.advance(operation)
        if operation.stamps is None:  # otherwise `place` has already done this
            self._advance_successor(operation)

    def withdraw(self, requests: tuple[tuple[ClientId, RequestNumber], ...]) -> None:
        """Drop the withdrawn operations that have no log entry.

        Entries that are waiting for a slot stay. Without one of them, no later decision would take
        effect, and other shards may already have been told about it.
        """
        for client, seq in requests:
            operation = self._pending.get(client, seq)
            if operation is not None and not operation.is_in_log:
                _WITHDRAWN.hit()
                self._pending.remove(client, seq)
                self.refuse(operation, Refusal.WITHDRAWN)

    def respond(self, answer: object | None) -> None:
        """Send a client a response that is already known."""
        if answer is not None:
            self._outbox.answers.append(answer)

    def refuse(self, operation: Operation, why: Refusal) -> None:
        """Refuse an operation that has no log entry."""
        self._outbox.refused.append(Refused(operation.client, operation.seq, why))

    # ── Advancing operations ─────────────────────────────────────────────────────────────────

    def advance(self, operation: Operation) -> None:
        """Advance the operation as far as possible. Called whenever something has changed."""
        if not operation.is_open:
            return
        waits_in_log = True
        if operation.chain is None and operation.after == self._shards.own:
            waits_in_log = self._check_predecessor(operation)
        if operation.is_doomed:
            self.fail(operation)
        elif operation.chain is not None:
            if not self._pending.may_decide:
                _NOT_YET.hit()
            elif self._may_decide(operation):
                self._decide(operation)
        elif waits_in_log:
            self._wait(operation)

    def _check_predecessor(self, operation: Operation) -> bool:
        """Examine the predecessor on this shard. Return True if it is still pending, too."""
        client, seq = operation.client, RequestNumber(operation.seq - 1)
        before = self._pending.get(client, seq)
        standing = self._machine.standing(client, seq)
        if standing in _EXECUTED:
            operation.chain = ()
            return False
        if standing is _FAILED:
            operation.is_doomed = True
            return False
        if before is None:
            _PARKED.hit()
            return False
        if before.stamps is not None:
            _BEHIND.hit()
            operation.behind = before
            # Chains are only for other shards to ask about, and n of them hold n² / 2 stamps.
            operation.chain = before.stamps if self._shards.count > 1 else ()
        elif before.is_failing or before.is_doomed:
            operation.is_doomed = True
        return True

    def _may_decide(self, operation: Operation) -> bool:
        """Whether any announcement of this coordinated operation has been executed.

        Once it is decided, it can then be declared certain for its successor.

        This is a method only so that a mutant can override it.
        """
        return operation.is_announced or not operation.is_announcing

    def _wait(self, operation: Operation) -> None:
        """Ask about an uncertain predecessor, and replicate the operation in the meantime."""
        if self._coordination is Coordination.FAST and not (
            operation.is_announcing or operation.is_announced
        ):
            operation.is_announcing = True
            self._log.submit(Announce(operation.after, operation.body), operation)
        if operation.after != self._shards.own and operation.asked_at < 0:
            operation.asked_at = self._clock.now
            self._shards.ask(
                operation.after, Tag(operation.token, RequestNumber(operation.seq - 1))
            )

    def _decide(self, operation: Operation) -> None:
        """Give the operation the next position on this shard, unless it may be rejected there."""
        assert operation.chain is not None
        key = self._machine.key_of(operation.body)
        ahead_bytes = self._pending.ahead_bytes.get(key, 0)
        reason = self._rejection(operation, ahead_bytes)
        if not reason:
            self._place(operation, (*operation.chain, self._next_stamp(operation)), key)
        elif ahead_bytes:
            _HELD.hit()
            self._pending.held[operation] = None
        else:
            _REJECTED.hit()
            self._machine.explain(operation.client, operation.seq, reason)
            self.fail(operation)

    def _rejection(self, operation: Operation, ahead_bytes: int) -> str:
        """Return why the operation may be rejected, whichever of the earlier decisions survive.

        This is a method only so that a mutant can override it.
        """
        return self._machine.rejection(operation.body, ahead_bytes)

    def release_held(self) -> None:
        """Reconsider the operations that waited for earlier changes, after some were executed."""
        held, self._pending.held = self._pending.held, {}
        for operation in held:
            if self._pending.get(operation.client, operation.seq) is operation:
                self.advance(operation)

    def _next_stamp(self, operation: Operation) -> Stamp:
        """Return a stamp above all those of this shard, and above the predecessor's.

        This is a method only so that a mutant can override it.
        """
        assert operation.chain is not None
        before = operation.chain[-1] if operation.chain else 0
        return max(self._pending.clock, before) + 1

    def place(self, operation: Operation, stamps: tuple[Stamp, ...]) -> None:
        """Log the decision that puts the operation at the position of its last stamp."""
        self._place(operation, stamps, self._machine.key_of(operation.body))

    def _place(self, operation: Operation, stamps: tuple[Stamp, ...], key: str | None) -> None:
        pending = self._pending
        if key is not None:
            operation.key = key
            pending.ahead_bytes[key] = pending.ahead_bytes.get(key, 0) + len(operation.body)
        operation.stamps = stamps
        pending.clock = max(pending.clock, stamps[-1])
        operation.decision = pending.decisions = pending.decisions + 1
        body = None if operation.is_announced else operation.body
        self._log.submit(Place(pending.term, operation.decision, stamps, body), operation)
        self._notify_askers(operation.client, operation.seq)
        self._advance_successor(operation)

    def _advance_successor(self, operation: Operation) -> None:
        """Advance the operation's successor, if that is waiting on this shard."""
        after = self._pending.get(operation.client, RequestNumber(operation.seq + 1))
        if after is not None and after.chain is None and after.after == self._shards.own:
            self.advance(after)

    def fail(self, operation: Operation) -> None:
        """Log a failure. It is reported only once executed, so that no leader can forget it."""
        operation.is_doomed = True
        if not self._pending.may_decide or operation.recovered is not None or operation.unsettled:
            return
        _DOOMED.hit()
        operation.is_failing = True
        self._pending.decisions += 1
        self._log.submit(Fail(self._pending.term, self._pending.decisions), operation)

    def drop(self, operation: Operation) -> None:
        """Drop an operation that has no log entry. Its client may retry, here or elsewhere."""
        _GIVEN_UP.hit()
        self._pending.remove(operation.client, operation.seq)
        self.refuse(operation, Refusal.NO_PREDECESSOR)

    # ── What was executed ────────────────────────────────────────────────────────────────────

    def on_news(self, client: ClientId, seq: RequestNumber) -> None:
        """React to an executed entry about an operation. Any response has already been sent."""
        operation = self._pending.get(client, seq)
        standing = self._machine.standing(client, seq)
        if standing is Standing.ANNOUNCED:
            if operation is not None:
                operation.is_announced = True
                self.advance(operation)
        elif standing is Standing.FAILED:
            self._on_failed(client, seq)
        elif standing is not Standing.UNKNOWN:
            self._pending.remove(client, seq)
            self._notify_askers(client, seq)
            if operation is not None:
                self._on_executed(operation)

    def _on_executed(self, operation: Operation) -> None:
        """Advance the operation's successor, and report direct successors that are now certain."""
        operation.is_executed = True
        operation.behind = None
        self._advance_successor(operation)
        if not self._pending.askers:
            # Skip the loop, which takes n² steps for a slot with n operations of one session.
            return
        seq = operation.seq
        while (
            after := self._pending.get(operation.client, seq := RequestNumber(seq + 1))
        ) is not None:
            if after.behind is None:
                break
            self._on_certain(Tag(after.token, seq))

    def _on_failed(self, client: ClientId, seq: RequestNumber) -> None:
        """Remove a failed operation, and all later pending operations of its session."""
        for operation in self._pending.of_session(client):
            if operation.seq >= seq:
                self._pending.remove(client, operation.seq)
                if operation.seq != seq:
                    self.respond(self._machine.known_answer(client, operation.seq))
        self._notify_askers(client, seq)

    def _notify_askers(self, client: ClientId, seq: RequestNumber) -> None:
        if self._pending.askers and (token := self._machine.token(client)) is not None:
            self._on_certain(Tag(token, seq))
