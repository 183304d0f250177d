"""Sessions: part of the replicated state, so that a retry executes once whoever leads.

A client opens a session with request 0, through the log like everything else; the state machine
names the session after the place of that command in the log, so no name is ever given twice. Each
later request carries its number in the session. A number seen before is answered with the result
kept from the first time; a session that is not there is answered `Expired`, and its request is not
executed: that is what makes it safe to forget the sessions that were silent longest.

A client tells with each request up to which number it has its answers (`answered`), so a session
keeps only results that may still be asked for, and a client may have many requests in flight.

After Ongaro, "Consensus: bridging theory and practice" (2014), section 6.3.
"""

from collections.abc import Callable, Iterator
from itertools import repeat
from typing import Any, ClassVar, Final, cast

from gong.node.marks import sometimes
from gong.node.state_machine.digest import DIGESTS, digest_of
from gong.node.state_machine.interface import StateMachine
from gong.node.state_machine.snapshot import (
    ApplicationPiece,
    Capture,
    ExecutedPiece,
    KeptSession,
    MembersPiece,
    OfOrder,
    OrderPiece,
    Piece,
    Reader,
    SessionsPiece,
    State,
    write,
)
from gong.node.types import OPEN_SESSION, ClientId, Command, Configuration, Query, RequestNumber
from gong.node.wire.messages import Executed, Expired, Failed, Opened

_ASKED_TWICE = sometimes("a request asked twice is answered from its session")
_NO_SESSION = sometimes("a request of a session that is gone")
_DELAYED_COPY = sometimes("a delayed copy of a request whose answer has arrived")
_FORGOTTEN = sometimes("a session is forgotten to make room")

SESSIONS_MAX: Final = 10_000
"""Replicas must agree on it: forgetting is part of the replicated state. Far more than the
connections one replica serves."""

RESULT_BYTES_MAX: Final = 64 * 1024 * 1024
"""Replicas must agree on this, too. Of all results that may still be asked for; beyond it the
session that keeps most is forgotten, since a client that takes its answers keeps next to none."""

SESSIONS_A_PIECE: Final = 500

PLACES_PER_SLOT: Final = 1 << 20
"""A session is named `slot * this + place in the slot`; a batch never holds as many commands."""


Told = Opened | Executed | Expired | Failed
"""What executing a command says to its client."""


class Session:
    """What is remembered of one client."""

    __slots__ = ("answered", "digest", "result_bytes", "results")

    def __init__(self) -> None:
        self.answered: RequestNumber = OPEN_SESSION
        """The client has the answers up to here; asking again for one of them is a delayed copy."""
        self.results: dict[RequestNumber, bytes] = {}
        """Results above `answered`, by request number."""
        self.result_bytes = 0
        """Of them all."""
        self.digest = 0
        """Of all this, when it was last looked at."""


class SessionedStateMachine:
    """A state machine that executes each command of each session once."""

    compared_behind: ClassVar[Command | None] = None
    """What has to be executed before replicas can compare their states; None: any slot will do."""

    def __init__(
        self,
        inner: StateMachine,
        *,
        sessions_max: int = SESSIONS_MAX,
        result_bytes_max: int = RESULT_BYTES_MAX,
    ) -> None:
        self._inner = inner
        self._sessions_max = sessions_max
        self._result_bytes_max = result_bytes_max
        self._result_bytes = 0
        self._sessions: dict[ClientId, Session] = {}
        """Least recently used first."""
        self._session_digests = 0
        self._used: dict[ClientId, None] = {}
        """Sessions that may have changed since that was the sum over all of them."""
        self.executed_upto = 0
        """The last slot whose commands are executed."""
        self.configuration: Configuration | None = None
        """That the last change of members decided; kept for those who begin with a snapshot."""

    def execute_slot(
        self,
        slot: int,
        commands: tuple[Command, ...],
        configuration: Configuration | None = None,
        name: int | None = None,
    ) -> list[Told]:
        """Execute what was chosen for the next slot; one answer a command."""
        answers: list[Told] = []
        self.execute_and_tell(slot, commands, answers.append, configuration, name)
        return answers

    def execute_and_tell(
        self,
        slot: int,
        commands: tuple[Command, ...],
        tell: Callable[[Told], None],
        configuration: Configuration | None = None,
        name: int | None = None,
    ) -> None:
        """The same; each answer is told before the next command is executed.

        So only one of them need be in memory, beside what its session and its connection keep: a
        slot may ask for a large value five hundred times. A change of members (`configuration`)
        executes nothing: sessions and application do not see it. `name` is that of `Chosen`.
        """
        self._begin_slot(slot, commands, configuration)
        name = slot if name is None else name
        for place, command in enumerate(commands):
            tell(self._execute(name, place, command))

    def _begin_slot(
        self, slot: int, commands: tuple[Command, ...], configuration: Configuration | None
    ) -> None:
        assert slot == self.executed_upto + 1, f"slot {slot} after {self.executed_upto}"
        assert len(commands) < PLACES_PER_SLOT, len(commands)
        self.executed_upto = slot
        if configuration is not None:
            self.configuration = configuration

    def read(self, query: Query) -> Executed:
        """Answer from the state as it is, outside the log and its sessions."""
        return Executed(query.client, query.number, self._inner.query(query.body))

    # ── Digests ──────────────────────────────────────────────────────────────────────────────

    def point(self, every: int) -> int:
        """The number of the state that is executed now, if all replicas come to be in it; else 0.

        Of those that all come by, one in `every` counts.
        """
        return 0 if self.executed_upto % every else self.executed_upto

    @property
    def next_point(self) -> int:
        """From the point of this number on all that is executed now is part of the state."""
        return self.executed_upto

    def digest(self) -> int:
        """What application and sessions add up to: everything on which later answers depend."""
        for client in self._used:
            session = self._sessions.get(client)
            if session is not None:
                digest = digest_of(self._remembered(client, session))
                self._session_digests += digest - session.digest
                session.digest = digest
        self._used.clear()
        sums = self._inner.digest() % DIGESTS, self._session_digests % DIGESTS
        return digest_of((*sums, self._remembered_beside()))

    def _remembered(self, client: ClientId, session: Session) -> tuple[object, ...]:
        """What is to be digested of one session."""
        return client, session.answered, session.results

    def _remembered_beside(self) -> object:
        """And what of all together: whose turn it is to be forgotten."""
        return list(self._sessions)

    # ── Snapshots ────────────────────────────────────────────────────────────────────────────

    def capture(self) -> Capture:
        """The state after `executed_upto`, sessions and their results included.

        They belong to it: a replica without them would execute a request again that is asked again.
        """
        sessions = [
            KeptSession(client, session.answered, tuple(session.results.items()))
            for client, session in self._sessions.items()
        ]
        return Capture(
            slot=self.executed_upto,
            configuration=self.configuration,
            sessions=tuple(sessions),
            application=self._inner.capture(),
            order=self._capture_order(),
        )

    def copy_application(self) -> Iterator[bytes]:
        """What the application holds now, in pieces; no later command changes them."""
        return self._inner.encode(self._inner.capture())

    def _capture_order(self) -> tuple[OfOrder, ...]:
        """What is to be kept beside sessions and application; here nothing."""
        return ()

    def encode(self, captured: Capture) -> Iterator[bytes]:
        """The bytes of a snapshot; nothing else runs until the next part is asked for."""
        return write(captured.slot, self._pieces(captured))

    def _pieces(self, captured: Capture) -> Iterator[Piece]:
        if captured.configuration is not None:
            yield MembersPiece(captured.configuration)
        for first in range(0, len(captured.sessions), SESSIONS_A_PIECE):
            yield SessionsPiece(captured.sessions[first : first + SESSIONS_A_PIECE])
        yield from captured.order
        for body in self._inner.encode(captured.application):
            yield ApplicationPiece(body)

    def decode(self, data: bytes) -> Iterator[State | None]:
        """Read a snapshot: None after each piece but the last, then the state. Changes nothing.

        Raises WireError for bytes that are none.
        """
        reader = Reader(data)
        configuration: Configuration | None = None
        sessions: list[KeptSession] = []
        order: list[OfOrder] = []
        parts: list[Any] = []
        for piece in reader.pieces():
            if isinstance(piece, SessionsPiece):
                sessions.extend(piece.sessions)
            elif isinstance(piece, MembersPiece):
                configuration = piece.configuration
            elif isinstance(piece, OrderPiece | ExecutedPiece):
                order.append(piece)
            else:
                parts.extend(self._inner.decode([piece.body]))
            yield None
        yield State(
            slot=reader.slot,
            configuration=configuration,
            sessions=tuple(sessions),
            application=parts,
            order=tuple(order),
        )

    def restore(self, state: State) -> None:
        """Go on as if everything up to the slot of `state` had been executed here."""
        self._sessions = {}
        self._result_bytes = 0
        for kept in state.sessions:
            session = self._sessions[kept.client] = Session()
            session.answered = kept.answered
            session.results = dict(kept.results)
            session.result_bytes = sum(map(len, session.results.values()))
            self._result_bytes += session.result_bytes
        self._session_digests = 0
        self._used = dict.fromkeys(self._sessions)
        self._inner.restore(state.application)
        self.executed_upto = state.slot
        self.configuration = state.configuration

    # ── Commands ─────────────────────────────────────────────────────────────────────────────

    def _execute(self, name: int, place: int, command: Command) -> Opened | Executed | Expired:
        client, number = command.client, command.number
        if number == OPEN_SESSION:
            return self._open(ClientId(name * PLACES_PER_SLOT + place), client)
        session = self._sessions.pop(client, None)
        if session is None:
            _NO_SESSION.hit()
            return Expired(client, number)
        self._sessions[client] = session  # now the most recently used
        self._used[client] = None
        if number <= session.answered:
            _DELAYED_COPY.hit()
            return Expired(client, number)
        answered, results = command.answered, session.results
        if answered == session.answered + 1 and number not in results:
            # As good as always: a result takes the place of one, which mostly was as long.
            session.answered = answered
            gone = results.pop(answered, b"")
            result = results[number] = self._inner.execute(command.body)
            if len(result) != len(gone):
                self._count(session, len(result) - len(gone))
            return Executed(client, number, result)
        self._forget_answered(session, answered)
        if number in results:
            _ASKED_TWICE.hit()
            return Executed(client, number, results[number])
        result = self._inner.execute(command.body)
        self._keep(session, number, result)
        return Executed(client, number, result)

    def _open(self, name: ClientId, nonce: ClientId) -> Opened | Expired:
        while len(self._sessions) >= self._sessions_max:
            _FORGOTTEN.hit()
            self._forget(next(iter(self._sessions)))
        self._begin_session(name)
        return Opened(nonce, name)

    def _begin_session(self, name: ClientId) -> None:
        self._sessions[name] = Session()
        self._used[name] = None

    def _keep(self, session: Session, number: RequestNumber, result: bytes) -> None:
        session.results[number] = result
        self._count(session, len(result))

    def _count(self, session: Session, size: int) -> None:
        """A session keeps so many bytes more."""
        session.result_bytes += size
        self._result_bytes += size
        if self._result_bytes > self._result_bytes_max:
            self._make_room_for_results()

    def _make_room_for_results(self) -> None:
        while self._result_bytes > self._result_bytes_max:
            self._relieve(max(self._sessions, key=lambda name: self._sessions[name].result_bytes))

    def _relieve(self, name: ClientId) -> None:
        """Keep less of the session that keeps most."""
        self._forget(name)

    def _forget(self, name: ClientId) -> None:
        session = self._sessions.pop(name)
        self._result_bytes -= session.result_bytes
        self._session_digests -= session.digest

    def _forget_answered(self, session: Session, answered: RequestNumber) -> None:
        before, results = session.answered, session.results
        if answered <= before:
            return
        session.answered = answered
        # Usually one step, or some through many results; but a client may also name any number.
        if answered - before == 1:
            size = len(results.pop(answered, b""))
        else:
            is_near = answered - before <= len(results)
            # All in C: an application request of many operations is forgotten at once.
            numbers = range(before + 1, answered + 1) if is_near else results
            gone = cast("list[RequestNumber]", list(filter(answered.__ge__, numbers)))
            size = sum(map(len, map(results.pop, gone, repeat(b""))))
        session.result_bytes -= size
        self._result_bytes -= size
