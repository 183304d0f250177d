"""Recovery: a new leader finds the positions that earlier leaders reported to other shards.

An operation that is announced in the executed state, but neither placed nor failed, may have been
decided by an earlier leader whose decision was lost. If that leader declared it certain, its
successor may have been executed and observed on another shard, so its position must not change.
Otherwise no client can have observed it, and it may be decided again.

    new leader of shard 0                        leader of every other shard
      │ ── StampsRequest(my term, 4, 8) ────────▶ │  logs a fence against earlier leaders of 0,
      │                                           │  and when that is executed, responds:
      │ ◀── StampsReply(found: 4, its stamps) ─── │    it holds operation 5, with the stamps of 4
      │ ◀── StampsReply(unknown: 8) ───────────── │    it knows nothing about 8, and will ignore
      │                                           │    late messages from earlier leaders

If any shard knows an operation's stamps, the operation keeps them. All such operations are placed
in stamp order before anything else is decided. If no shard knows the stamps, the leader asks about
the operation's predecessor again.

Two shards may recover at the same time, so a leader waits no longer than necessary (F3). It
postpones a response only while a *later* operation of the same session is unsettled on its own
shard, which is never the case for the session's latest operation.

This follows the timestamp chains of MDL's recovery procedure. The log makes the rest of that
procedure unnecessary.

Say that an operation is *decided* at the moment when a leader gives it its final position. For an
operation that recovery found, this is when the original leader placed it. For any other operation,
it is when the leader issued the `Place` that was executed.

Claim: each shard executes operations in the order in which they were decided, and every operation
is decided after its predecessor.

A total order exists unless execution order, issue order and real time form a cycle. All three lead
forwards in decision time. For the first two, that is the claim. For real time, an operation is
decided after it is issued and before it completes.

Only a lost decision can violate the claim. A leader numbers its decisions, and each takes effect
only directly after the previous one, so the surviving decisions are a prefix. The operation of a
lost decision falls into one of three cases:

1. It was not announced. No shard was told that it is certain, so nothing depends on it, and its
   client resends it.
2. Recovery found its stamp. Such operations are placed first, in stamp order. Within a shard, that
   is the order of decision, because a new leader's stamps start above all that it has executed or
   found.
3. No shard knows its stamp. Its successors have not been decided, so it can be decided again.

The last two cases require that an unknown stamp stays unknown. Let b#2 and b#3 be successive
operations of a session. Shard B tells shard A that b#2 is unknown only after it has fenced A's
earlier leaders. A deposed leader of B may still trust one of them, decide b#3, and declare it
certain to shard C. But b#3 was then announced before B's current leader began, so it is among the
operations that this leader recovers. That leader postpones its response about b#2 until it has
resolved b#3, which makes C fence the deposed leader.

There is no deadlock. An operation waits only for its predecessor. A request for stamps waits only
for later operations of the same session (rule F3). So there is always an operation that needs
nothing but a shard with a leader.
"""

from typing import Final

from gong.node.core.mdl.context import Context
from gong.node.core.mdl.messages import Chain, StampsReply, StampsRequest, Tag, TermBegan
from gong.node.core.mdl.orderer import Orderer
from gong.node.core.mdl.pending_operations import Operation, PendingOperations, PendingStampsRequest
from gong.node.dispatch import Announced, Fence, Stamp, Term
from gong.node.marks import reachable, sometimes
from gong.node.types import ClientId, ReplicaId, RequestNumber

_BEGINS: Final = reachable("a leader of a shard begins")
_TAKES_OVER: Final = sometimes("a new leader finds announced operations")
_FOUND: Final = sometimes("a new leader is told the stamps of an operation")
_UNKNOWN: Final = sometimes("a new leader is told by all shards that they know no stamps")
_UNSETTLED_HERE: Final = sometimes("a request for stamps waits for this shard's own recovery")
_OLD_QUESTION: Final = sometimes("a request for stamps comes from a deposed leader")
_OLD_ANSWER: Final = sometimes("stamps reach a leader that is not waiting for them")
_NOT_BELIEVED: Final = sometimes("a leader that is fenced off reports stamps")
_ASKS_STAMPS: Final = sometimes("a new leader asks other shards for stamps")
_IN_ORDER: Final = sometimes("a new leader places several operations in the order of their stamps")
_TOO_MANY: Final = sometimes("a request for stamps is dropped because too many are waiting")


class Recoverer:
    """Performs a new leader's recovery, and answers the recovering leaders of other shards."""

    def __init__(self, context: Context, orderer: Orderer) -> None:
        self._pending: Final = context.pending
        self._log: Final = context.log
        self._machine: Final = context.machine
        self._shards: Final = context.shards
        self._clock: Final = context.clock
        self._limits: Final = context.limits
        self._orderer: Final = orderer

    def begin(self) -> None:
        """Start recovery. `Begin` has been executed, and so has everything chosen before it."""
        _BEGINS.hit()
        self._pending.has_begun = True
        self._pending.clock = self._machine.clock
        for shard in self._shards.others:
            self._shards.send_to_shard(shard, TermBegan(self._shards.own, self._pending.term))
        for announced in self._found_announced():
            operation = self._add_pending(announced)
            operation.unsettled = dict.fromkeys(self._shards.others)
        self._open_if_settled()
        self.request_stamps()
        for operation in list(self._pending):
            self._orderer.advance(operation)

    def _found_announced(self) -> list[Announced]:
        """Return the operations that this shard has announced, but neither placed nor failed.

        This is a method only so that a mutant can override it.
        """
        return self._machine.announced()

    def _add_pending(self, announced: Announced) -> Operation:
        _TAKES_OVER.hit()
        operation = Operation(
            client=announced.client,
            seq=announced.seq,
            token=announced.token,
            after=announced.after,
            body=announced.body,
            answered=RequestNumber(0),
            now=self._clock.now,
        )
        operation.is_announced = True
        self._pending.add(operation)
        return operation

    # ── Asking ───────────────────────────────────────────────────────────────────────────────

    def request_stamps(self) -> None:
        """Ask each other shard about the operations for which it has not responded yet."""
        if self._pending.may_decide:
            return
        open_tags: dict[int, list[Tag]] = {}
        for operation in self._pending:
            for shard in operation.unsettled:
                open_tags.setdefault(shard, []).append(Tag(operation.token, operation.seq))
        if open_tags:
            _ASKS_STAMPS.hit()
        for shard, tags in open_tags.items():
            for part in self._shards.parts(tags):
                request = StampsRequest(self._shards.own, self._pending.term, tuple(part))
                self._shards.send_to_shard(shard, request)

    def on_stamps_reply(self, message: StampsReply) -> None:
        """Process another shard's report of the stamps that it knows and does not know."""
        if self._pending.term != message.asked or self._pending.may_decide:
            _OLD_ANSWER.hit()
            return
        if not self._shards.is_believed(message.shard, message.term):
            _NOT_BELIEVED.hit()
            return
        self._shards.note_leader(message.shard, message.term)
        for chain in message.found:
            self._recover(chain)
        for tag in message.unknown:
            operation = self._unsettled(tag.token, tag.seq)
            if operation is not None:
                operation.unsettled.pop(message.shard, None)
                if not operation.unsettled:
                    _UNKNOWN.hit()
        self._reconsider_stamps_requests()
        self._open_if_settled()

    def _recover(self, chain: Chain) -> None:
        """Restore the stamps of the announced operations that appear in `chain`."""
        for kept in range(len(chain.stamps), 0, -1):
            seq = RequestNumber(chain.seq - len(chain.stamps) + kept)
            operation = self._find_pending(chain.token, seq)
            if operation is not None and operation.is_announced and operation.recovered is None:
                _FOUND.hit()
                operation.recovered = self._old_stamps(chain.stamps[:kept])
                operation.unsettled.clear()

    def _old_stamps(self, stamps: tuple[Stamp, ...]) -> tuple[Stamp, ...]:
        """Return the recovered stamps unchanged, because other shards rely on them.

        This is a method only so that a mutant can override it.
        """
        return stamps

    def _find_pending(self, token: int, seq: int) -> Operation | None:
        client = self._machine.session(token)
        return None if client is None else self._pending.get(client, RequestNumber(seq))

    def _unsettled(self, token: int, seq: int) -> Operation | None:
        operation = self._find_pending(token, seq)
        return operation if operation is not None and operation.unsettled else None

    def _open_if_settled(self) -> None:
        """Once all shards have responded, restore the recovered positions and start deciding."""
        if self._pending.may_decide or any(operation.unsettled for operation in self._pending):
            return
        recovered = [each for each in self._pending if each.recovered is not None]
        recovered.sort(key=_old_stamp)
        if len(recovered) > 1:
            _IN_ORDER.hit()
        for operation in recovered:
            assert operation.recovered is not None
            operation.chain = operation.recovered[:-1]
            self._orderer.place(operation, operation.recovered)
        self._pending.recovered_upto = self._pending.vouched_upto = self._pending.decisions
        self._pending.may_decide = True
        self._pending.decides_since = self._clock.now
        self._reconsider_stamps_requests()
        for operation in list(self._pending):
            self._orderer.advance(operation)

    # ── Answering other shards ───────────────────────────────────────────────────────────────

    def on_stamps_request(self, sender: ReplicaId, message: StampsRequest) -> None:
        """Process a request for stamps, unless a later leader of that shard has already asked."""
        stamps_request = self._pending.stamps_requests.get(message.shard)
        if message.term < self._machine.fence(message.shard) or (
            stamps_request is not None and message.term < stamps_request.term
        ):
            _OLD_QUESTION.hit()
            return
        self._shards.note_leader(message.shard, message.term)
        if stamps_request is None or stamps_request.term < message.term:
            stamps_request = self._pending.stamps_requests[message.shard] = PendingStampsRequest(
                sender, message.term
            )
        for tag in message.tags:
            if len(stamps_request.tags) < self._limits.operations_max:
                stamps_request.tags[tag] = None
            else:
                _TOO_MANY.hit()  # the sender will repeat the request
        self._answer_stamps_request(message.shard, stamps_request)

    def _reconsider_stamps_requests(self) -> None:
        for shard, stamps_request in list(self._pending.stamps_requests.items()):
            self._answer_stamps_request(shard, stamps_request)

    def on_fence(self, shard: int) -> None:
        """Resume the request for stamps that was waiting for this fence to be executed."""
        stamps_request = self._pending.stamps_requests.get(shard)
        if stamps_request is not None:
            self._answer_stamps_request(shard, stamps_request)

    def _answer_stamps_request(self, shard: int, stamps_request: PendingStampsRequest) -> None:
        """Respond for as many operations as possible, once earlier leaders are fenced off."""
        if not self._has_fence(shard, stamps_request.term):
            return
        found: list[Chain] = []
        unknown: list[Tag] = []
        for tag in list(stamps_request.tags):
            if self._is_left_open(tag):
                _UNSETTLED_HERE.hit()
                continue
            del stamps_request.tags[tag]
            stamps = self._stamps_of(tag)
            if stamps is None:
                unknown.append(tag)
            else:
                found.append(Chain(*tag, stamps))
        if not stamps_request.tags:
            del self._pending.stamps_requests[shard]
        for chains in self._shards.parts(found):
            self._send_stamps_reply(stamps_request, tuple(chains), ())
        for tags in self._shards.parts(unknown):
            self._send_stamps_reply(stamps_request, (), tuple(tags))

    def _send_stamps_reply(
        self,
        stamps_request: PendingStampsRequest,
        found: tuple[Chain, ...],
        unknown: tuple[Tag, ...],
    ) -> None:
        answer = StampsReply(
            self._shards.own, self._pending.term, stamps_request.term, found, unknown
        )
        self._shards.send([stamps_request.replica], answer)

    def _has_fence(self, shard: int, term: Term) -> bool:
        """Whether the leaders of `shard` before `term` are fenced off. If not, log a fence."""
        if self._machine.fence(shard) >= term:
            return True
        if self._pending.fencing.get(shard, (0, 0)) < term:
            self._pending.fencing[shard] = term
            self._log.submit(Fence(shard, term))
        return False

    def _is_left_open(self, tag: Tag) -> bool:
        """Whether this shard's own recovery may still find a chain with the stamps of `tag`."""
        client = self._machine.session(tag.token)
        return client is not None and any(
            operation.unsettled and operation.seq > tag.seq
            for operation in self._pending.of_session(client)
        )

    def _stamps_of(self, tag: Tag) -> tuple[Stamp, ...] | None:
        """Return the stamps that this shard knows for another shard's operation."""
        client = self._machine.session(tag.token)
        if client is None:
            return None
        placed = self._machine.stamps_upto(client, tag.seq)
        return placed if placed is not None else _pending_stamps(self._pending, client, tag.seq)


def _pending_stamps(
    pending: PendingOperations, client: ClientId, seq: RequestNumber
) -> tuple[Stamp, ...] | None:
    """Find an operation's stamps in the chain of a pending later operation of its session."""
    for operation in pending.of_session(client):
        chain = operation.chain if operation.recovered is None else operation.recovered[:-1]
        if chain is not None:
            first = operation.seq - len(chain)
            if first <= seq < operation.seq:
                return chain[: seq - first + 1]
    return None


def _old_stamp(operation: Operation) -> Stamp:
    assert operation.recovered is not None
    return operation.recovered[-1]
