"""The replicated state of one shard, for sessions that span several shards (mdl).

In addition to the usual session state, it records whether each unanswered operation is announced,
placed or failed, with its stamps. It also records which term's decisions take effect and how many
have, and which leaders of other shards are fenced off (docs/internals/mdl.md).

    announced ── Place ──▶ placed (executed, once)
        └─────── Fail ───▶ failed, like all later operations of its session

A decision takes effect only if it is the next decision of the current term. So when a new leader
finds a hole where an old leader had proposed something, all the old leader's decisions after the
hole are void, even though they are in the log. They cannot have been executed anywhere, because
slots are executed in order.
"""

from collections.abc import Callable
from typing import Final, assert_never

from gong.node.dispatch import (
    FAILED_EARLIER,
    NO_TERM,
    NOT_CONFIRMED,
    Announce,
    Announced,
    Begin,
    Fail,
    Fence,
    Place,
    Stamp,
    Standing,
    Term,
    Token,
    read_dispatch,
    read_entry,
)
from gong.node.marks import sometimes
from gong.node.state_machine.interface import KeyedStateMachine
from gong.node.state_machine.sessions import (
    PLACES_PER_SLOT,
    RESULT_BYTES_MAX,
    SESSIONS_A_PIECE,
    SESSIONS_MAX,
    Session,
    SessionedStateMachine,
    Told,
)
from gong.node.state_machine.snapshot import KeptAnnounced, KeptOrder, OrderPiece, State
from gong.node.types import OPEN_SESSION, ClientId, Command, Configuration, RequestNumber
from gong.node.wire.messages import Executed, Expired, Failed, Opened

_VOID: Final = sometimes("a decision of an old term, or behind a hole, is void")
_PLACED_TWICE: Final = sometimes("an operation that was placed is placed again")
_PLACED_LATE: Final = sometimes("an operation that was placed is announced or failed")
_FAILED_LATE: Final = sometimes("an operation that failed is announced or placed")
_OPENED_TWICE: Final = sometimes("a session is opened twice by the same token")
_NO_ROOM: Final = sometimes("no session can be evicted to make room")
_RESULTS_DROPPED: Final = sometimes("the results of a session are dropped to make room")
_SUFFIX_FAILS: Final = sometimes("announced operations fail with one before them")


class Order:
    """The ordering state of one session."""

    __slots__ = ("announced", "failed_from", "placed", "token")

    def __init__(self, token: Token) -> None:
        self.token: Final = token
        self.announced: dict[RequestNumber, Announce] = {}
        self.placed: dict[RequestNumber, tuple[Stamp, ...]] = {}
        """The stamps of the placed operations, kept until the client has their responses."""
        self.failed_from: RequestNumber | None = None

    @property
    def is_needed(self) -> bool:
        """Whether another shard may still need to ask about this session."""
        return bool(self.announced) or any(len(stamps) > 1 for stamps in self.placed.values())


class OrderedStateMachine(SessionedStateMachine):
    """Executes each session's operations exactly once, in the order in which they were issued."""

    def __init__(
        self,
        inner: KeyedStateMachine,
        *,
        sessions_max: int = SESSIONS_MAX,
        result_bytes_max: int = RESULT_BYTES_MAX,
    ) -> None:
        super().__init__(inner, sessions_max=sessions_max, result_bytes_max=result_bytes_max)
        self._keyed = inner
        self.term: Term = NO_TERM
        self.decisions = 0
        self.clock: Stamp = 0
        self._fences: dict[int, Term] = {}
        self._orders: dict[ClientId, Order] = {}
        self._names: dict[Token, ClientId] = {}
        self._news: list[tuple[ClientId, RequestNumber]] = []
        self._reasons: dict[tuple[ClientId, RequestNumber], str] = {}
        """The reasons for failures that this replica has decided. They are not replicated."""

    # ── What a core reads ────────────────────────────────────────────────────────────────────

    @property
    def has_room(self) -> bool:
        """Whether another session can be opened."""
        return len(self._sessions) < self._sessions_max or self._dispensable() is not None

    def fence(self, shard: int) -> Term:
        """Return the lowest term of `shard` whose messages are still accepted."""
        return self._fences.get(shard, NO_TERM)

    def session(self, token: Token) -> ClientId | None:
        """Return a session's name on this shard, or None if it is not open."""
        return self._names.get(token)

    def token(self, client: ClientId) -> Token | None:
        """Return the token by which all shards know a session."""
        order = self._orders.get(client)
        return None if order is None else order.token

    def standing(self, client: ClientId, seq: RequestNumber) -> Standing:
        """Return the state of one operation."""
        order = self._orders.get(client)
        if order is None:
            return Standing.NO_SESSION
        if seq <= self._sessions[client].answered:
            return Standing.ANSWERED
        if seq in order.placed:
            return Standing.PLACED
        if self._has_failed(order, seq):
            return Standing.FAILED
        return Standing.ANNOUNCED if seq in order.announced else Standing.UNKNOWN

    def stamp(self, client: ClientId, seq: RequestNumber) -> Stamp | None:
        """Return the stamp of an operation that was placed here and is not yet acknowledged."""
        order = self._orders.get(client)
        stamps = None if order is None else order.placed.get(seq)
        return stamps[-1] if stamps else None

    def stamps_upto(self, client: ClientId, seq: RequestNumber) -> tuple[Stamp, ...] | None:
        """Return the chain of `seq`, taken from that of a later operation placed on this shard."""
        order = self._orders.get(client)
        if order is not None:
            for later, stamps in order.placed.items():
                first = later - len(stamps) + 1
                if first <= seq < later:
                    return stamps[: seq - first + 1]
        return None

    def announced(self) -> list[Announced]:
        """Return the operations that are announced, but neither placed nor failed."""
        return [
            Announced(client, seq, order.token, entry.after, entry.body)
            for client, order in self._orders.items()
            for seq, entry in order.announced.items()
        ]

    def known_answer(self, client: ClientId, seq: RequestNumber) -> Told | None:
        """Return an operation's response, if the executed state already determines it."""
        match self.standing(client, seq):
            case Standing.UNKNOWN | Standing.ANNOUNCED:
                return None
            case Standing.PLACED:
                result = self._sessions[client].results.get(seq)
                if result is None:
                    return Expired(client, seq)
                return Executed(client, seq, result, self._orders[client].placed[seq][-1])
            case Standing.FAILED:
                return Failed(client, seq, FAILED_EARLIER)
            case Standing.NO_SESSION | Standing.ANSWERED:
                return Expired(client, seq)

    def refusal(self, client: ClientId, seq: RequestNumber, reason: str) -> Failed:
        """Return the response to a request that is not a valid operation."""
        return Failed(client, seq, reason)

    def key_of(self, body: bytes) -> str | None:
        """Return the key that an operation may change, or None if it changes nothing."""
        touched = self._keyed.touches(body)
        return touched[0] if touched is not None and touched[1] else None

    def rejection(self, body: bytes, ahead_bytes: int) -> str:
        """Return why the application may reject an operation; see `KeyedStateMachine`."""
        return self._keyed.rejection(body, ahead_bytes)

    def explain(self, client: ClientId, seq: RequestNumber, reason: str) -> None:
        """Set the reason that the client receives when the `Fail` of an operation is executed."""
        self._reasons[client, seq] = reason

    def operation_in(self, body: bytes) -> bytes:
        """Return the operation that a dispatch contains."""
        dispatch = read_dispatch(body)
        return body if dispatch is None else dispatch.body

    def take_news(self) -> list[tuple[ClientId, RequestNumber]]:
        """Return the operations that executed entries have concerned since the last call."""
        news, self._news = self._news, []
        return news

    # ── Digests ──────────────────────────────────────────────────────────────────────────────

    def _remembered(self, client: ClientId, session: Session) -> tuple[object, ...]:
        order = self._orders[client]
        known = order.token, order.failed_from, order.announced, order.placed
        return *super()._remembered(client, session), known

    def _remembered_beside(self) -> object:
        fences = sorted(self._fences.items())
        return super()._remembered_beside(), self.term, self.decisions, self.clock, fences

    # ── Snapshots ────────────────────────────────────────────────────────────────────────────

    def _capture_order(self) -> tuple[OrderPiece, ...]:
        kept = [
            KeptOrder(
                client,
                order.token,
                order.failed_from,
                tuple(KeptAnnounced(seq, e.after, e.body) for seq, e in order.announced.items()),
                tuple(order.placed.items()),
            )
            for client, order in self._orders.items()
        ]
        return tuple(
            OrderPiece(
                term=self.term,
                decisions=self.decisions,
                clock=self.clock,
                fences=tuple(sorted(self._fences.items())),
                sessions=tuple(kept[first : first + SESSIONS_A_PIECE]),
            )
            for first in range(0, max(1, len(kept)), SESSIONS_A_PIECE)
        )

    def restore(self, state: State) -> None:
        """Replace the current state with `state`, as if its slots had been executed here."""
        super().restore(state)
        self._orders = {}
        self._names = {}
        self._news = []
        self.term, self.decisions, self.clock, self._fences = NO_TERM, 0, 0, {}
        for piece in state.order:
            assert isinstance(piece, OrderPiece), piece
            self.term, self.decisions, self.clock = piece.term, piece.decisions, piece.clock
            self._fences = dict(piece.fences)
            for kept in piece.sessions:
                order = self._orders[kept.client] = Order(kept.token)
                order.failed_from = kept.failed_from
                order.announced = {k.seq: Announce(k.after, k.body) for k in kept.announced}
                order.placed = dict(kept.placed)
                self._names[kept.token] = kept.client

    # ── Commands ─────────────────────────────────────────────────────────────────────────────

    def execute_and_tell(
        self,
        slot: int,
        commands: tuple[Command, ...],
        tell: Callable[[Told], None],
        configuration: Configuration | None = None,
        name: int | None = None,
    ) -> None:
        """Execute the next slot. A command may produce any number of responses."""
        self._begin_slot(slot, commands, configuration)
        name = slot if name is None else name
        for place, command in enumerate(commands):
            if command.number == OPEN_SESSION:
                tell(self._open(ClientId(name * PLACES_PER_SLOT + place), command.client))
            else:
                self._execute_entry(command, tell)

    def _execute_entry(self, command: Command, tell: Callable[[Told], None]) -> None:
        match entry := read_entry(command.body):
            # The most frequent cases come first, and avoid field patterns, which are slow.
            case Place():
                if self._counts(entry.term, entry.decision):
                    self._place(command, entry, tell)
            case Announce():
                self._announce(command, entry, tell)
            case Begin(term):
                if term > self.term:
                    self.term, self.decisions = term, 0
                    self._reasons.clear()  # their decisions are void now
            case Fence(shard, term):
                self._fences[shard] = max(term, self.fence(shard))
            case Fail(term, decision):
                if self._counts(term, decision):
                    self._fail(command, tell)
            case None:
                tell(self.refusal(command.client, command.number, "not a valid mdl log entry"))
            case _:
                assert_never(entry)

    def _counts(self, term: Term, decision: int) -> bool:
        """Count a decision if it is the next one of the current term. All others are void."""
        if term != self.term or decision != self.decisions + 1:
            _VOID.hit()
            return False
        self.decisions = decision
        return True

    def _announce(self, command: Command, announce: Announce, tell: Callable[[Told], None]) -> None:
        order = self._order_of(command, tell)
        if order is None:
            return
        seq = command.number
        if self._is_done(order, seq, tell):
            return
        order.announced.setdefault(seq, announce)

    def _place(self, command: Command, place: Place, tell: Callable[[Told], None]) -> None:
        order = self._order_of(command, tell)
        client, seq = command.client, command.number
        if order is None or self._is_done(order, seq, tell):
            return
        announced = order.announced.pop(seq, None)
        body = place.body
        if body is None:
            if announced is None:
                # The client has acknowledged the response, or is not a valid client, so it is not
                # waiting.
                tell(Expired(client, seq))
                return
            body = announced.body
        result = self._inner.execute(body)
        stamps = order.placed[seq] = place.stamps or (self.clock + 1,)
        stamp = stamps[-1]
        self.clock = max(self.clock, stamp)
        self._keep(self._sessions[client], seq, result)
        tell(Executed(client, seq, result, stamp))

    def _is_done(self, order: Order, seq: RequestNumber, tell: Callable[[Told], None]) -> bool:
        """Whether the operation is already placed or failed. If so, repeat its response."""
        if seq in order.placed:
            _PLACED_TWICE.hit()
        elif self._has_failed(order, seq):
            _FAILED_LATE.hit()
        else:
            return False
        answer = self.known_answer(self._names[order.token], seq)
        assert answer is not None
        tell(answer)
        return True

    def _fail(self, command: Command, tell: Callable[[Told], None]) -> None:
        reason = self._reasons.pop(command.request, NOT_CONFIRMED)
        order = self._order_of(command, tell)
        if order is None:
            return
        seq, client = command.number, command.client
        if seq in order.placed:
            _PLACED_LATE.hit()
            return
        if not self._has_failed(order, seq):
            order.failed_from = seq
        later = [other for other in order.announced if other > seq]
        if later:
            _SUFFIX_FAILS.hit()
        order.announced.pop(seq, None)
        tell(Failed(client, seq, reason))
        for other in later:
            del order.announced[other]
            self._news.append((client, other))
            tell(Failed(client, other, NOT_CONFIRMED))

    def _has_failed(self, order: Order, seq: RequestNumber) -> bool:
        """Whether this operation or an earlier one of its session has failed."""
        return order.failed_from is not None and seq >= order.failed_from

    # ── Sessions ─────────────────────────────────────────────────────────────────────────────

    def _order_of(self, command: Command, tell: Callable[[Told], None]) -> Order | None:
        """Return the ordering state of the command's session, or respond `Expired` instead."""
        client, seq = command.client, command.number
        self._news.append((client, seq))
        session = self._sessions.pop(client, None)
        if session is None:
            tell(Expired(client, seq))
            return None
        self._sessions[client] = session  # now the most recently used
        self._used[client] = None
        order = self._orders[client]
        if command.answered > session.answered:
            self._forget_answered(session, command.answered)
            for kept in (order.placed, order.announced):
                for answered in list(filter(session.answered.__ge__, kept)):
                    del kept[answered]
        if seq <= session.answered:
            tell(Expired(client, seq))
            return None
        return order

    def _open(self, name: ClientId, nonce: ClientId) -> Opened | Expired:
        """Open a session. Repeating the request with the same token returns the same name."""
        known = self._names.get(nonce)
        if known is not None:
            _OPENED_TWICE.hit()
            return Opened(nonce, known)
        while len(self._sessions) >= self._sessions_max:
            dispensable = self._dispensable()
            if dispensable is None:
                _NO_ROOM.hit()
                return Expired(nonce, OPEN_SESSION)
            self._forget(dispensable)
        self._begin_session(name)
        self._orders[name] = Order(nonce)
        self._names[nonce] = name
        return Opened(nonce, name)

    def _dispensable(self) -> ClientId | None:
        """Choose the session to evict next. It is never one with announced operations."""
        for client in self._sessions:
            if not self._orders[client].is_needed:
                return client
        for client in self._sessions:
            if not self._orders[client].announced:
                return client
        return None

    def _forget(self, name: ClientId) -> None:
        super()._forget(name)
        del self._names[self._orders.pop(name).token]

    def _relieve(self, name: ClientId) -> None:
        """Drop a session's results, but keep its ordering state, which other shards may need."""
        _RESULTS_DROPPED.hit()
        session = self._sessions[name]
        self._result_bytes -= session.result_bytes
        session.result_bytes = 0
        session.results.clear()
        self._used[name] = None
