"""From the arrival of an operation to its place in the log: what the leader of a shard decides.

    comes ──▶ its predecessor?  none, or answered ─────────────────────▶ decided at once
                                decided here ──────────────────────────▶ decided right behind it
                                waits here, or is of another shard ──▶ announced ──▶ coordinated ──▶ decided
                                of this shard, and unknown ──▶ parked until it comes

A decision is an entry in the log, and counts when it is executed. Its number says that all decisions
before it were executed as well, or it does not count: so within one term, an operation is never
executed without what its leader decided before (docs/internals/mdl.md, F1).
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

_NO_DISPATCH = sometimes("a request is no dispatch")
_ASKED_AGAIN = sometimes("a dispatch comes again while its leader has it in hand")
_FROM_STATE = sometimes("a dispatch is answered from the state")
_TOO_MANY = sometimes("a leader refuses a dispatch because it has too many in hand")
_PARKED = sometimes("an operation waits for one of its own shard that has not come")
_BEHIND = sometimes("an operation is decided right behind its predecessor")
_NOT_YET = sometimes("an operation is coordinated before its leader may decide")
_DOOMED = sometimes("an operation fails because the one before it did, or did not come")
_WITHDRAWN = sometimes("an operation of which nothing is in the log is withdrawn")
_GIVEN_UP = sometimes("an operation of which nothing is in the log is given up")

_EXECUTED: Final = Standing.PLACED, Standing.ANSWERED
_FAILED: Final = Standing.FAILED


class Orderer:
    """Has the operations of one leader in hand, from when they come until they are over."""

    def __init__(self, context: Context, on_certain: Callable[[Tag], None]) -> None:
        """`on_certain` is called when something was decided or executed that others may wait for."""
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
        """A client sends one."""
        client, seq = command.client, command.number
        dispatch = read_dispatch(command.body)
        problem = self._problem(command, dispatch)
        if dispatch is None or problem:
            _NO_DISPATCH.hit()
            self.tell(self._machine.refusal(client, seq, problem))
            return
        known = self._machine.known_answer(client, seq)
        if known is not None:
            _FROM_STATE.hit()
            self.tell(known)
        elif (operation := self._pending.get(client, seq)) is not None:
            _ASKED_AGAIN.hit()  # the answer will come
            if operation.waits and command.answered >= seq - 1:
                operation.chain = ()
                self.consider(operation)
        elif not self._has_room(command, dispatch):
            _TOO_MANY.hit()
            self._outbox.refuse(command, Refusal.OVERLOADED)
        else:
            self._take(command, dispatch)

    def _has_room(self, command: Command, dispatch: Dispatch) -> bool:
        """Whether one more operation may be taken in hand.

        Those that wait must not keep out whom they wait for. So there is as much room again for those
        that wait for nothing, and the first of a session without an answer is one, wherever it goes.
        """
        most = self._limits.operations_max
        if self._pending.count < most:
            return True
        waits = dispatch.after != NO_PREDECESSOR and command.answered < command.number - 1
        return not waits and self._pending.count < 2 * most

    def _problem(self, command: Command, dispatch: Dispatch | None) -> str:
        """Why this can be no operation of a session; empty when it can."""
        if dispatch is None:
            return "expected a dispatch: the body of a request to a shard names the one before it"
        if dispatch.after >= self._shards.count:
            return f"names shard {dispatch.after} of {self._shards.count}"
        if command.number == 1 and dispatch.after != NO_PREDECESSOR:
            return "names a shard of the operation before the first"
        return ""

    def _take(self, command: Command, dispatch: Dispatch) -> None:
        client, seq, answered = command.client, command.number, command.answered
        token = self._machine.token(client)
        assert token is not None, "its session is open"
        after = NO_PREDECESSOR if answered >= seq - 1 else dispatch.after
        operation = Operation(client, seq, token, after, dispatch.body, answered, self._clock.now)
        self._pending.add(operation)
        self.consider(operation)
        if operation.stamps is None:  # else `place` has done so
            self._consider_next(operation)

    def withdraw(self, requests: tuple[tuple[ClientId, RequestNumber], ...]) -> None:
        """Drop those of which nothing is in the log.

        Entries that wait for a slot stay: without one of them none behind it would count, and others
        may have been told of it.
        """
        for client, seq in requests:
            operation = self._pending.get(client, seq)
            if operation is not None and not operation.is_in_log:
                _WITHDRAWN.hit()
                self._pending.remove(client, seq)
                self.turn_away(operation, Refusal.WITHDRAWN)

    def tell(self, answer: object | None) -> None:
        """Tell a client what is known already."""
        if answer is not None:
            self._outbox.answers.append(answer)

    def turn_away(self, operation: Operation, why: Refusal) -> None:
        """Nothing of it is in the log."""
        self._outbox.refused.append(Refused(operation.client, operation.seq, why))

    # ── What becomes of them ─────────────────────────────────────────────────────────────────

    def consider(self, operation: Operation) -> None:
        """Do what can be done about it now. Called whenever something has changed."""
        if not operation.is_open:
            return
        waits_in_log = True
        if operation.chain is None and operation.after == self._shards.own:
            waits_in_log = self._look_before(operation)
        if operation.is_doomed:
            self.fail(operation)
        elif operation.chain is not None:
            if not self._pending.may_decide:
                _NOT_YET.hit()
            elif self._may_decide(operation):
                self._decide(operation)
        elif waits_in_log:
            self._wait(operation)

    def _look_before(self, operation: Operation) -> bool:
        """What about a predecessor on this shard? True when it waits as well."""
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
            # Chains are kept for other shards to ask for; n of them hold n² / 2 stamps.
            operation.chain = before.stamps if self._shards.count > 1 else ()
        elif before.is_failing or before.is_doomed:
            operation.is_doomed = True
        return True

    def _may_decide(self, operation: Operation) -> bool:
        """Coordinated, and announced if it was to be: its successor can be answered for then.

        A method only so that a planted bug can override it.
        """
        return operation.is_announced or not operation.is_announcing

    def _wait(self, operation: Operation) -> None:
        """Its predecessor is not certain: let it be replicated meanwhile, and ask."""
        if self._coordination is Coordination.FAST and not (
            operation.is_announcing or operation.is_announced
        ):
            operation.is_announcing = True
            self._log.enter(Announce(operation.after, operation.body), operation)
        if operation.after != self._shards.own and operation.asked_at < 0:
            operation.asked_at = self._clock.now
            self._shards.ask(
                operation.after, Tag(operation.token, RequestNumber(operation.seq - 1))
            )

    def _decide(self, operation: Operation) -> None:
        """Give it the next place of this shard."""
        assert operation.chain is not None
        self.place(operation, (*operation.chain, self._next_stamp(operation)))

    def _next_stamp(self, operation: Operation) -> Stamp:
        """Above all that this shard gave, and above that of its predecessor.

        A method only so that a planted bug can override it.
        """
        assert operation.chain is not None
        before = operation.chain[-1] if operation.chain else 0
        return max(self._pending.clock, before) + 1

    def place(self, operation: Operation, stamps: tuple[Stamp, ...]) -> None:
        """Give it the place that `stamps` end with: a decision."""
        pending = self._pending
        operation.stamps = stamps
        pending.clock = max(pending.clock, stamps[-1])
        operation.decision = pending.decisions = pending.decisions + 1
        body = None if operation.is_announced else operation.body
        self._log.enter(Place(pending.term, operation.decision, stamps, body), operation)
        self._tell_askers(operation.client, operation.seq)
        self._consider_next(operation)

    def _consider_next(self, operation: Operation) -> None:
        """Its successor may be of this shard, too."""
        after = self._pending.get(operation.client, RequestNumber(operation.seq + 1))
        if after is not None and after.chain is None and after.after == self._shards.own:
            self.consider(after)

    def fail(self, operation: Operation) -> None:
        """Through the log: a client or another shard hears of it when no leader can forget it."""
        operation.is_doomed = True
        if not self._pending.may_decide or operation.recovered is not None or operation.unsettled:
            return
        _DOOMED.hit()
        operation.is_failing = True
        self._pending.decisions += 1
        self._log.enter(Fail(self._pending.term, self._pending.decisions), operation)

    def give_up(self, operation: Operation) -> None:
        """Nothing of it is in the log, so its client may try again, here or elsewhere."""
        _GIVEN_UP.hit()
        self._pending.remove(operation.client, operation.seq)
        self.turn_away(operation, Refusal.NO_PREDECESSOR)

    # ── What was executed ────────────────────────────────────────────────────────────────────

    def on_news(self, client: ClientId, seq: RequestNumber) -> None:
        """Something was executed about an operation; its client has been told if it is over."""
        operation = self._pending.get(client, seq)
        standing = self._machine.standing(client, seq)
        if standing is Standing.ANNOUNCED:
            if operation is not None:
                operation.is_announced = True
                self.consider(operation)
        elif standing is Standing.FAILED:
            self._on_failed(client, seq)
        elif standing is not Standing.UNKNOWN:
            self._pending.remove(client, seq)
            self._tell_askers(client, seq)
            if operation is not None:
                self._on_executed(operation)

    def _on_executed(self, operation: Operation) -> None:
        """Those right behind it may be certain now, and there may be one that has waited for it."""
        operation.is_executed = True
        operation.behind = None
        self._consider_next(operation)
        if not self._pending.askers:
            return  # for a slot with n of one session, what follows takes n² steps
        seq = operation.seq
        while (
            after := self._pending.get(operation.client, seq := RequestNumber(seq + 1))
        ) is not None:
            if after.behind is None:
                break
            self._on_certain(Tag(after.token, seq))

    def _on_failed(self, client: ClientId, seq: RequestNumber) -> None:
        """And with it all later ones that are here."""
        for operation in self._pending.of_session(client):
            if operation.seq >= seq:
                self._pending.remove(client, operation.seq)
                if operation.seq != seq:
                    self.tell(self._machine.known_answer(client, operation.seq))
        self._tell_askers(client, seq)

    def _tell_askers(self, client: ClientId, seq: RequestNumber) -> None:
        if self._pending.askers and (token := self._machine.token(client)) is not None:
            self._on_certain(Tag(token, seq))
