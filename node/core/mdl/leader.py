"""The leader of a shard: what it does on top of its log, for one term.

The leader proposes `Begin`, and does nothing else until that entry has been executed. From then on,
it knows everything that its shard has chosen, and no further decision of an earlier leader can take
effect.

    Orderer        holds the pending operations, and decides their positions
    Coordinator    asks other shards whether operations are certain, and answers their requests
    Recoverer      recovers the decisions of earlier leaders, and helps other shards to do so
    Queries        delays queries until the decisions that other shards know of are executed

These components share the `PendingOperations`, which can safely be lost with this leader.
"""

from dataclasses import dataclass
from typing import Final, assert_never

from gong.node.core.interface import Refusal
from gong.node.core.mdl.context import Context
from gong.node.core.mdl.coordinator import Coordinator
from gong.node.core.mdl.messages import (
    Coordinate,
    Coordinated,
    ShardMessage,
    StampsReply,
    StampsRequest,
    Tag,
    TermBegan,
)
from gong.node.core.mdl.orderer import Orderer
from gong.node.core.mdl.queries import Queries
from gong.node.core.mdl.recoverer import Recoverer
from gong.node.core.mdl.shards import Shards
from gong.node.dispatch import Begin
from gong.node.marks import sometimes
from gong.node.types import OPEN_SESSION, ClientId, Command, Query, ReplicaId, RequestNumber

_NOT_BEGUN: Final = sometimes("a dispatch comes to a leader that has not begun")
_NO_MORE_SESSIONS: Final = sometimes("a leader opens no session because none can be evicted")
_TOO_EARLY: Final = sometimes("a message from another shard reaches a leader that has not begun")
_LOST_IN_HAND: Final = sometimes("a leader steps down with pending operations")


@dataclass(frozen=True, slots=True, kw_only=True)
class Parts:
    """The component classes. They exist only so that a mutant can substitute its own."""

    orderer: type[Orderer] = Orderer
    coordinator: type[Coordinator] = Coordinator
    recoverer: type[Recoverer] = Recoverer
    queries: type[Queries] = Queries
    shards: type[Shards] = Shards


class ShardLeadership:
    """One leader of one shard, from its election until it steps down."""

    def __init__(self, context: Context, parts: Parts, *, queries_max: int) -> None:
        self.pending: Final = context.pending
        self._log: Final = context.log
        self._machine: Final = context.machine
        self._shards: Final = context.shards
        self._outbox: Final = context.outbox
        self._orderer: Final = parts.orderer(context, self._on_certain)
        self._coordinator: Final = parts.coordinator(context, self._orderer)
        self._recoverer: Final = parts.recoverer(context, self._orderer)
        self._queries: Final = parts.queries(context, queries_max)
        self._log.submit(Begin(self._log.term))

    def _on_certain(self, tag: Tag) -> None:
        self._coordinator.on_certain(tag)

    # ── Clients ──────────────────────────────────────────────────────────────────────────────

    def on_propose(self, command: Command) -> None:
        """Process a client's request to open a session or to execute an operation."""
        if not self.pending.has_begun:
            _NOT_BEGUN.hit()
            self._outbox.refuse(command, Refusal.NOT_LEADER)
        elif command.number != OPEN_SESSION:
            self._orderer.on_dispatch(command)
        elif self._machine.has_room:
            self._log.open_session(command.client)
        else:
            _NO_MORE_SESSIONS.hit()
            self._outbox.refuse(command, Refusal.OVERLOADED)

    def withdraw(self, requests: tuple[tuple[ClientId, RequestNumber], ...]) -> None:
        """Drop, where possible, the requests that clients no longer wait for."""
        self._log.withdraw_sessions(requests)
        self._orderer.withdraw(requests)

    def on_query(self, query: Query) -> None:
        """Process a query, which belongs to no session."""
        self._queries.on_query(query)

    # ── Other shards ─────────────────────────────────────────────────────────────────────────

    def on_message(self, sender: ReplicaId, message: ShardMessage) -> None:
        """Process another shard's message. Most are ignored until `Begin` has been executed."""
        match message:
            case TermBegan(shard, term):
                if self._shards.note_leader(shard, term):
                    self._coordinator.on_term_began(shard)
            case StampsReply():
                self._recoverer.on_stamps_reply(message)
            case _ if not self.pending.has_begun:
                _TOO_EARLY.hit()
            case Coordinate():
                self._coordinator.on_coordinate(sender, message)
            case Coordinated():
                self._coordinator.on_coordinated(message)
            case StampsRequest():
                self._recoverer.on_stamps_request(sender, message)
            case _:
                assert_never(message)

    def retransmit(self) -> None:
        """Repeat all unanswered requests. Called periodically."""
        if self.pending.has_begun:
            self._coordinator.retransmit()
            self._recoverer.request_stamps()

    # ── What was executed ────────────────────────────────────────────────────────────────────

    def on_executed(self, news: list[tuple[ClientId, RequestNumber]]) -> None:
        """React to executed entries. `news` lists the operations that they concerned."""
        if self.pending.has_begun:
            for client, seq in news:
                self._orderer.on_news(client, seq)
            if news:
                self._orderer.release_held()
            self._check_fences()
            self._queries.release_ready()
        elif self._machine.term == self.pending.term:
            self._recoverer.begin()  # it reads the executed state, which covers `news`
            self._queries.release_ready()
        self._shards.flush(self.pending.term)

    def _check_fences(self) -> None:
        for shard, term in list(self.pending.fencing.items()):
            if self._machine.fence(shard) >= term:
                del self.pending.fencing[shard]
                self._recoverer.on_fence(shard)

    def end(self) -> None:
        """Discard the pending state. Clients will retry, and all commitments are in the log."""
        self._shards.discard_unsent()
        self._log.leave_entries()
        for _, query in self.pending.queries:
            self._outbox.refuse(query, Refusal.NOT_LEADER)
        for operation in self.pending:
            _LOST_IN_HAND.hit()
            if not operation.is_in_log:
                self._orderer.refuse(operation, Refusal.NOT_LEADER)
