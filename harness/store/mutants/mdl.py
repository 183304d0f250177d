"""Injected bugs for mdl, which coordinate, order, recover or fail operations incorrectly.

D numbers are implementation bugs, and F numbers are gaps in the published protocol.
"""

from collections.abc import Callable

from msgspec import structs

from gong.node.core.mdl import Mdl
from gong.node.core.mdl.coordinator import Coordinator
from gong.node.core.mdl.leader import Parts
from gong.node.core.mdl.messages import Chain, Coordinated, Tag
from gong.node.core.mdl.orderer import Orderer
from gong.node.core.mdl.pending_operations import Operation
from gong.node.core.mdl.queries import Queries
from gong.node.core.mdl.recoverer import Recoverer
from gong.node.core.mdl.shards import Shards
from gong.node.dispatch import NO_PREDECESSOR, Announced, Dispatch, Stamp, Standing, Term
from gong.node.state_machine.ordering import Order, OrderedStateMachine
from gong.node.state_machine.sessions import Told
from gong.node.types import ClientId, Command, RequestNumber

# Normal operation.


class _DecidesAtOnce(Orderer):
    def _may_decide(self, operation: Operation) -> bool:
        return True


class _VouchesAtOnce(Coordinator):
    def _is_remembered(self, operation: Operation) -> bool:
        return operation.is_announced or operation.is_announcing


class VouchBeforeReplicated(Mdl):
    """An operation is decided and confirmed before its announcement is chosen (D1)."""

    shard_parts = Parts(orderer=_DecidesAtOnce, coordinator=_VouchesAtOnce)


class _VouchesForAll(Coordinator):
    def _is_remembered(self, operation: Operation) -> bool:
        return True


class VouchForFirst(Mdl):
    """An unannounced operation is confirmed before it is chosen, so it can still be lost (F6)."""

    shard_parts = Parts(coordinator=_VouchesForAll)


class _VouchesForAnnounced(Coordinator):
    def _is_remembered(self, operation: Operation) -> bool:
        return operation.is_announced


class VouchRightBehind(Mdl):
    """An operation is confirmed although it directly follows one that may be lost (F15)."""

    shard_parts = Parts(coordinator=_VouchesForAnnounced)


class _PlacesAnything(Orderer):
    def _rejection(self, operation: Operation, ahead_bytes: int) -> str:
        return ""


class PlaceRejected(Mdl):
    """An operation is placed although the application will reject it (R1)."""

    shard_parts = Parts(orderer=_PlacesAnything)


class _Forgetful(Orderer):
    def _take(self, command: Command, dispatch: Dispatch) -> None:
        if dispatch.after != self._shards.own:
            dispatch = structs.replace(dispatch, after=NO_PREDECESSOR)
        super()._take(command, dispatch)


class ForgetPredecessor(Mdl):
    """An operation does not wait for a predecessor on another shard (D2)."""

    shard_parts = Parts(orderer=_Forgetful)


class _TakesAnyCopy(Coordinator):
    def _waiting_for(self, shard: int, tag: Tag) -> Operation | None:
        client = self._machine.session(tag.token)
        for operation in [] if client is None else self._pending.of_session(client):
            if operation.after == shard and operation.chain is None and operation.is_open:
                return operation
        return None


class AnyCopyCoordinates(Mdl):
    """The confirmation of one operation releases any waiting operation of its session (D8)."""

    shard_parts = Parts(coordinator=_TakesAnyCopy)


class AskOnce(Mdl):
    """An unanswered request to another shard is never retried and never times out (F10)."""

    def _retransmit(self) -> None:
        """Do nothing."""


class _Hasty(Queries):
    def _is_safe_to_read(self) -> bool:
        return True


class QueryAtOnce(Mdl):
    """A query does not wait for the operations that other shards were told about (F16)."""

    shard_parts = Parts(queries=_Hasty)


# Leader changes.


class _NewStamps(Recoverer):
    def _old_stamps(self, stamps: tuple[Stamp, ...]) -> tuple[Stamp, ...]:
        self._pending.clock += 1
        return (*stamps[:-1], self._pending.clock)


class RecoverWithNewStamps(Mdl):
    """Recovered operations are ordered last, in the order in which they are found (D4)."""

    shard_parts = Parts(recoverer=_NewStamps)


class _EqualStamps(Orderer):
    def _next_stamp(self, operation: Operation) -> Stamp:
        return max(1, self._pending.clock)


class StampsStandStill(Mdl):
    """Operations that are decided one after the other may have the same stamp (D9)."""

    shard_parts = Parts(orderer=_EqualStamps)


class _FindsNothing(Recoverer):
    def _found_announced(self) -> list[Announced]:
        return []


class ForgetAnnounced(Mdl):
    """A new leader recovers only the ordered operations, and forgets the announced ones (D5)."""

    shard_parts = Parts(recoverer=_FindsNothing)


class _Gullible(Shards):
    def is_believed(self, shard: int, term: Term) -> bool:
        return True


class BelieveOldLeaders(Mdl):
    """Confirmations from a deposed leader are still accepted (F2)."""

    shard_parts = Parts(shards=_Gullible)


class _SilentUntilRecovered(Recoverer):
    def _is_left_open(self, tag: Tag) -> bool:
        return not self._pending.may_decide


class AnswerWhenRecovered(Mdl):
    """A new leader responds to other new leaders only after its own recovery (F3)."""

    shard_parts = Parts(recoverer=_SilentUntilRecovered)


# Failed operations.


class _TellsAtOnce(Orderer):
    def fail(self, operation: Operation) -> None:
        super().fail(operation)
        self.respond(self._machine.refusal(operation.client, operation.seq, "at once"))
        tag = Tag(operation.token, operation.seq)
        for asker in self._pending.askers.pop(tag, ()):
            self._shards.deny(asker, tag)


class FailAtOnce(Mdl):
    """The client and the successor learn of a failure before it is chosen (F4)."""

    shard_parts = Parts(orderer=_TellsAtOnce)


class _TakesFailuresForDone(Coordinator):
    def on_coordinated(self, message: Coordinated) -> None:
        passed = tuple(Chain(tag.token, tag.seq, ()) for tag in message.failed)
        certain = (*message.certain, *passed)
        super().on_coordinated(structs.replace(message, certain=certain, failed=()))


class PassFailures(Mdl):
    """When an operation fails, its successor on another shard proceeds anyway (D6)."""

    shard_parts = Parts(coordinator=_TakesFailuresForDone)


# The log.


class DecideAcrossHoles(OrderedStateMachine):
    """A decision counts although an earlier one was lost (F1)."""

    def _counts(self, term: Term, decision: int) -> bool:
        if term == self.term:
            self.decisions = max(self.decisions, decision)
        return term == self.term


class DeposedDecide(OrderedStateMachine):
    """A leader's decisions count even if they follow the next leader's first entry (F14)."""

    def _counts(self, term: Term, decision: int) -> bool:
        if term == self.term:
            return super()._counts(term, decision)
        return term < self.term


class PlaceTwice(OrderedStateMachine):
    """Neither the leader nor the state machine checks whether an operation is placed (F8)."""

    def known_answer(self, client: ClientId, seq: RequestNumber) -> Told | None:
        """Pretend not to know the result of a placed operation."""
        if self.standing(client, seq) is Standing.PLACED:
            return None
        return super().known_answer(client, seq)

    def _is_done(self, order: Order, seq: RequestNumber, tell: Callable[[Told], None]) -> bool:
        return seq not in order.placed and super()._is_done(order, seq, tell)
