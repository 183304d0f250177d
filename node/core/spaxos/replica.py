"""The Spaxos core: every slot is decided independently, and any replica may propose in it.

    log.py          what was promised, accepted and chosen in each slot
    acceptor.py     promises and votes
    proposer.py     Paxos in one slot, with or without phase 1
    reading.py      queries
    catchup.py      lagging replicas

The class below ties these together. Replicas that propose at the same time only delay each other,
so a replica forwards its clients' commands to the most recent proposer, which can skip phase 1. If
that proposer is silent, it tries another. No election is needed, because a slot is safe regardless
of which replica proposes in it. docs/internals/spaxos.md explains why.
"""

from collections.abc import Callable, Iterable
from itertools import islice
from random import Random
from typing import Any, Final, NamedTuple

from gong.node.core.ballot import NO_BALLOT
from gong.node.core.batching import Batching
from gong.node.core.group_context import NOBODY_LEADS
from gong.node.core.interface import (
    Chosen,
    Input,
    Propose,
    Read,
    Ready,
    Received,
    Refusal,
    Snapshot,
    SnapshotSaved,
    Status,
    Tick,
    Withdraw,
)
from gong.node.core.multipaxos.messages import Chunk, FetchChunk
from gong.node.core.outbox import Outbox
from gong.node.core.quorum_reads import QuorumRead, QuorumReadReply
from gong.node.core.records import BeginRecord
from gong.node.core.settings import Settings
from gong.node.core.spaxos.acceptor import Acceptor
from gong.node.core.spaxos.catchup import CatchUp
from gong.node.core.spaxos.context import Context
from gong.node.core.spaxos.log import Log
from gong.node.core.spaxos.messages import (
    Accept,
    Accepted,
    ChosenRecord,
    Decided,
    Declined,
    Entry,
    Fetch,
    Forward,
    ForwardReply,
    Heartbeat,
    Learn,
    Message,
    Prepare,
    Promise,
    TruncatedRecord,
)
from gong.node.core.spaxos.proposer import AHEAD, Proposer
from gong.node.core.spaxos.reading import Reading
from gong.node.core.timeouts import CoordinatorTimeout
from gong.node.errors import ProtocolViolation
from gong.node.marks import sometimes
from gong.node.types import ClientId, Command, ReplicaId, ReplicaInfo, RequestNumber, Role

_PASSES = sometimes("commands are forwarded to the last proposer")
_TAKES_OVER = sometimes("forwarded commands are not chosen in time")
_LOST = sometimes("another value is chosen where a replica proposed its own")
_FINISHES = sometimes("an abandoned slot is finished")
_TRUNCATES = sometimes("slots that a snapshot covers are truncated")

_INCARNATION_BITS: Final = 62

_AVOIDED: Final = 10
"""For how many timeouts nothing is forwarded to a replica that did not respond. It may be running,
with only the link to it cut.
"""

_Request = tuple[ClientId, RequestNumber]


class _Forwarded(NamedTuple):
    """A command that was forwarded to another replica."""

    command: Command
    to: ReplicaId
    number: int
    """The number of the `Forward` that carried it."""
    since: int


class Spaxos:
    """One replica. Implements `gong.node.core.interface.Core`."""

    # Mutants substitute their own classes.
    acceptor_class: type[Acceptor] = Acceptor
    log_class: type[Log] = Log
    proposer_class: type[Proposer] = Proposer

    def __init__(
        self,
        *,
        replica: ReplicaId,
        members: Iterable[ReplicaId | ReplicaInfo],
        settings: Settings,
        random: Random,
        records: Iterable[object] = (),
        snapshot: Snapshot | None = None,
        on_chosen: Callable[[int, Entry], None] = lambda _slot, _entry: None,
    ) -> None:
        """`on_chosen` is called as each slot is decided, in any order, unlike `Ready.chosen`."""
        records = tuple(records)
        self._begun = next((r for r in records if isinstance(r, BeginRecord)), None)
        if self._begun is not None and self._begun.members:
            members = self._begun.members  # the journal overrides the configuration file
        numbers = tuple(sorted(m.replica if isinstance(m, ReplicaInfo) else m for m in members))
        self._outbox: Outbox[Message, object] = Outbox()
        self.log: Final = self.log_class(0 if snapshot is None else snapshot.slot)
        self._context: Final = Context(
            me=replica, members=numbers, settings=settings, random=random, outbox=self._outbox,
            timeout=CoordinatorTimeout(settings.election_timeout_ticks, len(numbers), random),
            incarnation=random.getrandbits(_INCARNATION_BITS), log=self.log, learn=self.learn,
        )  # fmt: skip
        self._settings: Final = settings
        self._on_chosen = on_chosen
        self.acceptor: Final = self.acceptor_class(self._context)
        self.proposer: Final = self.proposer_class(self._context, self.acceptor)
        self.reading: Final = Reading(self._context)
        self.catch_up: Final = CatchUp(self._context, snapshot)
        self._own: dict[int, tuple[Command, ...]] = {}
        """Commands that this replica proposes, by slot."""
        self._batching: Final = Batching(0)
        self._to_forward: Final = Batching(0)
        self._forwarded: dict[_Request, _Forwarded] = {}
        """The commands that were forwarded, and have not been executed yet."""
        self._forwards = 0
        self._taken: dict[int, int] = {}
        """For each `Forward` that got a `ForwardReply`, the incarnation that queued it."""
        self._progress = 0, 0
        """The incarnation that proposed the last executed value, and the tick of its execution."""
        self._shared: dict[_Request, None] = {}
        """Commands that more than one replica may propose."""
        self._avoided: dict[ReplicaId, int] = {}
        """Replicas that did not get forwarded commands chosen, and until when to avoid them."""
        self._handlers: Final[dict[type, Callable[[ReplicaId, Any], None]]] = {
            Prepare: self.acceptor.on_prepare,
            Accept: self.acceptor.on_accept,
            Promise: self.proposer.on_promise,
            Accepted: self.proposer.on_accepted,
            Declined: lambda _, declined: self.proposer.on_declined(declined),
            Decided: self._on_decided,
            Fetch: self.catch_up.on_fetch,
            Learn: self.catch_up.on_learn,
            Heartbeat: self.catch_up.on_heartbeat,
            Forward: self._on_forward,
            ForwardReply: lambda _, taken: self._on_forward_reply(taken),
            QuorumRead: self.reading.on_quorum_read,
            QuorumReadReply: self.reading.on_quorum_read_reply,
            FetchChunk: self.catch_up.snapshots.send,
            Chunk: lambda sender, chunk: self.catch_up.snapshots.on_chunk(
                sender, chunk, self.log.chosen_upto
            ),
        }
        for record in records:
            self.log.replay(record)
        self.log.forget_unknown()
        for slot, _ in self.log.open():
            self._context.get_or_create(slot).due = self._context.recovery_deadline(slot)
        self._hand_out()

    # ── What a driver calls ──────────────────────────────────────────────────────────────────

    def step(self, event: Received[Message] | Input, /) -> None:
        """Process one event."""
        match event:
            case Received(sender, message):
                self._on_message(sender, message)
            case Propose(command):
                waiting = len(self._batching.pending) + len(self._to_forward.pending)
                if waiting + len(self._forwarded) >= self._settings.pending_max:
                    self._outbox.refuse(command, Refusal.OVERLOADED)
                else:
                    self._enqueue(command)
            case Read(query):
                self.reading.on_query(query)
            case Withdraw(requests):
                # A command that another replica may also propose cannot be reported as not
                # executed.
                alone = [request for request in requests if request not in self._shared]
                for queue in (self._batching, self._to_forward):
                    for command in queue.withdraw(alone):
                        self._outbox.refuse(command, Refusal.WITHDRAWN)
                self.reading.withdraw(frozenset(requests))
            case SnapshotSaved():
                self._on_snapshot_saved(event)
            case Tick():
                self._on_tick()
            case _:
                pass  # there is no leader, and the membership is fixed

    def take_ready(self, *, more_comes: bool = False) -> Ready[Message, object] | None:
        """Return all outstanding work."""
        if not (more_comes and self.waits_for_batch):
            self._forward()
            self._begin_slots()
        self.reading.begin()
        self.reading.answer()
        return self._outbox.take(NOBODY_LEADS)

    @property
    def waits_for_batch(self) -> bool:
        """Whether commands are held back only for the next requests of the last slot's clients."""
        return (
            not self._own
            and self._has_room
            and self._batching.is_smaller_than_expected(self._settings)
        )

    def status(self) -> Status:
        """Return the replica's current status."""
        return Status(
            replica=self._context.me,
            role=Role.EQUAL,
            ballot=NO_BALLOT,
            leader=None,
            chosen_upto=self.log.chosen_upto,
            accepted_upto=self.log.accepted_upto,
            noted_upto=(self.log.highest,),
            truncated_upto=self.log.truncated_upto,
            snapshot_slot=self.catch_up.snapshots.store.slot,
            lag=self.catch_up.describe(),
        )

    # ── Commands ─────────────────────────────────────────────────────────────────────────────

    def _proposer(self) -> ReplicaId:
        """Choose the replica to propose: the last proposer, or another that may reach it."""
        context = self._context
        if context.last in {None, context.me}:
            return context.me
        assert context.last is not None
        first = context.members.index(context.last)
        for member in (*context.members[first:], *context.members[:first]):
            if member != context.me and self._avoided.get(member, 0) <= context.now:
                return member
        return context.me

    def _enqueue(self, command: Command) -> None:
        """Queue a command to be proposed or forwarded."""
        queue = self._batching if self._proposer() == self._context.me else self._to_forward
        queue.add(command, self._context.now)

    def _forward(self) -> None:
        """Forward the queued commands to the current proposer."""
        if not self._to_forward.pending:
            return
        context, settings, to = self._context, self._settings, self._proposer()
        while self._to_forward.pending:
            commands = self._to_forward.take(
                commands_max=settings.batch_commands_max, bytes_max=settings.batch_bytes_max
            )
            if to == context.me:
                for command in commands:
                    self._batching.add(command, context.now)
                continue
            _PASSES.hit()
            self._forwards += 1
            for command in commands:
                self._forwarded[command.request] = _Forwarded(
                    command, to, self._forwards, context.now
                )
                self._shared[command.request] = None
            self._outbox.send(to, Forward(self._forwards, commands))

    def _on_forward(self, sender: ReplicaId, passed: Forward) -> None:
        """Queue forwarded commands. A replica that receives them proposes them itself."""
        pending, settings = self._batching.pending, self._settings
        if len(pending) + len(passed.commands) > settings.pending_max:
            return
        for command in passed.commands:
            self._shared[command.request] = None
            self._batching.add(command, self._context.now)
        if len(pending) > settings.batch_commands_max:
            self._outbox.send(sender, ForwardReply(passed.number, self._context.incarnation))

    def _on_forward_reply(self, taken: ForwardReply) -> None:
        self._taken[taken.number] = taken.incarnation

    @property
    def _has_room(self) -> bool:
        """Whether another slot may be in flight."""
        ahead = min(AHEAD, self._settings.slots_in_flight_max)
        return self.log.highest < self.log.chosen_upto + ahead

    def _begin_slots(self) -> None:
        settings, batching = self._settings, self._batching
        while self._has_room and batching.may_propose(
            settings, self._context.now, others=len(self._own)
        ):
            commands = batching.take(
                commands_max=settings.batch_commands_max, bytes_max=settings.batch_bytes_max
            )
            slot = self.log.highest + 1
            self._own[slot] = commands
            self.proposer.propose(slot, self._entry(commands))

    def _entry(self, commands: tuple[Command, ...]) -> Entry:
        return Entry(self._context.me, self._context.incarnation, commands)

    # ── What is chosen ───────────────────────────────────────────────────────────────────────

    def _on_decided(self, sender: ReplicaId, decided: Decided) -> None:
        slot, state = decided.slot, self.log.slots.get(decided.slot)
        if self.log.is_truncated(slot) or (state is not None and state.chosen is not None):
            return
        if state is None or state.accepted is None or state.accepted_in != decided.ballot:
            self._outbox.send(sender, Fetch(slot, slot))
        else:
            self.learn(slot, state.accepted)

    def learn(self, slot: int, entry: Entry) -> None:
        """Record that `entry` is chosen in `slot`."""
        if self.log.is_truncated(slot):
            return
        state = self._context.get_or_create(slot)
        if state.chosen is not None:
            assert state.chosen == entry, (slot, state.chosen, entry)
            return
        is_known = state.accepted is entry or state.accepted == entry
        self.log.choose(slot, state, entry)
        self._outbox.record(ChosenRecord(slot, None if is_known else entry))
        self.proposer.attempts.pop(slot, None)
        commands = self._own.pop(slot, ())
        self._batching.on_answered(len(commands))
        self._on_chosen(slot, entry)
        self._hand_out()
        if commands and commands != entry.commands:
            _LOST.hit()
            self.requeue(slot, commands)

    def requeue(self, slot: int, commands: tuple[Command, ...]) -> None:
        """Queue commands again, because their slot chose another value or an unknown one."""
        for command in commands:
            self._enqueue(command)

    def _hand_out(self) -> None:
        """Hand the next chosen slots to the state machine."""
        while (entry := self.log.next_chosen()) is not None:
            self._outbox.chosen.append(Chosen(self.log.chosen_upto, entry.commands))
            self._context.last = entry.proposer
            self._progress = entry.incarnation, self._context.now
            for command in entry.commands:
                self._shared.pop(command.request, None)
                self._forwarded.pop(command.request, None)

    # ── Messages ─────────────────────────────────────────────────────────────────────────────

    def _on_message(self, sender: ReplicaId, message: Message) -> None:
        """Dispatch a message. Raises ProtocolViolation if no correct member could have sent it."""
        match message:
            case Chunk() | FetchChunk() | QuorumRead() | Heartbeat() | Forward() | ForwardReply():
                slot = 1
            case QuorumReadReply(_, deps):
                if len(deps) != 1:
                    raise ProtocolViolation(f"expected one number, for a single log: {message}")
                slot = max(deps[0], 1)
            case _:
                slot = message.slot
        if not slot:
            raise ProtocolViolation(f"slots are numbered from 1: {message}")
        for entry in _entries_in(message):
            if entry.proposer not in self._context.members:
                raise ProtocolViolation(f"proposer {entry.proposer} is not a member: {message}")
        if slot > self.log.chosen_upto + self._settings.slots_ahead_max:
            return  # a slot number must not determine how much memory is allocated
        if isinstance(message, Prepare | Accept) and self.log.is_truncated(slot):
            return  # the next heartbeat tells the sender that it lags, and it then fetches
        self._handlers[type(message)](sender, message)

    # ── Time ─────────────────────────────────────────────────────────────────────────────────

    def _on_tick(self) -> None:
        context = self._context
        context.now += 1
        if context.now % self._settings.heartbeat_ticks:
            return
        context.timeout.relax(context.now)
        self.catch_up.send_heartbeat()
        self.proposer.retransmit()
        self.reading.retransmit()
        self._take_over()
        for (upto,) in self.reading.needed:
            # The replica that reported this slot may have forgotten it, in which case no other
            # replica would finish it.
            self.log.highest = max(self.log.highest, upto)
        for slot, state in list(islice(self.log.open(), AHEAD)):
            if state is None:
                context.get_or_create(slot)
            elif state.due <= context.now and slot not in self.proposer.attempts:
                _FINISHES.hit()
                self.proposer.propose(slot, self._entry(self._own.get(slot, ())))

    def _take_over(self) -> None:
        """Reassign forwarded commands that were not executed in time, possibly to this replica."""
        context, now = self._context, self._context.now
        incarnation, at = self._progress
        late = []
        for request, passed in self._forwarded.items():
            # A proposer that has queued the command and is still making progress will get to it.
            goes_on = self._taken.get(passed.number) == incarnation
            if now - (at if goes_on else passed.since) > context.timeout.ticks:
                late.append(request)
        oldest = min(
            (passed.number for passed in self._forwarded.values()), default=self._forwards + 1
        )
        self._taken = {
            number: incarnation for number, incarnation in self._taken.items() if number >= oldest
        }
        if not late:
            return
        _TAKES_OVER.hit()
        context.timeout.was_too_short(now)  # the proposer may only have been slow
        commands = []
        for request in late:
            passed = self._forwarded.pop(request)
            self._avoided[passed.to] = now + _AVOIDED * context.timeout.ticks
            commands.append(passed.command)
        for command in commands:
            self._enqueue(command)
        for _, state in self.log.open():
            if state is not None:
                state.due = min(state.due, now)

    # ── Snapshots ────────────────────────────────────────────────────────────────────────────

    def _on_snapshot_saved(self, saved: SnapshotSaved) -> None:
        slot, is_received = saved.snapshot.slot, saved.state is not None
        self.catch_up.snapshots.keep(saved.snapshot, is_received=is_received)
        if is_received:
            if slot > self.log.chosen_upto:
                self._restore(saved)
            return
        upto = self.log.truncation_point(slot, self._settings, at_least=AHEAD)
        if upto > self.log.truncated_upto:
            _TRUNCATES.hit()
            self.log.truncate(upto)
            self._rewrite_journal(may_wait=True)

    def _restore(self, saved: SnapshotSaved) -> None:
        """Continue from the snapshot of a replica that is further ahead."""
        slot = saved.snapshot.slot
        self.log.skip_to(slot)
        self._outbox.restored = saved
        # Resubmit these commands. Their sessions in the snapshot hold the results, so waiting
        # clients get their responses.
        retry_timer = [command for chosen in self._outbox.chosen for command in chosen.commands]
        self._outbox.chosen.clear()
        for command in retry_timer:
            self._enqueue(command)
        for own in [each for each in self._own if each <= slot]:
            self.requeue(own, self._own.pop(own))
        for attempt in [each for each in self.proposer.attempts if each <= slot]:
            del self.proposer.attempts[attempt]
        self._rewrite_journal()
        self._hand_out()

    def _rewrite_journal(self, *, may_wait: bool = False) -> None:
        records: list[object] = [] if self._begun is None else [self._begun]
        records += self.log.records()
        self._outbox.replace_journal(records, may_wait=may_wait)


def _entries_in(message: object) -> tuple[Entry, ...]:
    match message:
        case Accept(_, _, entry):
            return (entry,)
        case Promise(_, _, _, Entry() as entry):
            return (entry,)
        case Learn(_, entries):
            return entries
        case _:
            return ()


def truncated_upto(records: Iterable[object]) -> int:
    """Return the slot that a snapshot must reach to cover what this journal has truncated."""
    return max((r.upto for r in records if isinstance(r, TruncatedRecord)), default=0)
