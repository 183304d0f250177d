"""The mdl core: Multi-Paxos, plus a layer that orders operations across shards.

The ordering state is either in the log, and so in the state that every replica of the shard
executes (`gong.node.state_machine.ordering`), or in the leader's `PendingOperations`, which may be
lost. docs/internals/mdl.md explains why that is sufficient.

    Mdl                routes events, and tracks whether this replica leads
      MultiPaxos       the unmodified log, which calls `on_leading` and `on_stepping_down`
      Shards           the other shards: their leaders, and the messages queued for them
      ShardLeadership  while this replica leads: places operations, only through `ShardLog`

To its driver and to observers, `Mdl` is a `MultiPaxos`. It overrides only public methods, including
the two hooks that exist for it.
"""

from collections.abc import Iterable, Sequence
from random import Random
from typing import Any, ClassVar, Final

from gong.node.core.interface import (
    Input,
    Propose,
    Read,
    Ready,
    Received,
    Reconfigure,
    Snapshot,
    Tick,
    Withdraw,
)
from gong.node.core.mdl.context import Context
from gong.node.core.mdl.leader import Parts as ShardParts, ShardLeadership
from gong.node.core.mdl.messages import ShardMessage, TermBegan
from gong.node.core.mdl.pending_operations import PendingOperations
from gong.node.core.mdl.settings import Coordination, Limits
from gong.node.core.mdl.shard_log import ShardLog
from gong.node.core.mdl.state import OrderedState
from gong.node.core.multipaxos import Message, MultiPaxos, Record, Settings
from gong.node.core.multipaxos.leader import Leadership
from gong.node.marks import sometimes
from gong.node.types import ReplicaId, ReplicaInfo

_STRANGER: Final = sometimes("a message comes from a replica of the wrong shard")
_FIXED: Final = sometimes("a shard among several is asked to change its members")


class Mdl(MultiPaxos):
    """One replica of one shard. Owned by one driver; deterministic given its random generator."""

    shard_parts: ClassVar = ShardParts()

    def __init__(
        self,
        *,
        replica: ReplicaId,
        members: Iterable[ReplicaId | ReplicaInfo],
        settings: Settings,
        random: Random,
        records: Iterable[Record] = (),
        snapshot: Snapshot | None = None,
        machine: OrderedState,
        shard: int = 0,
        shards: Sequence[Sequence[ReplicaId | ReplicaInfo]],
        coordination: Coordination = Coordination.FAST,
        limits: Limits | None = None,
    ) -> None:
        """`members` are those of `shards[shard]`; `machine` executes what this core hands out."""
        super().__init__(
            replica=replica,
            members=members,
            settings=settings,
            random=random,
            records=records,
            snapshot=snapshot,
            neighbours=(
                each
                for number, group in enumerate(shards)
                for each in group
                if number != shard and isinstance(each, ReplicaInfo)
            ),
        )
        self._machine: Final = machine
        self._coordination: Final = coordination
        self._limits: Final = limits or Limits()
        self.shards: Final = self.shard_parts.shards(
            shard,
            shards,
            machine=machine,
            outbox=self.outbox,
            tags_max=self._limits.message_tags_max,
        )
        self._order: ShardLeadership | None = None
        """Set while this replica is the leader."""

    @property
    def pending_operations(self) -> PendingOperations | None:
        """The leader's pending operations; None if this replica is not the leader."""
        return None if self._order is None else self._order.pending

    # ── What a driver calls ──────────────────────────────────────────────────────────────────

    def step(self, event: Received[Any] | Input, /) -> None:
        """Process one event, from this shard or another."""
        order = self._order
        match event:
            case Propose() if order is not None:
                order.on_propose(event.command)
            case Received() if isinstance(event.message, ShardMessage):
                self._on_shard_message(event.sender, event.message)
            case Received() if self.shards.shard_of(event.sender) != self.shards.own:
                _STRANGER.hit()
            case Withdraw(requests) if order is not None:
                order.withdraw(requests)
            case Read(query, clock) if order is not None:
                self.clock.note(clock)
                order.on_query(query)
            case Reconfigure() if self.shards.count > 1:
                # Shards find each other's leaders through the configuration file, so membership is
                # fixed.
                _FIXED.hit()
                self.outbox.note(
                    "refused a membership change: membership is fixed with several shards"
                )
            case _:
                super().step(event)
                if isinstance(event, Tick) and self.clock.now % self._limits.ask_ticks == 0:
                    self._retransmit()

    @property
    def idle_ticks(self) -> int:
        """No tick is idle, because the coordination of shards has its own timers."""
        return 0

    def take_ready(self, *, more_comes: bool = False) -> Ready[Message, Record] | None:
        """Return all outstanding work, once. Executing it may lead to another `Ready`."""
        news = self._machine.take_news()
        if self._order is not None:
            self._order.on_executed(news)
        self.outbox.looks_again = bool(self.outbox.chosen)
        return super().take_ready(more_comes=more_comes)

    def _on_shard_message(self, sender: ReplicaId, message: ShardMessage) -> None:
        if message.shard == self.shards.own or self.shards.shard_of(sender) != message.shard:
            _STRANGER.hit()
        elif self._order is not None:
            self._order.on_message(sender, message)
        elif isinstance(message, TermBegan):
            self.shards.note_leader(message.shard, message.term)

    def _retransmit(self) -> None:
        """Repeat all unanswered requests.

        This is a method only so that a mutant can override it.
        """
        if self._order is not None:
            self._order.retransmit()

    # ── Hooks called by Multi-Paxos ──────────────────────────────────────────────────────────

    def on_leading(self, leadership: Leadership) -> None:
        """Start ordering operations."""
        context = Context(
            pending=PendingOperations(leadership.ballot),
            log=ShardLog(leadership),
            machine=self._machine,
            shards=self.shards,
            outbox=self.outbox,
            clock=self.clock,
            coordination=self._coordination,
            limits=self._limits,
        )
        self._order = ShardLeadership(
            context, self.shard_parts, queries_max=self.settings.pending_max
        )

    def on_stepping_down(self) -> None:
        """Discard the pending operations."""
        if self._order is not None:
            order, self._order = self._order, None
            order.end()
